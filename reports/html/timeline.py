"""Draws a stretch of a run as a static SVG: a row for each client, server and family of faults.

Each operation has its own bar. Only in a long run, those that share a pixel are merged, so that the page stays small.
"""

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from html import escape
from itertools import count
from typing import Final

from markupsafe import Markup

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.labels import NO_LABELS, Labels
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.injection.cluster_state import PRIMARY_ROLES
from splitbrain.support.units import MILLISECOND

from ..formatting.fault_spans import Span, active
from ..formatting.text import format_response, keyed_request, label, truncate_text
from ..formatting.times import TimeFormat
from ..model.server_record import ServerRecord

WIDTH, LEFT, RIGHT, ROW = 1200, 150, 50, 24
"""Pixels: of the picture, of its margins, and of a row."""

ROLE_LAG: Final = 500 * MILLISECOND
"""Real servers are asked for their roles a few times a second, so a change of role may be noticed this much later."""

MOST_ROWS: Final = 24
"""If a history has more processes than this, they share rows."""
MOST_LABELLED: Final = 2000
"""In a timeline of more operations than this, no bar has room for a label."""
NARROWER: Final = {"info": 11, "fail": 6}
"""Pixels: in such a timeline failures lie on the bars of successes, and are narrower so that all can be seen."""
STAIRS: Final = (-8, -4, 0, 4, 8)
"""Pixels: how far below the middle of their row short bars lie that would touch each other."""
MARK: Final = 4
"""Pixels: events that are this close share a mark."""
MOST_TITLED: Final = 3
"""The title of a mark has so many of its events."""
LETTER: Final = 6.7
"""Pixels: the width of a letter in a label, as in page.css."""


@dataclass(frozen=True)
class Axis:
    """The time from `first` to `last` (nanoseconds), shown in seconds since `origin` or as the `labels` say."""

    first: int
    last: int
    origin: int
    labels: Labels = NO_LABELS

    @property
    def clock(self) -> TimeFormat:
        """A clock with enough digits for this length of time."""
        length = self.last - self.first
        return TimeFormat(self.origin, 3 if length >= 10_000_000 else 6 if length >= 10_000 else 9, self.labels)

    def x(self, time: int | None) -> int:
        """The place of a time; None stands for the end."""
        if time is None or time > self.last:
            time = self.last
        if time <= self.first:
            return LEFT
        return LEFT + (time - self.first) * (WIDTH - LEFT - RIGHT) // (self.last - self.first)

    def ticks(self) -> range:
        """Up to eight round times."""
        steps = (digit * 10**power for power in count() for digit in (1, 2, 5))
        step = next(step for step in steps if self.last - self.first < 8 * step)
        return range(self.first + (self.origin - self.first) % step, self.last + 1, step)

    def svg(self, parts: Iterable[str], height: int, label: str) -> Markup:
        """A picture of these parts, with the ticks of the axis below them."""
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
) -> Markup:
    """The operations, with the evidence in red. With `cycle`, its transactions are named and joined by arrows."""
    clients = sorted({names[each.process] for each in operations}, key=lambda name: (len(name), name))
    rows = {client: place % MOST_ROWS for place, client in enumerate(clients)}
    titles = [f"{name}, …" if n + MOST_ROWS < len(clients) else name for n, name in enumerate(clients[:MOST_ROWS])]
    bars: defaultdict[tuple[int, str], set[tuple[int, int]]] = defaultdict(set)
    by_row: defaultdict[int, list[Operation]] = defaultdict(list)
    for each in operations:
        row = rows[names[each.process]]
        if len(operations) > MOST_LABELLED:
            bars[row, each.outcome].add((axis.x(each.invoked), axis.x(each.completed)))
        else:
            by_row[row].append(each)
    backdrop = sorted(_backdrop(axis, faults, servers), key=lambda bar: (bar[1] == "fault", bar[0]))
    for title, css_class, start, stop in backdrop:
        if title not in titles:
            titles.append(title)
        bars[titles.index(title), css_class].add((axis.x(start), axis.x(stop)))
    events = _events(axis, servers, titles)
    parts = [
        f'<text y="{row * ROW + 16}">{escape(truncate_text(title, 20))}</text>' for row, title in enumerate(titles)
    ]
    parts += _bars(bars)
    parts += (path for row, own in by_row.items() for path in _own_bars(axis, own, row))
    parts += events
    indexes = set() if evidence is None else {evidence.culprit, *(each.index for each in evidence.operations[-100:])}
    if evidence is not None:
        proof = [(each, rows[names[each.process]]) for each in operations if each.index in indexes]
        parts += (_proof(axis, each, row, has_result=has_result(each)) for each, row in proof)
        parts += _cycle(axis, evidence, proof) if cycle else ()
    if not cycle:
        keyed = len({each.key for each in operations}) > 1
        for row, own in sorted(by_row.items()):
            parts += _labels(axis, own, row, keyed, indexes)
    return axis.svg(parts, len(titles) * ROW, "Timeline of operations, leaders and faults")


