"""Lays out the latency and throughput plots of each operation type, below lanes for faults and leaders.

`templates/charts.html` draws them. x runs from 0 to `SPAN` along the timeline's axis, and y is in pixels from the top
of a plot. Overlapping points are merged, which bounds the page size without dropping any.

The *culprit* is the operation whose response is reported as wrong. `info` is an unknown outcome.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain, count
from math import ceil, floor, log10
from typing import Final, TypeVar

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.display import format_fault_detail

from ..formatting.fault_spans import active, describe_span, spans
from ..formatting.text import duration, truncate_text
from ..metrics.latency import Intervals, quantiles, rates
from ..model.checked_run import CheckedRun
from .timeline import LEFT, RIGHT, WIDTH, Axis

SPAN: Final = WIDTH - LEFT - RIGHT
LATENCY_HEIGHT, RATE_HEIGHT, EXTRA_ROW = 180, 50, 18
"""Heights in pixels. An extra row holds zero or infinite latencies, which a logarithmic scale cannot show."""

MAX_KINDS: Final = 5
"""The maximum number of operation types. If there are more, the rarest share the last plot."""
MAX_EXACT_POINTS: Final = 5000
"""Above this number of operations, points move sideways by up to one pixel, so that more of them merge."""
MAX_SPARSE_POINTS: Final = 250
"""Above this number of operations, points are smaller, and the quantile lines are drawn on top of them."""
MAX_BARS, MAX_ROWS = 100, 4
"""If a lane needs more bars or rows than this, its bars are merged and lose their labels."""
MAX_LANES: Final = 16
"""The maximum number of fault lanes, and of leader lanes. The excess is merged into the last lane."""

T = TypeVar("T")


@dataclass(frozen=True)
class Bar:
    """A fault or a leader's term. `label` is drawn on the bar, and `title` is its tooltip."""

    start: int
    stop: int
    label: str = ""
    title: str = ""


@dataclass(frozen=True)
class Lane:
    """The bars of one fault type or one leader. Overlapping bars go in different `rows`."""

    name: str
    css_class: str
    rows: Sequence[Sequence[Bar]]


