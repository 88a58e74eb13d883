"""Draws part of a run as a static SVG, with a row for each client, server and fault type.

Each operation has a separate bar. In a long run, bars that share a pixel are merged to keep the page small.
"""

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from itertools import count
from typing import Final, NamedTuple

from markupsafe import Markup

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.labels import NO_LABELS, Labels
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.support.units import MILLISECOND

from ..formatting.fault_spans import Span, active
from ..formatting.text import format_response, keyed_request, label, truncate_text
from ..formatting.times import TimeFormat
from ..model.server_record import ServerRecord

WIDTH, LEFT, RIGHT, ROW = 1200, 150, 50, 24
"""The image width, its margins and the row height, in pixels."""

ROLE_LAG_NS: Final = 500 * MILLISECOND
"""Real servers are polled for their roles a few times a second, so a role change may be recorded this much later."""

MAX_ROWS: Final = 24
"""If a history has more processes than this, they share rows."""
MAX_LABELLED: Final = 2000
"""Above this number of operations, bars are merged and have no labels."""
STROKE_WIDTHS: Final = {"info": 11, "fail": 6}
"""Stroke widths in pixels for merged bars. Failures are drawn on top of successes, and must not hide them."""
STAIRS: Final = (-8, -4, 0, 4, 8)
"""Vertical offsets in pixels, which stagger short bars that would otherwise touch."""
MARKER_WIDTH: Final = 4
"""Events share a marker if they fall in the same column of this width, in pixels."""
MAX_TOOLTIP_EVENTS: Final = 3
"""The maximum number of events in a marker's tooltip."""
LETTER_WIDTH: Final = 6.7
"""The width of a label character in pixels, as in page.css."""


@dataclass(frozen=True)
class Axis:
    """A time axis from `first` to `last` (nanoseconds). See `TimeFormat` for `origin` and `labels`."""

    first: int
    last: int
    origin: int
    labels: Labels = NO_LABELS

    @property
    def clock(self) -> TimeFormat:
        """A time format with enough decimals for the length of the axis."""
        length = self.last - self.first
        if length >= 10_000_000:
            digits = 3
        elif length >= 10_000:
            digits = 6
        else:
            digits = 9
        return TimeFormat(self.origin, digits, self.labels)

    def x(self, time: int | None) -> int:
        """Return the x coordinate of a time. None means the end of the axis."""
        if time is None or time > self.last:
            time = self.last
        if time <= self.first:
            return LEFT
        return LEFT + (time - self.first) * (WIDTH - LEFT - RIGHT) // (self.last - self.first)

    def ticks(self) -> range:
        """Return up to eight round times, or five if they are long dates or timestamps."""
        most = 8 if len(self.clock.at(self.last)) <= 15 else 5
        steps = (digit * 10**power for power in count() for digit in (1, 2, 5))
        step = next(step for step in steps if self.last - self.first < most * step)
        # Start at the first time that is a whole number of steps from the origin.
        return range(self.first + (self.origin - self.first) % step, self.last + 1, step)

    def svg(self, parts: Iterable[str], height: int, label: str) -> Markup:
        """Wrap the elements in an `<svg>`, with the axis ticks below them."""
        ticks = "".join(
            f'<path class="tick" d="M{self.x(time)} 0v{height}"/>'
            f'<text x="{self.x(time)}" y="{height + 14}" text-anchor="middle">{self.clock.at(time)}</text>'
            for time in self.ticks()
        )
        head = f'<svg class="chart" viewBox="0 0 {WIDTH} {height + 20}" role="img" aria-label="{escape(label)}">'
        return Markup(f"{head}{ticks}{''.join(parts)}</svg>")