def _events(axis: Axis, servers: ServerRecord | None, titles: list[str]) -> list[str]:
    """A mark for each place at which a server has events, with their text as its title. Adds their rows to `titles`."""
    places: defaultdict[tuple[str, int], list[str]] = defaultdict(list)
    events = servers.events if servers else ()
    for event in events:
        if axis.first <= event.time <= axis.last:
            x = axis.x(event.time)
            places[f"{event.server} events", x - x % MARK].append(f"{axis.clock.at(event.time)} {event.text}")
    titles += sorted({title for title, _ in places})
    marks = []
    for (title, x), texts in places.items():
        shown = [truncate_text(text, 120) for text in texts[:MOST_TITLED]]
        shown += [f"and {len(texts) - len(shown):,} more"] if len(texts) > len(shown) else []
        hint = escape("\n".join(shown))
        marks.append(f'<path class="event" d="{_path(titles.index(title), [(x, x)])}"><title>{hint}</title></path>')
    return marks


def _backdrop(
    axis: Axis, faults: Sequence[Span], servers: ServerRecord | None
) -> Iterator[tuple[str, str, int, int | None]]:
    """The bars below the clients: the title of the row, the CSS class, the start and the end."""
    roles = () if servers is None else servers.roles
    for span in roles:
        if span.start <= axis.last and span.end >= axis.first:
            yield span.server, "leads" if span.role in PRIMARY_ROLES else "follows", span.start, span.end
    during = active(faults, axis.first, axis.last)
    for pause in (each for each in during if each.family == "pause"):
        for name in (name for name in pause.targets if servers and name in servers.names):
            css_class = "paused leads" if _leading_role(servers, name, pause.start) else "paused"
            yield name, css_class, pause.start, pause.stop
    for fault in during:
        yield fault.family, "fault", fault.start, fault.stop


def _bars(bars: Mapping[tuple[int, str], Iterable[tuple[int, int]]]) -> Iterator[str]:
    """A path for each row and CSS class. The classes in NARROWER come last, and the narrowest lies on top."""
    for row, css_class in sorted(bars, key=lambda bar: (-NARROWER.get(bar[1], ROW), bar)):
        style = f' style="stroke-width:{NARROWER[css_class]}"' if css_class in NARROWER else ""
        yield f'<path class="{css_class}"{style} d="{_path(row, bars[row, css_class])}"/>'


def _own_bars(axis: Axis, operations: Sequence[Operation], row: int) -> Iterator[str]:
    """The bars of a row. One that touches the next ends a little early, or if it is too short, they form stairs."""
    paths: defaultdict[str, str] = defaultdict(str)
    starts = [*(axis.x(each.invoked) for each in operations), WIDTH]
    stair = 0
    for each, start, following in zip(operations, starts, starts[1:], strict=False):
        stop, y = max(axis.x(each.completed), start + 2), row * ROW + ROW // 2
        if stop <= following or each.completed is None:
            stop = max(min(stop, following - 2), start + 2)
        touches = stop >= following
        if (touches or stair) and stop - start < ROW:
            paths[f"{each.outcome} stair"] += f"M{start} {y + STAIRS[stair % len(STAIRS)]}H{stop}"
        else:
            paths[each.outcome] += f"M{start} {y}H{stop}"
        stair = stair + 1 if touches else 0
    return (f'<path class="{css_class}" d="{path}"/>' for css_class, path in sorted(paths.items()))


