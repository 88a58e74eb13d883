"""Lays out the plots of a page: the latency and the rate of each kind of operation, below the faults and leaders.

`templates/charts.html` draws them. An x counts from 0 to `SPAN` along the timeline's axis, and a y is in pixels from
the top of a plot. Points that overlap are merged and none is dropped, so the size of a page has a limit.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, count
from math import ceil, floor, log10
from typing import Final, TypeVar

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.display import format_fault_detail
from splitbrain.nemesis.injection.cluster_state import PRIMARY_ROLES

from ..formatting.fault_spans import active, in_words, spans
from ..formatting.text import duration, truncate_text
from ..metrics.latency import Intervals, quantiles, rates
from ..model.checked_run import CheckedRun
from .timeline import LEFT, RIGHT, WIDTH, Axis

SPAN: Final = WIDTH - LEFT - RIGHT
LATENCY_HEIGHT, RATE_HEIGHT, EXTRA_ROW = 180, 50, 18
"""Pixels: of the two plots, and of a row for the latencies that a logarithmic scale does not have."""

MOST_KINDS: Final = 5
"""If there are more kinds of operations, the rarest share the last plot."""
MOST_EXACT: Final = 5000
"""In a plot of more operations, points move sideways by up to one pixel, so that more of them merge."""
MOST_SPARSE: Final = 250
"""In a plot of more operations, points are smaller, and the quantiles are drawn over them and not under them."""
MOST_BARS, MOST_ROWS = 100, 4
"""If a lane has more bars, or more that overlap, they are merged and have no text."""
MOST_LANES: Final = 16
"""If there are more families of faults, or more leaders, the last ones share a lane."""

T = TypeVar("T")


@dataclass(frozen=True)
class Bar:
    """A fault, or a term of a leader. `label` stands on the bar, and `title` appears under the pointer."""

    start: int
    stop: int
    label: str = ""
    title: str = ""


@dataclass(frozen=True)
class Lane:
    """A family of faults, or a server that leads. Bars that overlap stand in different `rows`."""

    name: str
    css_class: str
    rows: Sequence[Sequence[Bar]]


@dataclass(frozen=True)
class Plot:
    """`scale` has the label at each y. `paths` has SVG paths by their CSS classes. `ring` is the wrong answer."""

    height: int
    scale: Mapping[int, str]
    paths: Mapping[str, str]
    ring: tuple[int, int] | None = None


@dataclass(frozen=True)
class Kind:
    """The two plots of one kind of operation."""

    name: str
    operations: int
    latency: Plot
    rate: Plot


@dataclass(frozen=True)
class Charts:
    """`ticks` has the time at each x. `shades` are the bars of each family of faults, without overlaps.

    `violation` is the x of the violation and the words for it. `interval` is the time over which quantiles and rates
    are computed. `unit` is the time for a 1 in the file, if that may be a guess. Both are in nanoseconds.
    """

    ticks: Mapping[int, str]
    lanes: Sequence[Lane]
    shades: Sequence[Sequence[Bar]]
    kinds: Sequence[Kind]
    violation: tuple[int, str] | None
    interval: float
    unit: int | None


def charts(run: CheckedRun, axis: Axis) -> Charts:
    """The plots of a run, on the axis of its timeline."""
    operations = run.history.operations
    intervals = Intervals.for_operations(axis.first, axis.last, len(operations))
    scale = LatencyScale.of(operations)
    by_f: defaultdict[str, list[Operation]] = defaultdict(list)
    for operation in operations:
        by_f[operation.f].append(operation)
    commonest_first = dict(sorted(by_f.items(), key=lambda kind: (-len(kind[1]), kind[0])))
    kinds = [
        Kind(name, len(some), _latency_plot(some, axis, intervals, scale, run.culprit), _rate_plot(some, intervals))
        for name, some in _at_most(MOST_KINDS, commonest_first).items()
    ]
    faults = _lanes("fault", _fault_bars(run, axis))
    moment = run.violated_at
    return Charts(
        ticks={_x(axis, time): axis.clock.at(time) for time in axis.ticks()},
        lanes=[*faults, *_lanes("leads", _leader_bars(run, axis))],
        shades=[_merged(chain(*lane.rows)) for lane in faults],
        kinds=kinds,
        violation=None if moment is None else (_x(axis, moment), f"violation{axis.clock.when(moment)}"),
        interval=intervals.width,
        unit=axis.labels.unit if axis.labels.times == "numbers" else None,
    )


@dataclass(frozen=True)
class LatencyScale:
    """A logarithmic scale from 10 ** `low` to 10 ** `high` nanoseconds, the same for all plots of a page.

    Operations without a completion get a row above it, and those that took no time get a row below it.
    """

    low: int
    high: int
    has_endless: bool
    has_zero: bool

    @classmethod
    def of(cls, operations: Sequence[Operation]) -> "LatencyScale":
        took = [_latency(each) for each in operations]
        positive = [each for each in took if each] or [1_000_000]
        low = floor(log10(min(positive)))
        return cls(low, max(low + 1, ceil(log10(max(positive)))), None in took, 0 in took)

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
        if latency == 0:
            return self.height
        from_top = (self.high - log10(latency)) / (self.high - self.low)
        return EXTRA_ROW * self.has_endless + round(from_top * LATENCY_HEIGHT)


def _latency_plot(
    operations: Sequence[Operation], axis: Axis, intervals: Intervals, scale: LatencyScale, culprit: Operation | None
) -> Plot:
    step = 1 if len(operations) <= MOST_EXACT else 2
    points: defaultdict[str, set[tuple[int, int]]] = defaultdict(set)
    ring = None
    for operation in operations:
        x, y = _x(axis, operation.invoked), scale.y(_latency(operation))
        points[operation.outcome].add((x + x % step, y))
        if operation is culprit:
            ring = x, y
    # Failures are drawn over successes, and the small squares of `fail` over the large dots of `info`.
    outcomes = [outcome for outcome in ("ok", "info", "fail") if outcome in points]
    is_sparse = len(operations) <= MOST_SPARSE
    dots = {f"points {outcome}{' sparse' * is_sparse}": _dots(points[outcome]) for outcome in outcomes}
    lines = {
        f"quantile q{fraction * 100:.0f}": _steps(latencies, scale.y)
        for fraction, latencies in quantiles(operations, intervals).items()
    }
    return Plot(scale.height, scale.labels, lines | dots if is_sparse else dots | lines, ring)


def _rate_plot(operations: Sequence[Operation], intervals: Intervals) -> Plot:
    per_second = rates(operations, intervals)
    highest = max(map(max, per_second.values()))
    round_numbers = (digit * 10.0**power for power in count(floor(log10(highest))) for digit in (1, 2, 3, 4, 6, 8))
    top = next(number for number in round_numbers if number >= highest)

    def y(rate: float) -> int:
        """A rate above 0 stays above the line of 0."""
        return RATE_HEIGHT - ceil(RATE_HEIGHT * rate / top)

    paths = {"rate ok": _steps(per_second.pop("ok", [0.0]), y)}
    for outcome, values in per_second.items():  # Lines of failures at 0 would hide that nothing succeeds.
        paths[f"rate {outcome}"] = _steps([rate or None for rate in values], y)
    label = f"{top / 1000:,.0f}k/s" if top >= 1000 else f"{top:g}/s"
    return Plot(RATE_HEIGHT, {0: label, RATE_HEIGHT: "0/s"}, paths)


def _dots(points: Iterable[tuple[int, int]]) -> str:
    """A path of strokes, whose caps are the dots. Dots that overlap in a column become one stroke.

    The points (7, 10), (7, 12) and (7, 40) give `M7 10v2m0 28v0`.
    """
    strokes: defaultdict[int, list[list[int]]] = defaultdict(list)
    for x, y in sorted(points):
        if not strokes[x] or y > strokes[x][-1][1] + 3:
            strokes[x].append([y, y])
        strokes[x][-1][1] = y
    path = []
    for x, column in strokes.items():
        pen = None
        for top, bottom in column:
            path.append(f"M{x} {top}" if pen is None else f"m0 {top - pen}")
            path.append(f"v{bottom - top}")
            pen = bottom
    return "".join(path)


def _steps(values: Sequence[T | None], y: Callable[[T], int]) -> str:
    """A path that is level over each interval, with gaps where a value is None."""
    path = []
    for number, value in enumerate(values):
        if value is not None:
            start, stop = (round(SPAN * edge / len(values)) for edge in (number, number + 1))
            is_joined = number > 0 and values[number - 1] is not None
            path.append(f"V{y(value)}H{stop}" if is_joined else f"M{start} {y(value)}H{stop}")
    return "".join(path)


def _fault_bars(run: CheckedRun, axis: Axis) -> Iterator[tuple[str, Bar]]:
    for fault in active(spans(run.history.nemesis, run.record.effects), axis.first, axis.last):
        label = truncate_text(format_fault_detail(fault.detail) or " ".join(fault.targets), 80)
        yield fault.family, Bar(_x(axis, fault.start), _x(axis, fault.stop), label, in_words(fault, axis.clock))


def _leader_bars(run: CheckedRun, axis: Axis) -> Iterator[tuple[str, Bar]]:
    """Each server has its own lane, so that two leaders at one time can be seen."""
    for term in run.servers.roles if run.servers else ():
        if term.role in PRIMARY_ROLES:
            title = f"{term.server} is {term.role} ({axis.clock.between(term.start, term.end)})"
            yield f"{term.server} leads", Bar(_x(axis, term.start), _x(axis, term.end), title=title)


def _lanes(css_class: str, bars: Iterable[tuple[str, Bar]]) -> list[Lane]:
    by_name: defaultdict[str, list[Bar]] = defaultdict(list)
    for name, bar in sorted(bars, key=lambda named: named[0]):
        by_name[name].append(bar)
    return [Lane(name, css_class, _rows(some)) for name, some in _at_most(MOST_LANES, by_name).items()]


def _rows(bars: Sequence[Bar]) -> list[list[Bar]]:
    """Puts each bar into the first row that is free at its start."""
    if len(bars) > MOST_BARS:
        return [_merged(bars)]
    rows: list[list[Bar]] = []
    for bar in sorted(bars, key=lambda bar: bar.start):
        if free := next((row for row in rows if row[-1].stop <= bar.start), None):
            free.append(bar)
        else:
            rows.append([bar])
    return rows if len(rows) <= MOST_ROWS else [_merged(bars)]


def _merged(bars: Iterable[Bar]) -> list[Bar]:
    merged: list[Bar] = []
    for bar in sorted(bars, key=lambda bar: bar.start):
        if merged and bar.start <= merged[-1].stop + 1:
            merged[-1] = Bar(merged[-1].start, max(merged[-1].stop, bar.stop))
        else:
            merged.append(Bar(bar.start, bar.stop))
    return merged


def _at_most(most: int, groups: Mapping[str, list[T]]) -> Mapping[str, list[T]]:
    """The groups, with the last ones joined if there are too many."""
    if len(groups) <= most:
        return groups
    names = list(groups)
    kept, joined = names[: most - 1], names[most - 1 :]
    rest = [each for name in joined for each in groups[name]]
    return {name: groups[name] for name in kept} | {f"{len(joined):,} others": rest}


def _latency(operation: Operation) -> int | None:
    if operation.completed is None:
        return None
    return operation.completed - operation.invoked if operation.completed > operation.invoked else 0


def _x(axis: Axis, time: int | None) -> int:
    return axis.x(time) - LEFT
