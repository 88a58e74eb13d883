"""Decides the fate of each message between two nodes: its latency, and whether a fault drops, holds or duplicates it.

The runtime keeps a `Link` for each direction. `cut` (a partition) and `disturb` (a message fault) start a fault, and
`restore` ends it. In between, the runtime calls `copies` for each message:

    "drop"      the message is lost
    "hold"      the link stores it, and `restore` returns it later
    [0]         deliver it after its normal latency
    [30, 50]    deliver it 30 ns late, and a duplicate 50 ns after that

Random choices are *keyed draws*: hashes of the seed and of the message's identity, such as "the third Vote from s1 to
s2". They use no shared generator, so removing one fault while shrinking leaves the other draws unchanged.
"""

import zlib
from collections.abc import Collection
from dataclasses import dataclass
from functools import cache, lru_cache, partial
from operator import itemgetter
from typing import Any

from splitbrain.errors import ContractError
from splitbrain.nemesis.affected_message import AffectedMessage
from splitbrain.nemesis.cluster.primitives import UnhandledFaultError
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.systems.codec import check_message, tag
from splitbrain.systems.node import Message
from splitbrain.systems.services.segments import Datagram, Rst, after_loss

QUANTILE_MASK = 4095
"""A bit mask that selects one of a distribution's 4,096 quantiles."""

JITTER_MASK = 1023
"""The runtime varies each latency by up to this many nanoseconds (a bit mask), so that ties are rare."""

MAX_DUPLICATE_DELAY_NS = 20_000_000
"""The default maximum delay of a duplicate after its original, in nanoseconds."""

_MANTISSA_MASK = (1 << 53) - 1


@dataclass(frozen=True)
class NetworkProfile:
    """How long messages and syncs take, in nanoseconds: drawn log-uniformly between the bounds.

    The spread of one decade makes messages overtake each other often, without any fault.
    """

    fastest: int = 500_000
    slowest: int = 5_000_000
    fastest_sync: int = 100_000
    slowest_sync: int = 3_000_000


Parcel = tuple[int, Any, str, int]
"""A held message: (sequence number, message, path of the nested node, send time)."""

send_order = itemgetter(3, 0)
"""The sort key for send order. A parcel that was released and held again has a new number, but its old time."""


