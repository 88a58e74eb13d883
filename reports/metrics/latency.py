"""Counts operations, and computes their latencies and their rate over time."""

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import pairwise
from math import ceil
from typing import Final

from splitbrain.histories.column_functions import sorted_times
from splitbrain.histories.timings import Timings
from splitbrain.support.units import SECOND

OUTCOMES: Final = ("ok", "fail", "info")  # `info` means that the outcome is unknown, as after a timeout.
QUANTILES: Final = {0.5: "median", 0.95: "95 %", 0.99: "99 %"}
"""The quantiles that plots show, with their names."""
MIN_SAMPLES: Final = {0.5: 10, 0.95: 100, 0.99: 500}
"""A quantile needs five values above it. Otherwise, it says little more than the maximum does."""
MIN_STEPS: Final = 4
"""With fewer intervals, a quantile's line would suggest that the latency was steady."""


@dataclass(frozen=True)
class LatencyStats:
    """The statistics of one operation type and outcome. Latencies are nanoseconds, or None with too few responses."""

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
    def for_operations(cls, first: int, last: int, operations: int) -> Intervals:
        """Create between 12 and 100 intervals, with about 30 operations in each."""
        return cls(first, max(last, first + 1), max(12, min(100, operations // 30)))

    @property
    def width(self) -> float:
        return (self.last - self.first) / self.number

    def slices(self, times: Sequence[int]) -> list[slice]:
        """Return each interval's part of the sorted `times`. Times outside the range go to the first or last one."""
        length = self.last - self.first
        starts = (self.first + (length * index + self.number - 1) // self.number for index in range(1, self.number))
        edges = [0, *(bisect_left(times, start) for start in starts), len(times)]
        return [slice(begin, end) for begin, end in pairwise(edges)]


def counts(timings: Iterable[Timings]) -> tuple[LatencyStats, ...]:
    """Return a row for each operation type and outcome, sorted by type, then in the order ok, fail, info."""
    groups: defaultdict[tuple[str, str], list[Timings]] = defaultdict(list)
    for group in timings:
        groups[group.f, group.outcome].append(group)
    rows = sorted(groups, key=lambda kind: (kind[0], OUTCOMES.index(kind[1])))
    return tuple(_count(f, outcome, groups[f, outcome]) for f, outcome in rows)


def filled_columns(rows: Sequence[LatencyStats], **titles: str) -> dict[str, str]:
    """Return the `titles`, by field name, of the columns that have a value in any row."""
    return {field: title for field, title in titles.items() if any(getattr(row, field) is not None for row in rows)}


def quantile(ordered: Sequence[int], fraction: float) -> int | None:
    """Return the nearest-rank quantile of sorted values, or None if there are fewer than its `MIN_SAMPLES`."""
    if len(ordered) < MIN_SAMPLES[fraction]:
        return None
    return ordered[ceil(fraction * len(ordered)) - 1]


def quantiles(timings: Sequence[Timings], intervals: Intervals) -> dict[float, list[int | None]]:
    """Return the latency quantiles of the operations invoked in each interval. A short history has none.

    A quantile gets fewer and longer intervals if it needs them, so that an average one has twice its `MIN_SAMPLES`.
    As in Jepsen, all outcomes count: the latency of an operation without a response is the time that its client waited.
    """

    @cache
    def samples(number: int) -> list[Sequence[int]]:
        bins = [array("q") for _ in range(number)]
        for group in timings:
            for index, part in enumerate(replace(intervals, number=number).slices(group.invoked)):
                bins[index] += group.latencies[part]
        return [*map(sorted_times, bins)]

    series = {}
    for fraction, min_samples in MIN_SAMPLES.items():
        number = min(intervals.number, sum(map(len, timings)) // (2 * min_samples))
        if number < MIN_STEPS:
            continue
        series[fraction] = [quantile(latencies, fraction) for latencies in samples(number)]
    return series


def rates(timings: Iterable[Timings], intervals: Intervals) -> dict[str, list[float]]:
    """For each outcome that occurred, return the completions per second in each interval.

    An operation without a completion counts at its invocation.
    """
    ended: defaultdict[str, list[int]] = defaultdict(lambda: [0] * intervals.number)
    for group in timings:
        for index, part in enumerate(intervals.slices(group.ends)):
            ended[group.outcome][index] += part.stop - part.start
    seconds = intervals.width / SECOND
    return {outcome: [count / seconds for count in ended[outcome]] for outcome in OUTCOMES if outcome in ended}


def _count(f: str, outcome: str, timings: Sequence[Timings]) -> LatencyStats:
    ordered: Sequence[int] = [] if outcome == "info" else sorted_times(*(group.sorted_latencies for group in timings))
    return LatencyStats(
        f=f,
        outcome=outcome,
        count=sum(map(len, timings)),
        median=quantile(ordered, 0.5),
        p95=quantile(ordered, 0.95),
        p99=quantile(ordered, 0.99),
        longest=ordered[-1] if ordered else None,
    )