def timeline(
    axis: Axis,
    operations: Sequence[Operation],
    names: Mapping[int, str],
    faults: Sequence[Span],
    servers: ServerRecord | None,
    evidence: Evidence | None,
    *,
    cycle: bool = False,
    has_result: Callable[[Operation], bool] = lambda _: False,
    warmed_at: int = 0,
) -> Markup:
    """Draw the operations, with the counterexample in red. With `cycle`, label its transactions and their edges."""
    # Shorter names first, so that c2 precedes c10.
    clients = sorted({names[op.process] for op in operations}, key=lambda name: (len(name), name))
    rows = {client: position % MAX_ROWS for position, client in enumerate(clients)}
    titles = [f"{name}, …" if n + MAX_ROWS < len(clients) else name for n, name in enumerate(clients[:MAX_ROWS])]

    # `bars` has the x ranges to merge, by row and CSS class. `by_row` has the operations that get separate bars.
    bars: defaultdict[tuple[int, str], set[tuple[int, int]]] = defaultdict(set)
    by_row: defaultdict[int, list[Operation]] = defaultdict(list)
    if len(operations) > MAX_LABELLED:
        for (process, outcome), periods in _busy_periods(axis, operations).items():
            bars[rows[names[process]], outcome].update((axis.x(start), axis.x(stop)) for start, stop in periods)
    else:
        for op in operations:
            by_row[rows[names[op.process]]].append(op)

    # Below the clients, add rows for servers, then faults, then events.
    backdrop = sorted(_backdrop(axis, faults, servers), key=lambda bar: (bar.css_class == "fault", bar.title))
    for title, css_class, start, stop in backdrop:
        if title not in titles:
            titles.append(title)
        bars[titles.index(title), css_class].add((axis.x(start), axis.x(stop)))
    events = _event_markers(axis, servers, titles)

    parts = [
        f'<text y="{row * ROW + 16}">{escape(truncate_text(title, 20))}</text>' for row, title in enumerate(titles)
    ]
    if warmed_at and warmed_at > axis.first:
        parts.append(f'<path class="warm-up" d="M{LEFT} 0H{axis.x(warmed_at)}v{len(titles) * ROW}H{LEFT}z"/>')
    parts += _merged_bars(bars)
    parts += (path for row, row_operations in by_row.items() for path in _separate_bars(axis, row_operations, row))
    parts += events

    indexes: set[int] = set()
    if evidence is not None:
        indexes = {evidence.culprit, *(op.index for op in evidence.operations[-100:])}
        highlighted = [(op, rows[names[op.process]]) for op in operations if op.index in indexes]
        parts += (_counterexample_bar(axis, op, row, has_result=has_result(op)) for op, row in highlighted)
        parts += _cycle(axis, evidence, highlighted) if cycle else ()
    if not cycle:
        shows_keys = len({op.key for op in operations}) > 1
        for row, row_operations in sorted(by_row.items()):
            parts += _labels(axis, row_operations, row, shows_keys, indexes)
    return axis.svg(parts, len(titles) * ROW, "Timeline of operations, leaders and faults")


def _busy_periods(axis: Axis, operations: Iterable[Operation]) -> dict[tuple[int, str], list[list[int]]]:
    """Return [start, stop] times by process and outcome. Operations that are less than a pixel apart share a period."""
    pixel = (axis.last - axis.first) // (WIDTH - LEFT - RIGHT)
    busy: defaultdict[tuple[int, str], list[list[int]]] = defaultdict(list)
    for op in operations:
        periods = busy[op.process, op.outcome]
        stop = axis.last if op.completed is None else op.completed
        if periods and 0 <= op.invoked - periods[-1][1] <= pixel:
            periods[-1][1] = stop
        else:
            periods.append([op.invoked, stop])
    return busy


