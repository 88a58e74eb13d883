"""Counts operations, and computes their latencies and their rate over time."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from math import ceil
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.support.units import SECOND

OUTCOMES: Final = ("ok", "fail", "info")  # `info` means that the outcome is unknown, as after a timeout.
QUANTILES: Final = {0.5: "median", 0.95: "95 %", 0.99: "99 %"}
"""The quantiles that plots show, with their names."""


@dataclass(frozen=True)
class LatencyStats:
    """The statistics of one operation type and outcome. Latencies are nanoseconds, or None without any response."""

    f: str  # The operation type, such as `read`.
    outcome: str
    count: int
    median: int | None
    p95: int | None
    p99: int | None
    longest: int | None


@dataclass(frozen=True)
class Intervals:
    """Divides the time from `first` to `last` (nanoseconds) into a `number` of equal intervals."""

    first: int
    last: int
    number: int

    @classmethod
    def for_operations(cls, first: int, last: int, operations: int) -> "Intervals":
        """Create between 12 and 100 intervals, with about 30 operations in each."""
        return cls(first, max(last, first + 1), max(12, min(100, operations // 30)))

    @property
    def width(self) -> float:
        return (self.last - self.first) / self.number

    def index(self, time: int) -> int:
        """Return the index of the interval that contains `time`, clamped to the valid range."""
        position = (time - self.first) * self.number // (self.last - self.first)
        if position < 0:
            return 0
        return position if position < self.number else self.number - 1


def counts(operations: Iterable[Operation]) -> tuple[LatencyStats, ...]:
    """Return a row for each operation type and outcome, sorted by type, then in the order ok, fail, info."""
    latencies: defaultdict[tuple[str, str], list[int]] = defaultdict(list)
    totals: Counter[tuple[str, str]] = Counter()
    for operation in operations:
        kind = operation.f, operation.outcome
        totals[kind] += 1
        if operation.outcome != "info" and operation.completed is not None:
            latencies[kind].append(operation.completed - operation.invoked)
    rows = sorted(totals, key=lambda kind: (kind[0], OUTCOMES.index(kind[1])))
    return tuple(_count(f, outcome, totals[f, outcome], sorted(latencies[f, outcome])) for f, outcome in rows)


def quantile(ordered: Sequence[int], fraction: float) -> int | None:
    """Return the nearest-rank quantile of sorted values, or None if there are no values."""
    if not ordered:
        return None
    rank = ceil(fraction * len(ordered))
    return ordered[min(max(rank, 1), len(ordered)) - 1]


def quantiles(operations: Iterable[Operation], intervals: Intervals) -> dict[float, list[int | None]]:
    """For each of `QUANTILES`, return the latency of the operations invoked in each interval, or None if it is empty.

    As in Jepsen, all outcomes count: the latency of an operation without a response is the time that its client waited.
    """
    by_interval: list[list[int]] = [[] for _ in range(intervals.number)]
    for operation in operations:
        if operation.completed is not None:
            by_interval[intervals.index(operation.invoked)].append(operation.completed - operation.invoked)
    for latencies in by_interval:
        latencies.sort()
    return {fraction: [quantile(latencies, fraction) for latencies in by_interval] for fraction in QUANTILES}


def rates(operations: Iterable[Operation], intervals: Intervals) -> dict[str, list[float]]:
    """For each outcome that occurred, return the completions per second in each interval.

    An operation without a completion counts at its invocation.
    """
    ended: defaultdict[str, list[int]] = defaultdict(lambda: [0] * intervals.number)
    for operation in operations:
        time = operation.invoked if operation.completed is None else operation.completed
        ended[operation.outcome][intervals.index(time)] += 1
    seconds = intervals.width / SECOND
    return {outcome: [count / seconds for count in ended[outcome]] for outcome in OUTCOMES if outcome in ended}


def _count(f: str, outcome: str, number: int, ordered: Sequence[int]) -> LatencyStats:
    return LatencyStats(
        f=f,
        outcome=outcome,
        count=number,
        median=quantile(ordered, 0.5),
        p95=quantile(ordered, 0.95),
        p99=quantile(ordered, 0.99),
        longest=ordered[-1] if ordered else None,
    )
