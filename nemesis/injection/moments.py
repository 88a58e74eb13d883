"""Recognizes the *moments* at which a walk injects its faults, without any knowledge of the protocol.

A server's reaction to a packet from a peer shows what that packet meant:

    packet                  its receiver then sends to    moment
    any                                                   packet
    a request for a vote    the sender                    reply
    the deciding vote       several peers                 election
    the ack that commits    a client                      response, and election because it is over

A `rare` moment is a file system call or a handler that the run has seldom seen, as in a compaction.

The simulator of Python nodes sees each handler, and calls `record_reaction` (handler_moments.py). For external
programs, `record_send` infers the reactions. Both methods return whether to wake the walker. Times are nanoseconds.
"""

from collections import Counter
from collections.abc import Callable, Collection, Hashable, Mapping
from random import Random
from typing import Final, NamedTuple

from splitbrain.support.units import MILLISECOND

from ..cluster.primitives import ServerState
from ..fault import Fault, Trigger
from .point_selector import PointSelector

MOMENTS: Final = ("election", "response", "reply", "packet", "rare")
FILE_CALL: Final = "file call"
"""This moment comes with its fault, which begins before the server makes the call."""
BROADCAST_NS: Final = MILLISECOND
"""A server sends the packets of one broadcast within this time."""
REACTION_NS: Final = 20 * MILLISECOND
"""A server reacts to a packet within this time, including a few syncs. Heartbeats are usually further apart."""
RARITY_PER_WATCH: Final = 0.4
MAX_RARE_PROBABILITY: Final = 0.6
"""Even a new event is not always the moment, so that the events after it are reached too."""

type FaultAtCall = Callable[[str, Trigger], Fault]
"""Makes the fault for a server that is about to make the file system call which the trigger describes."""


class Moments(PointSelector):
    """The runtime sets `servers`. That of Python nodes also sets `on_watch` and `sync_end`."""

    def __init__(self, random: Random) -> None:
        super().__init__()
        self.servers: Mapping[str, ServerState] = {}
        self.on_watch: Callable[[], None] = lambda: None
        self.sync_end: Callable[[str], int] = lambda _: 0
        """When a server's pending syncs end. Its messages wait for them."""
        self.is_administering: Callable[[], bool] = bool
        """Whether an administrative operation of external servers is still in progress."""
        self.awaited = ""
        self.among: Collection[str] = ()
        self.reached = ""
        """The awaited moment, once it has come."""
        self.actor = self.peer = ""
        """The server at which it came, and the other end of its packet."""
        self.leader = ""
        """The server that is known to lead."""
        self.claimants: list[str] = []
        """Collects the other external servers that may have been elected."""
        self.broadcast_at: dict[str, int] = {}
        """When each server last sent to several peers at once, as a leader or a candidate does."""
        self.responders: dict[str, str] = {}
        """For each client, the server that last sent to it."""
        self._random = random
        self._since = self._remaining = 0
        self._make_fault: FaultAtCall | None = None
        self._reactions: dict[str, _Reaction] = {}
        self._last_peer_send = ("", "", 0)
        self._counts: Counter[Hashable] = Counter()
        self._rarity = 1.0

    def watch(
        self, moment: str, among: Collection[str], since: int, count: int = 1, make_fault: FaultAtCall | None = None
    ) -> None:
        """Await the `count`-th such moment at these servers, or none for "". `make_fault` is for a `FILE_CALL`.

        Packets sent before `since` do not count.
        """
        self.awaited, self.among, self.reached = moment, among, ""
        self._since, self._remaining, self._make_fault = since, count, make_fault
        if moment == "rare":
            self._rarity += RARITY_PER_WATCH
            self.on_watch()

    def record_send(self, src: str, dst: str, sent: int, arrives: bool) -> bool:
        """Record a packet, which a partition may stop. It is a reaction to the last one from a peer that is recent."""
        if src not in self.servers:  # What follows a client's request is no reaction to a peer.
            self._reactions.pop(dst, None)
            return False
        is_to_peer = dst in self.servers
        if is_to_peer:
            last_src, last_dst, last_sent = self._last_peer_send
            if src == last_src and dst != last_dst and sent <= last_sent + BROADCAST_NS:
                self.broadcast_at[src] = sent
            self._last_peer_send = src, dst, sent
        else:
            self.responders[dst] = src
        if sent < self._since:
            return False
        reaction = self._reactions.get(src)
        if reaction is not None and sent > reaction.sent + REACTION_NS:
            reaction = None
        if is_to_peer and arrives:
            self._reactions[dst] = _Reaction(src, sent, reaction.depth + 1 if reaction else 1, set())
            if self.awaited == "packet" and self.reach(src, dst):
                return True
        if reaction is None or dst in reaction.receivers:
            return False
        reaction.receivers.add(dst)
        # A new leader broadcasts, unless a peer is unreachable. But it also continues the exchange that it has begun.
        is_broadcast = len(reaction.receivers.intersection(self.servers)) == 2
        if is_to_peer and (is_broadcast or reaction.depth % 2 == 0) and self.leader not in (src, reaction.peer):
            if self.awaited == "election" and self.reach(src, reaction.peer):
                return True
            self.claimants.append(src)
        return self.record_reaction(src, reaction.peer, reaction.receivers) or bool(self.claimants)

    def record_reaction(self, server: str, peer: str, receivers: Collection[str]) -> bool:
        """Record that a packet from `peer` has made the server send to `receivers`."""
        responds = any(name not in self.servers for name in receivers)
        match self.awaited:
            case "response":
                return responds and self.reach(server, peer)
            case "election":
                return (responds or len(receivers) > 1) and self.reach(server, peer)
            case "reply":
                return [*receivers] == [peer] and self.reach(server, peer)
        return False

    def is_rare(self, events: Collection[Hashable]) -> bool:
        """Count these events. Decide at random, with a probability that falls with the count of the rarest."""
        self._counts.update(events)
        rarest = min(self._counts[event] for event in events)
        return self.awaited == "rare" and self._random.random() < min(self._rarity / rarest**2, MAX_RARE_PROBABILITY)

    def reach(self, server: str, peer: str = "") -> bool:
        """Count an event of the awaited kind, and return whether it is the moment."""
        if server not in self.among and not (self.awaited == "packet" and peer in self.among):
            return False
        self._remaining -= 1
        if self._remaining:
            return False
        self.reached, self.awaited, self.actor, self.peer = self.awaited, "", server, peer
        return True

    def _fault_at(self, server: str, site: str, now: int) -> Fault | None:
        is_awaited = self.is_rare([site]) or self.awaited == FILE_CALL
        if is_awaited and self.reach(server) and self._make_fault is not None:
            return self._make_fault(server, self._trigger_for_last_visit(server, site))
        return None


class _Reaction(NamedTuple):
    """The last packet that a server got from a peer, and the nodes to which the server has sent since.

    `depth` is that packet's position in its exchange: 1 for a heartbeat, and 2 for its reply.
    """

    peer: str
    sent: int
    depth: int
    receivers: set[str]
