"""Applies network faults to a byte stream in one direction. The TCP proxies and the simulated network use it.

The bytes of one read count as a *packet*. For each, the caller asks whether a partition resets the connection
(`rejects`) or blocks the packet (`stops`), and when to deliver it (`due`). A stream cannot lose bytes, so a lost TCP
packet is instead delivered at least 200 ms late, as after a retransmission.

`unit` is a fault's ID. Each fault counts the packets that it affects, to show that it had an effect. A `Rule` holds a
packet fault with its random generator and that count. The `Valve` implements the fault `links.hold`.
"""

from collections import Counter
from collections.abc import Mapping
from random import Random
from typing import Final, Protocol

from splitbrain.nemesis.cluster.primitives import UnhandledFaultError
from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import SECOND

from .packets import Rule
from .valve import Valve

MAX_PACKET_BYTES: Final = 1 << 16
"""The largest packet, in bytes."""
INITIAL_RTO_NS: Final = SECOND // 5
"""TCP's first retransmission timeout, in nanoseconds. It doubles with each further loss."""


class FaultyNetwork(Protocol):
    """A network whose links support faults. `unit` is the id of a fault."""

    def cut(self, src: str, dst: str, unit: int) -> None:
        """Start dropping all traffic from `src` to `dst`."""
        ...

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        """Start applying the fault to packets from `src` to `dst`."""
        ...

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End a fault on this link."""
        ...

    def take_counts(self) -> Mapping[int, int]:
        """Return how many packets each fault has affected since the last call."""
        ...

    def close(self) -> None:
        """Remove it. The nodes must have ended."""
        ...


class Link:
    """The faults on one direction. `cuts` counts the packets stopped by each partition. Times are nanoseconds."""

    def __init__(self) -> None:
        self.cuts: dict[int, int] = {}
        self._rejecting: set[int] = set()
        self.valve = Valve()
        self._rules: dict[int, Rule] = {}
        self._unreported_counts: Counter[int] = Counter()  # The counts of faults that have ended.

    def cut(self, unit: int) -> None:
        """Hold all data until the partition ends, because TCP would retransmit the lost packets."""
        self.cuts[unit] = 0

    def disturb(self, fault: Fault, random: Random) -> None:
        """Start applying a fault. `random` must be used for this fault only."""
        if fault.reject:  # A partition that resets connections instead of dropping packets silently.
            self._rejecting.add(fault.unit)
            self.cut(fault.unit)
        elif fault.family == "links.hold":
            self.valve.hold(fault, random)
        elif fault.family in ("packets.bandwidth", "packets.delay", "packets.loss", "packets.reset"):
            self._rules[fault.unit] = Rule(fault, random)
        else:
            raise UnhandledFaultError(fault.family)

    def restore(self, unit: int, now: int) -> None:
        """End the fault with this id."""
        rule = self._rules.pop(unit, None)
        self._unreported_counts[unit] += self.cuts.pop(unit, 0) + (rule.count if rule else 0)
        self._rejecting.discard(unit)
        self.valve.restore(unit, now)

    def rejects(self) -> bool:
        """Whether a partition rejects a TCP packet that is here now. If so, the packet is counted."""
        if self._rejecting:
            self.cuts[min(self._rejecting)] += 1
        return bool(self._rejecting)

    def stops(self) -> bool:
        """Return whether a partition stops the current packet. If so, count the packet for the oldest partition."""
        for unit in self.cuts:
            self.cuts[unit] += 1
            return True
        return False

    def take_counts(self) -> Counter[int]:
        """Return how many packets each fault has affected since the last call."""
        counts, self._unreported_counts = self._unreported_counts, Counter()
        for unit, rule in self._rules.items():
            counts[unit] += rule.count
            rule.count = 0
        counts.update(self.cuts)
        counts.update(self.valve.take_counts())
        self.cuts = dict.fromkeys(self.cuts, 0)
        return counts

    def due(self, size: int, now: int, *, is_datagram: bool = False) -> int | None:
        """When a packet that comes now may pass; None if it resets its connection, or is a datagram and is lost."""
        due = now
        for rule in self._rules.values():
            fault, random = rule.fault, rule.random
            if fault.family == "packets.bandwidth":
                # `free` is the time at which all earlier packets have passed.
                due = rule.free = max(rule.free, due) + size * SECOND // fault.bandwidth
            elif fault.family == "packets.delay":
                due += fault.delay + int(random.uniform(-1, 1) * fault.jitter)
            elif random.random() >= fault.rate or (is_datagram and fault.family == "packets.reset"):
                continue  # This loss or reset fault misses the packet.
            elif is_datagram or fault.family == "packets.reset":
                rule.count += 1
                return None
            else:
                due += _retransmission_delay(fault.rate, random)  # A lost TCP packet.
            rule.count += 1
        return due


def _retransmission_delay(rate: float, random: Random) -> int:
    """How long it takes until a packet that was lost gets through, if each further attempt is lost at this rate."""
    total = wait = INITIAL_RTO_NS
    while wait < SECOND and random.random() < rate:
        wait *= 2
        total += wait
    return total
