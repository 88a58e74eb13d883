"""Chooses the type (*kind*) of request that a fault delays or drops, among the types that the run has sent so far.

Choosing a random request would nearly always hit a poll, and never a payment. So each type gets a weight that favors
writes, and hardly depends on its frequency. After 500 `GET /status` and 3 `POST /payments`, the weights are 3 and 15.
Once a fault has chosen the payments, the next similar fault sees 3 and 15/4.

A *straggler* is a `requests.delay` fault without a `delay`. It holds requests until it ends, so that an old write can
arrive after newer ones.
"""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field
from random import Random
from typing import Final, NamedTuple

from ..fault import Fault

WRITE_WEIGHT: Final = 5
"""The weight of a write, relative to a read.

Inside a transaction, a write has this weight only for a plain delay, because a loss or a kill just causes a rollback.
"""
REWRITE_WEIGHT, UNLOCKED_REWRITE_WEIGHT = 20, 200
"""Extra weight factors for a straggler, if the request type repeatedly overwrites the same row or key.

The larger one applies outside a transaction, where the request holds no lock and newer writes can overtake it.
"""
FULL_WEIGHT_COUNT: Final = 3
"""A type seen fewer times than this may not recur, so it has a lower weight."""
RETRY_PENALTY: Final = 4
"""Each earlier, similar fault on a request type divides its weight by this."""


class InFlightMessage(NamedTuple):
    """A request or its response. `overwrites` names the row or key that it sets regardless of the old value."""

    kind: str
    writes: bool = False
    overwrites: str = ""
    in_transaction: bool = False
    ends_transaction: bool = False

    @property
    def commits(self) -> bool:
        """Whether it makes a change that others can see, and that no rollback undoes."""
        return self.writes and not self.in_transaction


@dataclass
class _KindStats:
    first: InFlightMessage  # The first request of this type, which represents all of them.
    count: int = 0
    rewrites: bool = False  # Whether two of them have overwritten the same row or key.
    links: set[tuple[str, str]] = field(default_factory=set)
    overwritten: set[str] = field(default_factory=set)

    def weight(self, fault: Fault) -> int:
        request = self.first
        # A plain delay holds one request or response, on any link, for a fixed time.
        counts_as_write = request.writes if fault.is_plain_delay else request.commits
        weight = (WRITE_WEIGHT if counts_as_write else 1) * min(self.count, FULL_WEIGHT_COUNT)
        if _is_straggler(fault) and self.rewrites:
            weight *= REWRITE_WEIGHT if request.in_transaction or request.ends_transaction else UNLOCKED_REWRITE_WEIGHT
        return weight


class RequestKinds:
    """The request types observed in one run."""

    def __init__(self) -> None:
        self._kinds: dict[str, _KindStats] = {}
        self._tries: Counter[tuple[object, ...]] = Counter()  # Earlier choices, by (request type, `fault_key`).

    def record(self, request: InFlightMessage, link: tuple[str, str]) -> None:
        """Record a sent request."""
        stats = self._kinds.setdefault(request.kind, _KindStats(request))
        stats.count += 1
        stats.links.add(link)
        if overwrites := request.overwrites:
            stats.rewrites |= overwrites in stats.overwritten
            stats.overwritten.add(overwrites)

    def choose(self, fault: Fault, links: Collection[tuple[str, str]], random: Random) -> str:
        """Select a request type that was sent on one of these links. If there is none, return "", which matches any."""
        fault_key = fault.family, fault.shape, fault.on, _is_straggler(fault)  # Equal for similar faults.
        names = [name for name, stats in self._kinds.items() if not stats.links.isdisjoint(links)]
        if not names:
            return ""
        fewest_tries = min(self._tries[name, fault_key] for name in names)
        # Since 0 ** 0 is 1, a straggler chooses only among the types with the fewest tries.
        repeat_factor = 0 if _is_straggler(fault) else 1 / RETRY_PENALTY
        weights = [
            self._kinds[name].weight(fault) * repeat_factor ** (self._tries[name, fault_key] - fewest_tries)
            for name in names
        ]
        [chosen] = random.choices(names, weights)
        self._tries[chosen, fault_key] += 1
        return chosen


def _is_straggler(fault: Fault) -> bool:
    return fault.family == "requests.delay" and not fault.delay
