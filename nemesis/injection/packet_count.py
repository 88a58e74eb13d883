"""Counts the packets between servers, so that a fault can begin in the middle of an election or a commit.

Quorum churn, a search that keeps removing one server and returning another, times its faults in this way. It needs no
knowledge of the protocol, because the receiver's reaction shows what a packet meant:

    packet                    its receiver then sends to    counts if `ending` is
    a heartbeat               the sender                    packets
    the deciding vote         several peers                 packets, broadcast
    the ack that commits      a client                      packets, broadcast, response

For Python nodes, `record_delivery` gets the reaction with the packet. For external programs, `record_send` collects it
afterwards. `sent` is always the time at which a packet was sent.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from ..cluster.primitives import ServerState
from ..scene import Ending
from ..search_tuning import BROADCAST_TIME_NS, REACTION_TIME_NS


class _Reaction(NamedTuple):
    """The last packet that a server got from a peer, and the nodes to which the server has sent since."""

    peer: str
    sent: int
    receivers: set[str]


class PacketCount:
    """Counts packets until a target is reached. Times are nanoseconds.

    The runtime sets `servers`, and calls `record_delivery` for each packet between two of them.
    """

    def __init__(self, *, needs_sends: bool = False) -> None:
        self.needs_sends = needs_sends
        """Whether a runtime for external programs must call `record_send`, which slows down each packet."""
        self.servers: Mapping[str, ServerState] = {}
        self.packets: list[tuple[str, str]] = []
        """The sender and receiver of each packet counted since `begin`."""
        self.first_speaker = ""
        """The first server that sent any packet to a peer since `begin`, even one that did not count."""
        self.has_responded = False
        """Whether the receiver of the last packet that counted has responded to a client."""
        self.broadcaster = ""
        """The external server that last sent to several peers at once, as a leader or a candidate does."""
        self._last_peer_send = ("", "", 0)
        self.responder = ""
        """The server that last sent a message to a client."""
        self.replies: list[str] = []
        """The message classes with which Python nodes have replied to each other, in the order of their first use."""
        self._ending: Ending = "packets"
        self._target = self._since = 0
        self._among: Collection[str] = ()
        self._reactions: dict[str, _Reaction] = {}

    @property
    def is_complete(self) -> bool:
        return len(self.packets) >= self._target

    @property
    def first_sender(self) -> str:
        """The sender of the first packet that counted, or ""."""
        return self.packets[0][0] if self.packets else ""

    def begin(self, target: int, among: Collection[str], now: int, ending: Ending = "packets") -> None:
        """Start a count that completes after `target` packets between the servers in `among`.

        Packets sent earlier do not count: a partition's backlog arrives all at once, and would complete any count.
        """
        self._target = target
        self._among = among
        self._since = now
        self._ending = ending
        self.packets = []
        self.first_speaker = ""
        self._reactions.clear()

    def record_delivery(self, src: str, dst: str, sent: int, receivers: Collection[str] = ()) -> bool:
        """Record a delivered packet whose handler sends to `receivers`. Return whether it completes the count."""
        if self.is_complete or sent < self._since or src not in self._among or dst not in self._among:
            return False
        self.first_speaker = self.first_speaker or src
        if self._counts(receivers):
            self.packets.append((src, dst))
        elif self.needs_sends:
            self._reactions[dst] = _Reaction(src, sent, set())
        return self.is_complete

    def record_send(self, src: str, dst: str, sent: int) -> bool:
        """Record that a server or a client sends a packet. Return whether it completes the count.

        An external program has no visible handlers. So its packets are attributed to the last packet from a peer,
        unless too much time has passed or a client has sent it a request since.
        """
        if src not in self.servers:  # A client's request.
            self._reactions.pop(dst, None)
        elif dst not in self.servers:
            self.responder = src
        elif src in self._among:
            last_src, last_dst, last_sent = self._last_peer_send
            if src == last_src and dst != last_dst and sent <= last_sent + BROADCAST_TIME_NS:
                self.broadcaster = src
            self._last_peer_send = src, dst, sent
        reaction = self._reactions.get(src)
        if self.is_complete or reaction is None or sent > reaction.sent + REACTION_TIME_NS:
            return False
        reaction.receivers.add(dst)
        if self._counts(reaction.receivers):
            self.packets.append((reaction.peer, src))
            del self._reactions[src]
        return self.is_complete

    def reply_class(self, index: int) -> str:
        """Return `replies[index]`, wrapping around, or "" if there has been no reply yet."""
        return self.replies[index % len(self.replies)] if self.replies else ""

    def _counts(self, receivers: Collection[str]) -> bool:
        """Return whether a packet counts, given the nodes to which its receiver sends in reaction."""
        self.has_responded = any(name not in self.servers for name in receivers)
        return self._ending == "packets" or self.has_responded or (self._ending == "broadcast" and len(receivers) > 1)