def _event_markers(axis: Axis, servers: ServerRecord | None, titles: list[str]) -> list[str]:
    """Return markers with tooltips for the servers' events, and append their row titles to `titles`."""
    texts_by_marker: defaultdict[tuple[str, int], list[str]] = defaultdict(list)
    events = servers.events if servers else ()
    for event in events:
        if axis.first <= event.time <= axis.last:
            x = axis.x(event.time)
            texts_by_marker[f"{event.server} events", x - x % MARKER_WIDTH].append(
                f"{axis.clock.at(event.time)} {event.text}"
            )
    titles += sorted({title for title, _ in texts_by_marker})
    markers = []
    for (title, x), texts in texts_by_marker.items():
        lines = [truncate_text(text, 120) for text in texts[:MAX_TOOLTIP_EVENTS]]
        lines += [f"and {len(texts) - len(lines):,} more"] if len(texts) > len(lines) else []
        tooltip = escape("\n".join(lines))
        markers.append(
            f'<path class="event" d="{_path(titles.index(title), [(x, x)])}"><title>{tooltip}</title></path>'
        )
    return markers


class _BackdropBar(NamedTuple):
    title: str
    css_class: str
    start: int
    stop: int | None


def _backdrop(axis: Axis, faults: Sequence[Span], servers: ServerRecord | None) -> Iterator[_BackdropBar]:
    """Yield the role and fault bars below the clients, each with the title of its row."""
    roles = () if servers is None else servers.roles
    for span in roles:
        if span.start <= axis.last and span.end >= axis.first:
            yield _BackdropBar(span.server, "leads" if span.role in PRIMARY_ROLES else "follows", span.start, span.end)

    during = active(faults, axis.first, axis.last)
    pauses = [fault for fault in during if fault.family == "pause"]
    for pause in pauses:
        for name in pause.targets:
            if servers and name in servers.names:
                css_class = "paused leads" if _leading_role(servers, name, pause.start) else "paused"
                yield _BackdropBar(name, css_class, pause.start, pause.stop)
    for fault in during:
        yield _BackdropBar(fault.family, "fault", fault.start, fault.stop)


def _merged_bars(bars: Mapping[tuple[int, str], Iterable[tuple[int, int]]]) -> Iterator[str]:
    """Yield a path for each row and CSS class, widest first, so that the narrowest is on top."""
    for row, css_class in sorted(bars, key=lambda bar: (-STROKE_WIDTHS.get(bar[1], ROW), bar)):
        style = f' style="stroke-width:{STROKE_WIDTHS[css_class]}"' if css_class in STROKE_WIDTHS else ""
        yield f'<path class="{css_class}"{style} d="{_path(row, bars[row, css_class])}"/>'


def _separate_bars(axis: Axis, operations: Sequence[Operation], row: int) -> Iterator[str]:
    """Return a row's unmerged bars. A bar that touches the next is shortened or, if it is too short, staggered."""
    paths: defaultdict[str, str] = defaultdict(str)
    starts = [*(axis.x(op.invoked) for op in operations), WIDTH]
    stair = 0  # The number of touching bars directly before this one.
    for op, start, following in zip(operations, starts, starts[1:], strict=False):
        stop = max(axis.x(op.completed), start + 2)  # At least 2 pixels wide.
        y = row * ROW + ROW // 2
        if stop <= following or op.completed is None:
            stop = max(min(stop, following - 2), start + 2)
        touches = stop >= following
        if (touches or stair) and stop - start < ROW:
            paths[f"{op.outcome} stair"] += f"M{start} {y + STAIRS[stair % len(STAIRS)]}H{stop}"
        else:
            paths[op.outcome] += f"M{start} {y}H{stop}"
        stair = stair + 1 if touches else 0
    return (f'<path class="{css_class}" d="{path}"/>' for css_class, path in sorted(paths.items()))


def _path(row: int, bars: Iterable[tuple[int, int]]) -> str:
    """Return the SVG path of a row's x ranges. Touching ranges are merged, and each is at least 2 pixels wide."""
    merged: list[list[int]] = []
    for start, stop in sorted(bars):
        if not merged or start > merged[-1][1] + 1:
            merged.append([start, start + 2])
        merged[-1][1] = max(merged[-1][1], stop)
    return "".join(f"M{start} {row * ROW + ROW // 2}H{stop}" for start, stop in merged)