@dataclass(frozen=True)
class Plot:
    """`scale` maps y to its label, `paths` maps CSS classes to SVG paths, and `ring` is the culprit's position."""

    height: int
    scale: Mapping[int, str]
    paths: Mapping[str, str]
    ring: tuple[int, int] | None = None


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
        ticks: The time label at each x.
        shades: The merged bars of each fault lane.
        violation: The violation's x and label.
        interval: The bucket width for quantiles and rates, in nanoseconds.
        unit: The nanoseconds per timestamp unit of the file, if that unit may be a guess.
    """

    ticks: Mapping[int, str]
    lanes: Sequence[Lane]
    shades: Sequence[Sequence[Bar]]
    kinds: Sequence[OperationPlots]
    violation: tuple[int, str] | None
    interval: float
    unit: int | None


def charts(run: CheckedRun, axis: Axis) -> Charts:
    """Lay out the plots of a run on its timeline's axis."""
    operations = run.history.operations
    intervals = Intervals.for_operations(axis.first, axis.last, len(operations))
    scale = LatencyScale.of(operations)
    by_f: defaultdict[str, list[Operation]] = defaultdict(list)
    for operation in operations:
        by_f[operation.f].append(operation)
    commonest_first = {f: by_f[f] for f in sorted(by_f, key=lambda f: (-len(by_f[f]), f))}
    kinds = [
        OperationPlots(
            name, len(group), _latency_plot(group, axis, intervals, scale, run.culprit), _rate_plot(group, intervals)
        )
        for name, group in _at_most(MAX_KINDS, commonest_first).items()
    ]
    faults = _lanes("fault", _fault_bars(run, axis))
    violated_at = run.violated_at
    return Charts(
        ticks={_x(axis, time): axis.clock.at(time) for time in axis.ticks()},
        lanes=[*faults, *_lanes("leads", _leader_bars(run, axis))],
        shades=[_merged(chain(*lane.rows)) for lane in faults],
        kinds=kinds,
        violation=None if violated_at is None else (_x(axis, violated_at), f"violation{axis.clock.when(violated_at)}"),
        interval=intervals.width,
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
    def of(cls, operations: Sequence[Operation]) -> "LatencyScale":
        latencies = [_latency(op) for op in operations]
        # Without any, show the scale from 1 ms.
        positive = [latency for latency in latencies if latency] or [1_000_000]
        low = floor(log10(min(positive)))
        return cls(low, max(low + 1, ceil(log10(max(positive)))), None in latencies, 0 in latencies)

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
    step = 1 if len(operations) <= MAX_EXACT_POINTS else 2
    points: defaultdict[str, set[tuple[int, int]]] = defaultdict(set)
    pixels = replace(intervals, number=SPAN)
    for x, column in enumerate(pixels.by_invocation(operations)):
        for outcome, y in {(op.outcome, scale.y(_latency(op))) for op in column}:
            points[outcome].add((x + x % step, y))
    ring = None
    if culprit is not None and any(operation is culprit for operation in operations):
        ring = _x(axis, culprit.invoked), scale.y(_latency(culprit))
    # Failures are drawn over successes, and the small squares of `fail` over the large dots of `info`.
    outcomes = [outcome for outcome in ("ok", "info", "fail") if outcome in points]
    is_sparse = len(operations) <= MAX_SPARSE_POINTS
    size_class = " sparse" if is_sparse else ""
    dots = {f"points {outcome}{size_class}": _dots(points[outcome]) for outcome in outcomes}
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
        """Round up, so that a positive rate stays above the zero line."""
        return RATE_HEIGHT - ceil(RATE_HEIGHT * rate / top)

    paths = {"rate ok": _steps(per_second.pop("ok", [0.0]), y)}
    for outcome, values in per_second.items():  # Omit failure rates of 0, which would cover a success rate of 0.
        paths[f"rate {outcome}"] = _steps([rate or None for rate in values], y)
    label = f"{top / 1000:,.0f}k/s" if top >= 1000 else f"{top:g}/s"
    return Plot(RATE_HEIGHT, {0: label, RATE_HEIGHT: "0/s"}, paths)


def _dots(points: Iterable[tuple[int, int]]) -> str:
    """Return an SVG path of strokes whose caps form the dots. Dots that overlap vertically become one stroke.

    The points (7, 10), (7, 12) and (7, 40) give `M7 10v2m0 28v0`.
    """
    strokes: defaultdict[int, list[list[int]]] = defaultdict(list)  # For each x, [top, bottom] pairs.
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
    """Return the SVG path of a step function, with gaps where a value is None."""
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
        yield fault.family, Bar(_x(axis, fault.start), _x(axis, fault.stop), label, describe_span(fault, axis.clock))


def _leader_bars(run: CheckedRun, axis: Axis) -> Iterator[tuple[str, Bar]]:
    """Yield each term as `(lane, bar)`. One lane per server makes simultaneous leaders visible."""
    roles = run.servers.roles if run.servers else ()
    for term in roles:
        if term.role in PRIMARY_ROLES:
            title = f"{term.server} is {term.role} ({axis.clock.between(term.start, term.end)})"
            yield f"{term.server} leads", Bar(_x(axis, term.start), _x(axis, term.end), title=title)


def _lanes(css_class: str, bars: Iterable[tuple[str, Bar]]) -> list[Lane]:
    by_name: defaultdict[str, list[Bar]] = defaultdict(list)
    for name, bar in sorted(bars, key=lambda named: named[0]):
        by_name[name].append(bar)
    return [Lane(name, css_class, _rows(group)) for name, group in _at_most(MAX_LANES, by_name).items()]


def _rows(bars: Sequence[Bar]) -> list[list[Bar]]:
    """Put each bar into the first row that is free at its start."""
    if len(bars) > MAX_BARS:
        return [_merged(bars)]
    rows: list[list[Bar]] = []
    for bar in sorted(bars, key=lambda bar: bar.start):
        if free := next((row for row in rows if row[-1].stop <= bar.start), None):
            free.append(bar)
        else:
            rows.append([bar])
    return rows if len(rows) <= MAX_ROWS else [_merged(bars)]


def _merged(bars: Iterable[Bar]) -> list[Bar]:
    merged: list[Bar] = []
    for bar in sorted(bars, key=lambda bar: bar.start):
        if merged and bar.start <= merged[-1].stop + 1:
            merged[-1] = Bar(merged[-1].start, max(merged[-1].stop, bar.stop))
        else:
            merged.append(Bar(bar.start, bar.stop))
    return merged


def _at_most(limit: int, groups: Mapping[str, list[T]]) -> Mapping[str, list[T]]:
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


def _x(axis: Axis, time: int | None) -> int:
    return axis.x(time) - LEFT
