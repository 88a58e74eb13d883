"""Lays out the latency and throughput plots of all operations, and of each operation type.

`templates/charts.html` draws them, and `static/viewer/metrics.js` zooms them with the overview. x runs from 0 to `SPAN`
along the time axis, and y is in pixels from the top of a plot. The operations around the failure have exact
positions. The others are rounded and merged, which bounds the page size without dropping any.

The *culprit* is the operation whose response is reported as wrong. `info` is an unknown outcome.
"""

from array import array
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from itertools import count, pairwise
from math import ceil, floor, log10
from typing import Final

from splitbrain.histories.column_functions import distinct, scatter
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import rows_of_indexes
from splitbrain.histories.timings import Timings

from ..formatting.fault_spans import active, spans
from ..formatting.text import duration
from ..metrics.latency import Intervals, quantiles, rates
from ..model.checked_run import CheckedRun
from .timeline import Axis

SPAN: Final = 1000
LATENCY_HEIGHT, RATE_HEIGHT, EXTRA_ROW = 180, 50, 18
"""Heights in pixels. An extra row holds zero or infinite latencies, which a logarithmic scale cannot show."""

MAX_KINDS: Final = 5
"""The maximum number of operation types. If there are more, the rarest share the last plot."""
ROUNDED_COLUMNS: Final = 500
"""The number of positions on the time axis for operations that the overview omits."""
MAX_SPARSE_POINTS: Final = 250
"""Above this number of operations, points are smaller, and the quantile lines are drawn on top of them."""
DRAWING_ORDER: Final = ("ok", "info", "fail")
"""Failures are drawn over successes, and the small squares of `fail` over the large dots of `info`."""
ABSOLUTE_MOVE_EVERY: Final = 50
"""Relative moves keep a path short, but the browser's rounding errors add up until the next absolute move."""


@dataclass(frozen=True)
class Plot:
    """`scale` maps y to its label, `paths` maps CSS classes to SVG paths, and `ring` is the culprit's position."""

    height: int
    scale: Mapping[int, str]
    paths: Mapping[str, str]
    ring: tuple[float, int] | None = None


@dataclass(frozen=True)
class OperationPlots:
    """The two plots of one kind of operation."""

    name: str
    operations: int
    latency: Plot
    rate: Plot


@dataclass(frozen=True)
class Charts:
    """The plots of a run.

    Attributes:
        ticks: The time label at each x, for browsers without JavaScript.
        shades: The x ranges in which any fault was active.
        warm_up: The x at which the warm-up ends, or 0. Its operations are plotted only if one is the violation.
        combined: The plots of all `kinds` together. The browser copies their points, so the page stores each once.
        violation: The violation's x.
        interval: The bucket width for rates, in nanoseconds.
        unit: The nanoseconds per timestamp unit of the file, if that unit may be a guess.
    """

    ticks: Mapping[float, str]
    shades: Sequence[tuple[float, float]]
    warm_up: float
    combined: OperationPlots | None
    kinds: Sequence[OperationPlots]
    is_sparse: bool
    violation: float | None
    interval: float
    unit: int | None


def charts(run: CheckedRun, axis: Axis, exact: Iterable[int]) -> Charts:
    """Lay out the plots of a run. `exact` has the indexes of the operations whose times must not be rounded."""
    timings = run.timings
    exact_rows = {*rows_of_indexes(run.history, exact)}
    operations = sum(map(len, timings))
    intervals = Intervals.for_operations(axis.first, axis.last, operations)
    # The quantiles and rates begin after the warm-up, at the x `left`.
    counted = Intervals.for_operations(run.counted_from or axis.first, axis.last, operations)
    left = _x(intervals, counted.first)
    scale = LatencyScale.of(timings)
    is_sparse = operations <= MAX_SPARSE_POINTS

    def plots(name: str, groups: Sequence[Timings], points: Mapping[str, str]) -> OperationPlots:
        lines = {
            f"quantile q{fraction * 100:.0f}": _steps(latencies, scale.y, left)
            for fraction, latencies in quantiles(groups, counted).items()
        }
        ring = None
        if run.culprit is not None and any(group.f == run.culprit.f for group in groups):
            ring = _x(intervals, run.culprit.invoked), scale.y(_latency(run.culprit))
        latency = Plot(scale.height, scale.labels, {**lines, **points} if is_sparse else {**points, **lines}, ring)
        return OperationPlots(name, sum(map(len, groups)), latency, _rate_plot(groups, counted, left))

    kinds = [
        plots(name, groups, _points(groups, intervals, scale, exact_rows)) for name, groups in _by_type(timings).items()
    ]
    outcomes = {group.outcome for group in timings}
    empty_paths = {f"points {outcome}": "" for outcome in DRAWING_ORDER if outcome in outcomes}
    return Charts(
        ticks={_x(intervals, time): axis.clock.at(time) for time in axis.ticks()},
        shades=_fault_ranges(run, intervals),
        warm_up=_x(intervals, run.record.warmed_at) if run.record.warmed_at else 0,
        combined=plots("All operations", timings, empty_paths) if len(kinds) > 1 else None,
        kinds=kinds,
        is_sparse=is_sparse,
        violation=None if run.violated_at is None else _x(intervals, run.violated_at),
        interval=counted.width,
        unit=axis.labels.unit if axis.labels.times == "numbers" else None,
    )