def _labels(
    axis: Axis, operations: Sequence[Operation], row: int, shows_keys: bool, highlighted: Container[int]
) -> Iterator[str]:
    """Yield the labels that fit in a row: on the bar, or else next to a bar that touches no other."""
    starts = [*(axis.x(op.invoked) for op in operations), WIDTH]
    free_from = LEFT // 2  # The x at which the previous bar or label ends.
    for op, start, following in zip(operations, starts, starts[1:], strict=False):
        stop = min(max(axis.x(op.completed), start + 2), following)
        prefix = f"{truncate_text(str(op.key), 12)}: " if shows_keys and op.key is not None else ""
        text = truncate_text(prefix + label(op), 40)
        width = round(LETTER_WIDTH * len(text)) + 6
        is_isolated = free_from + 1 < start and stop + 1 < following
        if width <= stop - start:
            x = start
            css_class = f"on {'proof' if op.index in highlighted else op.outcome}"
        elif is_isolated and width + 2 <= following - stop:
            x = stop + 2
            css_class = "beside"
        elif is_isolated and width <= start - free_from:
            x = start - width
            css_class = "beside"
        else:
            free_from = stop
            continue
        free_from = max(stop, x + width)
        yield f'<text class="{css_class}" x="{x + 3}" y="{row * ROW + 16}">{escape(text)}</text>'


def _counterexample_bar(axis: Axis, operation: Operation, row: int, *, has_result: bool) -> str:
    title = escape(
        truncate_text(f"{keyed_request(operation)}: {format_response(operation, has_result=has_result)}", 200)
    )
    bar = (axis.x(operation.invoked), axis.x(operation.completed) + 2)
    return f'<path class="proof" d="{_path(row, [bar])}"><title>{title}</title></path>'


def _cycle(axis: Axis, evidence: Evidence, highlighted: Sequence[tuple[Operation, int]]) -> Iterator[str]:
    """Yield an arrow for each dependency, and a label for each transaction."""
    centres = {
        op.index: ((axis.x(op.invoked) + axis.x(op.completed)) // 2, row * ROW + ROW // 2) for op, row in highlighted
    }
    yield (
        '<marker id="head" markerUnits="userSpaceOnUse" markerWidth="9" markerHeight="8" refX="22" refY="4" '
        'orient="auto"><path d="M0 0L9 4L0 8z"/></marker>'
    )
    for edge in evidence.cycle:
        if edge.before in centres and edge.after in centres:
            (ax, ay), (bx, by) = centres[edge.before], centres[edge.after]
            # The curve's control point. Its offset depends on the direction, so that opposite arrows do not overlap.
            x = (ax + bx) // 2 + (30 if by > ay else -30)
            y = (ay + by) // 2 + (-22 if bx > ax else 22)
            yield f'<text class="kind" x="{x}" y="{max(y + 4, 9)}">{escape(edge.kind)}</text>'
            yield f'<path class="edge" marker-end="url(#head)" d="M{ax} {ay}Q{x} {y} {bx} {by}"/>'
    for number, op in enumerate(evidence.operations, 1):
        if op.index in centres:
            x, y = centres[op.index]
            yield f'<circle cx="{x}" cy="{y}" r="11"/><text class="name" x="{x}" y="{y + 4}">T{number}</text>'


def _leading_role(servers: ServerRecord | None, server: str, time: int) -> str:
    """Return the primary role, such as `leader`, that a server had when a fault began at `time`, or "".

    In real time, the server is stopped slightly before the fault is recorded.
    """
    roles = servers.roles if servers else ()
    earlier_roles = [span for span in roles if span.server == server and span.start < time]
    last = max(earlier_roles, key=lambda span: span.start, default=None)
    return last.role if last and last.role in PRIMARY_ROLES and last.end > time - ROLE_LAG_NS else ""
