"""Decides when the bytes of a held link may pass. The switch and the proxies share these rules.

A *hold* is a `links.hold` fault, which delays the data of some or all connections until it ends. `unit` is its ID. The
caller queues the data, and asks `holds` and then `admit` before it sends any.
"""

from collections import Counter
from collections.abc import Hashable
from dataclasses import dataclass, field
from random import Random
from typing import Final

from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import SECOND

PACING_DURATION_NS: Final = SECOND
"""How long a link stays rate-limited (*paced*) after a hold. Then the rest passes at once, so a busy link catches up.
"""


@dataclass
class _Hold:
    fault: Fault
    random: Random
    chosen: dict[Hashable, bool] = field(default_factory=dict)

    def holds(self, connection: Hashable) -> bool:
        if connection not in self.chosen:
            self.chosen[connection] = self.random.random() < (self.fault.rate or 1)  # A rate of 0 means all.
        return self.chosen[connection]


class Valve:
    """The holds on one direction between two nodes. Times are nanoseconds."""

    def __init__(self) -> None:
        self.next_send_at = 0
        """When the pace allows the next bytes."""
        self._holds: dict[int, _Hold] = {}
        self._counts: Counter[int] = Counter()
        self._bandwidth = 0  # Bytes per second while paced.
        self._paced_until = 0

    def hold(self, fault: Fault, random: Random) -> None:
        """Begin a hold. If the fault has a rate, `random` chooses this share of the connections."""
        self._holds[fault.unit] = _Hold(fault, random)

    def restore(self, unit: int, now: int) -> None:
        """End the unit's hold, if it has one here."""
        if hold := self._holds.pop(unit, None):
            self._bandwidth = hold.fault.bandwidth
            self._paced_until = now + PACING_DURATION_NS if self._bandwidth else 0

    def idle(self, now: int) -> bool:
        """Whether all bytes pass at once."""
        return not self._holds and now >= self._paced_until

    def holds(self, connection: Hashable) -> bool:
        return any(hold.holds(connection) for hold in self._holds.values())

    def count(self, connection: Hashable, only: int | None = None) -> None:
        """Count a waiting packet for each unit that holds its connection, or for `only` one unit."""
        self._counts.update(
            unit for unit, hold in self._holds.items() if only in (None, unit) and hold.holds(connection)
        )

    def admit(self, size: int, now: int) -> int:
        """Return how many of `size` bytes may pass now. While paced, that is at most two milliseconds' worth."""
        if now >= self._paced_until:
            return size
        if now < self.next_send_at:
            return 0
        size = min(size, max(1, self._bandwidth // 500))
        self.next_send_at = min(now + size * SECOND // self._bandwidth, self._paced_until)
        return size

    def take_counts(self) -> Counter[int]:
        """How many packets each unit has held since the last call."""
        counts, self._counts = self._counts, Counter()
        return counts