class Link:
    """A directed link between two nodes. Faults are identified by their ID, `unit`.

    Attributes:
        ordered: Whether delivery is FIFO.
        reliable: Whether a cut holds messages instead of dropping them.
        latest: The arrival time of the last message on an ordered link.
        cuts: The faults that block the link, each with the `Effect` that counts affected messages.
        rules: The active message faults, each with its `Effect`.
        held: The messages that each fault holds.
        taps: The faults that must see each message as it is sent.
        affected: The fault ID, class name and send time of each message that a message fault has hit.
    """

    __slots__ = (
        "affected", "cuts", "dst", "faulty", "held", "keys", "latest", "ordered", "reliable", "rules", "src", "taps",
    )  # fmt: skip

    def __init__(self, src: str, dst: str, *, ordered: bool = False, reliable: bool = False) -> None:
        self.src = src
        self.dst = dst
        self.ordered = ordered
        self.reliable = reliable
        self.held: dict[int, list[Parcel]] = {}
        self.latest = 0
        self.cuts: dict[int, Effect] = {}
        self.rules: dict[int, tuple[Fault, Effect]] = {}
        self.affected: list[tuple[int, str, int]] = []
        self.taps: set[int] = set()
        self.faulty = False
        """Whether it has any cut, rule or tap. If not, senders skip `copies`."""
        self.keys: dict[type[Message], list[int]] = {}

    def key_of(self, message: type[Message]) -> list[int]:
        """Register a new message class on this link, and return its key: [identity hash, number sent].

        Raises ContractError if the class is not a valid message.
        """
        key = self.keys[message] = [_identity(self.src, self.dst, message), 0]
        return key

    def cut(self, effect: Effect) -> None:
        """Block all messages from now on, including those in flight."""
        self.cuts[effect.unit] = effect
        self.faulty = True

    def disturb(self, fault: Fault, effect: Effect) -> None:
        """Drop, duplicate, delay or hold messages from now on."""
        self.rules[fault.unit] = (fault, effect)
        self.faulty = True

    def tap(self, unit: int) -> None:
        """Mark the link for a redelivery fault, for which the simulator stores messages to send them again."""
        self.taps.add(unit)
        self.faulty = True

    def restore(self, unit: int) -> list[Parcel]:
        """End one fault on this link. Return its held messages in send order, except any that another fault holds."""
        self.cuts.pop(unit, None)
        self.rules.pop(unit, None)
        self.taps.discard(unit)
        self.faulty = bool(self.cuts or self.rules or self.taps)
        if unit not in self.held:
            return []
        # An unordered link sorts by sequence number alone.
        parcels = sorted(self.held.pop(unit), key=send_order if self.ordered else itemgetter(0))
        return [
            parcel for parcel in parcels if not self._hold_if_link_held(parcel) and not self._waits_for_earlier(parcel)
        ]

    def affected_messages(self) -> list[AffectedMessage]:
        return [AffectedMessage(unit, self.src, self.dst, name, sent) for unit, name, sent in self.affected]

    def lose_unsent(self) -> None:
        """Lose the TCP segments that wait at the sender for a cut to end, because its machine has lost power."""
        for unit in self.cuts.keys() & self.held.keys():
            self.held[unit] = [(number, after_loss(data), path, sent) for number, data, path, sent in self.held[unit]]
            if Rst not in self.keys:
                self.key_of(Rst)

    def _waits_for_earlier(self, parcel: Parcel) -> bool:
        """On an ordered link, queue the message behind one sent no later that another fault holds, if any."""
        if not self.ordered:
            return False
        for others in self.held.values():
            if any(other[3] <= parcel[3] for other in others):  # Compare the send times.
                others.append(parcel)
                return True
        return False

    def _hold_if_link_held(self, parcel: Parcel) -> bool:
        """Hold the message if a `links.hold` fault is active, and return whether it was held."""
        for unit, (fault, effect) in self.rules.items():
            if fault.family == "links.hold":
                effect.count += 1
                self.held.setdefault(unit, []).append(parcel)
                return True
        return False

    def in_order(self, due: int) -> int:
        """Reserve and return the first arrival time from `due` on that preserves FIFO order."""
        self.latest = max(due, self.latest + 1)
        return self.latest

    def drop(self, parcel: Parcel) -> str:
        """Handle a message on a cut link, and return "drop" or "hold". Every fault that cuts the link counts it."""
        for effect in self.cuts.values():
            effect.count += 1
        if not self.reliable or isinstance(parcel[1], Datagram):  # UDP does not retransmit.
            return "drop"
        # The first cut holds it. If another cut is still active when that one ends, the message comes here again.
        self.held.setdefault(next(iter(self.cuts)), []).append(parcel)
        return "hold"

    def copies(self, parcel: Parcel, name: str, key: int, n: int, root: int) -> list[int] | str:
        """Apply the link's faults to a message. Return "drop", "hold", or the delays of its copies (see the module).

        `name` is the message's class, `key` its identity hash from `key_of`, `n` its number among the messages of that
        class on this link, and `root` the network's seed.
        """
        if self.cuts:
            return self.drop(parcel)
        if not self.rules:
            return [0]
        if self._hold_if_link_held(parcel):
            return "hold"

        extra_delay = 0
        duplicate_delays = []
        for unit, (fault, effect) in self.rules.items():
            # Skip a fault that is for another class ("" means all), or whose draw misses. But on an ordered link, a
            # fault that already holds a message must hold all later ones, or they would overtake it.
            must_hold = self.ordered and unit in self.held
            if not must_hold and (fault.type not in ("", name) or chance(key, n, root, unit, 0) >= fault.rate):
                continue
            effect.count += 1
            self.affected.append((unit, name, parcel[3]))
            if fault.family == "messages.loss":
                return "drop"
            if fault.family == "messages.hold":
                self.held.setdefault(unit, []).append(parcel)
                return "hold"
            delay_fraction = chance(key, n, root, unit, 1)  # The final 1 selects a second, independent draw.
            if fault.family == "messages.delay":
                extra_delay += int(delay_fraction * fault.delay)
            elif fault.family == "messages.duplicate":
                duplicate_delays.append(int(delay_fraction * (fault.delay or MAX_DUPLICATE_DELAY_NS)))
            else:
                raise UnhandledFaultError(fault.family)
        return [extra_delay, *duplicate_delays]


@lru_cache(4096)
def _identity(src: str, dst: str, message: type[Message]) -> int:
    if not issubclass(message, Message):
        raise ContractError(f"a {message.__qualname__} cannot be sent: it is not a Message")
    check_message(message)
    return zlib.crc32(f"{src} {dst} {tag(message)}".encode())


class OutgoingLinks(dict[str, Link]):
    """A node's outgoing links, by destination. `names` are all nodes.

    The links to the `unusual` nodes are created on first use. Clients rarely talk to each other, and a thousand of them
    would have a million links.
    """

    def __init__(
        self,
        src: str,
        names: Collection[str],
        unusual: Collection[str] = (),
        *,
        ordered: bool = False,
        reliable: bool = False,
    ) -> None:
        self.names = names
        self._new_link = partial(Link, src, ordered=ordered, reliable=reliable)
        super().__init__({dst: self._new_link(dst) for dst in names if dst not in unusual})

    def __missing__(self, dst: str) -> Link:
        if dst not in self.names:
            raise KeyError(dst)
        link = self[dst] = self._new_link(dst)
        return link


def chance(*identity: int) -> float:
    """Return a keyed draw from [0, 1). The hash of a tuple of integers does not depend on the hash seed."""
    return (hash(identity) & _MANTISSA_MASK) * 2.0**-53


@cache
def log_uniform(low: int, high: int) -> tuple[int, ...]:
    """Tabulate a log-uniform distribution as integer quantiles, so a draw is the same lookup on every machine."""
    return tuple(int(low * (high / low) ** ((step + 0.5) / (QUANTILE_MASK + 1))) for step in range(QUANTILE_MASK + 1))


def pick(quantiles: tuple[int, ...], *identity: int) -> int:
    """Return a keyed draw from the distribution."""
    return quantiles[hash(identity) & QUANTILE_MASK]