def _path(row: int, bars: Iterable[tuple[int, int]]) -> str:
    merged: list[list[int]] = []
    for start, stop in sorted(bars):
        if not merged or start > merged[-1][1] + 1:
            merged.append([start, start + 2])
        merged[-1][1] = max(merged[-1][1], stop)
    return "".join(f"M{start} {row * ROW + ROW // 2}H{stop}" for start, stop in merged)


def _labels(axis: Axis, operations: Sequence[Operation], row: int, keyed: bool, proof: Container[int]) -> Iterator[str]:
    """The labels of a row, as far as there is room: on the bar, or else beside a bar that stands alone."""
    starts = [*(axis.x(each.invoked) for each in operations), WIDTH]
    free = LEFT // 2
    for each, start, following in zip(operations, starts, starts[1:], strict=False):
        stop = min(max(axis.x(each.completed), start + 2), following)
        text = truncate_text(
            f"{truncate_text(str(each.key), 12)}: {label(each)}" if keyed and each.key is not None else label(each), 40
        )
        width = round(LETTER * len(text)) + 6
        alone = free + 1 < start and stop + 1 < following
        if width <= stop - start:
            x, css_class = start, f"on {'proof' if each.index in proof else each.outcome}"
        elif alone and width + 2 <= following - stop:
            x, css_class = stop + 2, "beside"
        elif alone and width <= start - free:
            x, css_class = start - width, "beside"
        else:
            free = stop
            continue
        free = max(stop, x + width)
        yield f'<text class="{css_class}" x="{x + 3}" y="{row * ROW + 16}">{escape(text)}</text>'


def _proof(axis: Axis, operation: Operation, row: int, *, has_result: bool) -> str:
    title = escape(
        truncate_text(f"{keyed_request(operation)}: {format_response(operation, has_result=has_result)}", 200)
    )
    bar = (axis.x(operation.invoked), axis.x(operation.completed) + 2)
    return f'<path class="proof" d="{_path(row, [bar])}"><title>{title}</title></path>'


def _cycle(axis: Axis, evidence: Evidence, proof: Sequence[tuple[Operation, int]]) -> Iterator[str]:
    """An arrow for each dependency, and the name of each transaction."""
    places = {
        each.index: ((axis.x(each.invoked) + axis.x(each.completed)) // 2, row * ROW + ROW // 2) for each, row in proof
    }
    yield (
        '<marker id="head" markerUnits="userSpaceOnUse" markerWidth="9" markerHeight="8" refX="22" refY="4" '
        'orient="auto"><path d="M0 0L9 4L0 8z"/></marker>'
    )
    for edge in evidence.cycle:
        if edge.before in places and edge.after in places:
            (ax, ay), (bx, by) = places[edge.before], places[edge.after]
            x, y = (ax + bx) // 2 + (30 if by > ay else -30), (ay + by) // 2 + (-22 if bx > ax else 22)
            yield f'<text class="kind" x="{x}" y="{max(y + 4, 9)}">{escape(edge.kind)}</text>'
            yield f'<path class="edge" marker-end="url(#head)" d="M{ax} {ay}Q{x} {y} {bx} {by}"/>'
    for number, each in enumerate(evidence.operations, 1):
        if each.index in places:
            x, y = places[each.index]
            yield f'<circle cx="{x}" cy="{y}" r="11"/><text class="name" x="{x}" y="{y + 4}">T{number}</text>'


def _leading_role(servers: ServerRecord | None, server: str, time: int) -> str:
    """The role, such as `leader`, with which a server led when a fault began at this time; "" if it did not lead.

    In real time, the server is stopped a little before the fault is recorded.
    """
    own = [each for each in (servers.roles if servers else ()) if each.server == server and each.start < time]
    last = max(own, key=lambda each: each.start, default=None)
    return last.role if last and last.role in PRIMARY_ROLES and last.end > time - ROLE_LAG else ""