@dataclass(frozen=True)
class LatencyScale:
    """A logarithmic scale from 10 ** `low` to 10 ** `high` nanoseconds, the same for all plots of a page.

    Operations without a completion get a row above it, and instantaneous ones get a row below it.
    """

    low: int
    high: int
    has_endless: bool
    has_zero: bool

    @classmethod
    def of(cls, timings: Sequence[Timings]) -> LatencyScale:
        positive: list[int] = []  # The least and the greatest of each group.
        has_zero = False
        for group in timings:
            latencies = group.sorted_latencies
            zeros = bisect_right(latencies, 0)
            has_zero |= zeros > 0
            if zeros < len(latencies):
                positive += latencies[zeros], latencies[-1]
        # Without any, show the scale from 1 ms.
        low = floor(log10(min(positive, default=1_000_000)))
        high = ceil(log10(max(positive, default=1_000_000)))
        has_endless = not all(group.is_completed for group in timings)
        return cls(low, max(low + 1, high), has_endless, has_zero)

    @property
    def height(self) -> int:
        return LATENCY_HEIGHT + EXTRA_ROW * (self.has_endless + self.has_zero)

    @property
    def labels(self) -> dict[int, str]:
        """The powers of ten, at most eight of them, and the extra rows."""
        powers = range(self.low, self.high + 1, 1 + (self.high - self.low) // 8)
        labels = {self.y(10**power): duration(10**power).replace(".00", "") for power in powers}
        if self.has_endless:
            labels[self.y(None)] = "no end"
        if self.has_zero:
            labels[self.y(0)] = "0"
        return labels

    def y(self, latency: int | None) -> int:
        if latency is None:
            return 0
        if latency <= 0:
            return self.height
        from_top = (self.high - log10(latency)) / (self.high - self.low)
        return EXTRA_ROW * self.has_endless + round(from_top * LATENCY_HEIGHT)

    def ys(self, group: Timings) -> array[int]:
        """Return each operation's y. Sorted latencies with the same y are adjacent, so it takes one step per pixel."""
        ys = array("i", [self.y(None)]) * len(group)
        latencies = group.sorted_latencies
        start = 0
        while start < len(latencies):
            y = self.y(latencies[start])
            stop = bisect_right(latencies, -y, start, key=lambda latency: -self.y(latency))
            scatter(ys, group.latency_order[start:stop], y)
            start = stop
        return ys


def _by_type(timings: Sequence[Timings]) -> Mapping[str, list[Timings]]:
    """Return the operations of each plot, the most common type first."""
    by_f: defaultdict[str, list[Timings]] = defaultdict(list)
    for group in timings:
        by_f[group.f].append(group)
    commonest_first = {f: by_f[f] for f in sorted(by_f, key=lambda f: (-sum(map(len, by_f[f])), f))}
    return _at_most(MAX_KINDS, commonest_first)


def _points(
    timings: Sequence[Timings], intervals: Intervals, scale: LatencyScale, exact_rows: Set[int]
) -> dict[str, str]:
    """Return the SVG path of each outcome, by CSS class."""
    points: dict[str, defaultdict[float, set[int]]] = {}
    for group in timings:
        ys_at = points.setdefault(group.outcome, defaultdict(set))
        ys = scale.ys(group)
        for number, column in enumerate(replace(intervals, number=ROUNDED_COLUMNS).slices(group.invoked)):
            if column.start == column.stop:
                continue
            middle = round((number + 0.5) * SPAN / ROUNDED_COLUMNS)
            if exact_rows.isdisjoint(group.rows[column]):
                ys_at[middle].update(distinct(ys[column]))
                continue
            for row, invoked, y in zip(group.rows[column], group.invoked[column], ys[column], strict=True):
                ys_at[_x(intervals, invoked) if row in exact_rows else middle].add(y)
    return {f"points {outcome}": _dots(points[outcome]) for outcome in DRAWING_ORDER if outcome in points}


def _rate_plot(timings: Sequence[Timings], intervals: Intervals, left: float) -> Plot:
    per_second = rates(timings, intervals)
    highest = max(map(max, per_second.values()))
    round_numbers = (digit * 10.0**power for power in count(floor(log10(highest))) for digit in (1, 2, 3, 4, 6, 8))
    top = next(number for number in round_numbers if number >= highest)

    def y(rate: float) -> int:
        """Round up, so that a positive rate stays above the zero line."""
        return RATE_HEIGHT - ceil(RATE_HEIGHT * rate / top)

    paths = {"rate ok": _steps(per_second.pop("ok", [0.0]), y, left)}
    for outcome, values in per_second.items():  # Omit failure rates of 0, which would cover a success rate of 0.
        paths[f"rate {outcome}"] = _steps([rate or None for rate in values], y, left)
    label = f"{top / 1000:,.0f}k/s" if top >= 1000 else f"{top:g}/s"
    return Plot(RATE_HEIGHT, {0: label, RATE_HEIGHT: "0/s"}, paths)


def _dots(ys_at: Mapping[float, Set[int]]) -> str:
    """Return an SVG path of strokes whose caps form the dots. Dots that overlap vertically become one stroke.

    The points `{7: {10, 12, 40}}` give `M7 10v2m0 28v0`.
    """
    path: list[str] = []
    pen_x, pen_y = 0.0, 0
    for x in sorted(ys_at):
        for top, bottom in _strokes(sorted(ys_at[x])):
            is_absolute = len(path) % ABSOLUTE_MOVE_EVERY == 0
            move = f"M{x} {top}" if is_absolute else f"m{round(x - pen_x, 4):.7g} {top - pen_y}"
            path.append(f"{move}v{bottom - top}")
            pen_x, pen_y = x, bottom
    return "".join(path)


def _strokes(ys: Sequence[int]) -> Iterator[tuple[int, int]]:
    """Yield the top and bottom of each run of overlapping dots."""
    top = ys[0]
    for y, following in pairwise(ys):
        if following > y + 3:
            yield top, y
            top = following
    yield top, ys[-1]


def _steps[T](values: Sequence[T | None], y: Callable[[T], int], left: float) -> str:
    """Return the SVG path of a step function from the x `left`, with gaps where a value is None."""
    path = []
    for number, value in enumerate(values):
        if value is not None:
            start, stop = (round(left + (SPAN - left) * edge / len(values), 1) for edge in (number, number + 1))
            is_joined = number > 0 and values[number - 1] is not None
            path.append(f"V{y(value)}H{stop:g}" if is_joined else f"M{start:g} {y(value)}H{stop:g}")
    return "".join(path)


def _fault_ranges(run: CheckedRun, intervals: Intervals) -> list[tuple[float, float]]:
    ranges: list[tuple[float, float]] = []
    for fault in active(spans(run.history), intervals.first, intervals.last):
        start = _x(intervals, fault.start)
        stop = SPAN if fault.stop is None else _x(intervals, fault.stop)
        if ranges and start <= ranges[-1][1]:
            start, previous_stop = ranges.pop()
            stop = max(stop, previous_stop)
        ranges.append((start, stop))
    return ranges


def _at_most[T](limit: int, groups: Mapping[str, list[T]]) -> Mapping[str, list[T]]:
    """Return up to `limit` groups, merging the last ones if there are too many."""
    if len(groups) <= limit:
        return groups
    names = list(groups)
    separate, joined = names[: limit - 1], names[limit - 1 :]
    rest = [item for name in joined for item in groups[name]]
    return {name: groups[name] for name in separate} | {f"{len(joined):,} others": rest}


def _latency(operation: Operation) -> int | None:
    if operation.completed is None:
        return None
    return operation.completed - operation.invoked if operation.completed > operation.invoked else 0


def _x(intervals: Intervals, time: int) -> float:
    """The decimals keep a position accurate to a pixel when the plot is zoomed in 10,000 times."""
    share = (time - intervals.first) / (intervals.last - intervals.first)
    return round(SPAN * min(max(share, 0), 1), 4)
