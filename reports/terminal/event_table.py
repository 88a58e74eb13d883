"""Lays out the key events of a stored run as a table of text. Every width has the same rows and effects.

The columns are time, node, event, effect and code. In a row's `Cells`, `place` is the node or the link. The event
consists of a `label`, a raw `payload`, message `fields` and a `note`. Fields after the first `required_fields` are
shown only if they fit.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import zip_longest
from textwrap import wrap
from typing import Final

from msgspec import structs

from splitbrain.support.units import MILLISECOND

from ..events.rows import Cells
from ..formatting.text import printable, truncate_text
from ..model.trace_summary import TableRow, TraceSummary
from .line import Line

WIDTH: Final = 120
"""The width of a table that is not printed to a terminal."""

WIDTH_FOR_CODE: Final = 110  # A narrower table has the source location inside the row, not in a column.
MIN_COLUMN_WIDTH: Final = 20
MAX_PAYLOAD_CHARS: Final = 160
_GAP: Final = "  "


@dataclass(frozen=True)
class Columns:
    """The time that is shown as 0, and the width of each column. A column with the width 0 is absent."""

    origin: int
    time: int
    node: int
    event: int
    effect: int = 0
    code: int = 0

    @classmethod
    def fitting(cls, rows: Sequence[TableRow], origin: int, width: int) -> Columns:
        """Return the layout that needs the fewest lines and omits the fewest fields."""
        time_width = max(map(len, ["ms", *(milliseconds(row.time - origin) for row in rows)]))
        node_width = max(map(len, ["node", *(printable(row.cells.place) for row in rows)]))
        code_width = max((len(printable(row.cells.code)) for row in rows), default=0) if width >= WIDTH_FOR_CODE else 0
        code_width = min(code_width, width // 3)
        code_with_gap = code_width + len(_GAP) if code_width else 0
        # Two gaps follow the time and the node. The failure marker `> ` is as wide as a third.
        room = max(MIN_COLUMN_WIDTH, width - time_width - node_width - 3 * len(_GAP) - code_with_gap)
        columns = cls(origin, time_width, node_width, room, code=code_width)

        # Divide the remaining room between the event and effect columns: try every split, and keep the cheapest.
        with_effects = [row.cells for row in rows if row.cells.effects]
        shared_width = room - len(_GAP)
        if code_width and not with_effects:  # Keep the code next to its event.
            longest = max(len(row.cells.as_row.text) for row in rows)
            return replace(columns, event=min(room, max(longest, MIN_COLUMN_WIDTH)))
        if not with_effects or shared_width < 2 * MIN_COLUMN_WIDTH:
            return columns
        event_widths = range(MIN_COLUMN_WIDTH, shared_width - MIN_COLUMN_WIDTH + 1)
        layouts = (replace(columns, event=event, effect=shared_width - event) for event in event_widths)
        return min(layouts, key=lambda layout: sum(map(layout._cost, with_effects)))

    @property
    def header(self) -> Line:
        body = self._side_by_side("event", "effect") if self.effect else "event"
        return Line(self._line(" ", "ms", "node", body, "code"), "dim")

    def lines(self, row: TableRow) -> list[Line]:
        if self.code and not (row.cells.code or row.cells.effects):  # The event may use both empty columns.
            return replace(self, event=self._body_width + len(_GAP) + self.code, effect=0, code=0).lines(row)
        code = _wrapped(row.cells.code, self.code) if self.code else []
        first, *rest = zip_longest(self._body(row.cells), code, fillvalue="")
        marker = ">" if row.is_failure else " "
        texts = [self._line(marker, milliseconds(row.time - self.origin), printable(row.cells.place), *first)]
        texts += (self._line(" ", "", "", *continuation) for continuation in rest)
        return [Line(text, "bad" if row.is_failure else "plain") for text in texts]

    @property
    def _body_width(self) -> int:
        return self.event + len(_GAP) + self.effect if self.effect else self.event

    def _body(self, cells: Cells) -> list[str]:
        """Return the event and effect columns. An event without effects spans both."""
        if cells.code and not self.code:
            return min(map(self._body, _with_location(cells)), key=len)
        if not cells.effects:
            return _event_lines(cells, self._body_width, 1)
        if not self.effect:  # Without a column for them, the effects follow below the event.
            effects = packed(cells.effects, self.event - len("⇒ "), "; ")
            return [*_event_lines(cells, self.event, 1), *(f"⇒ {effect}" for effect in effects)]
        effects = packed(cells.effects, self.effect, "; ")
        event = _event_lines(cells, self.event, len(effects))
        return [self._side_by_side(*pair) for pair in zip_longest(event, effects, fillvalue="")]

    def _cost(self, cells: Cells) -> int:
        """Score a row in this layout; lower is better. The weights trade the table's height against its detail.

        A line costs 2. A field that is omitted or split costs 1, and any other part that is not whole on one line 2.
        A word that is split, such as a long variable name, costs 20.
        """
        lines = self._body(cells)

        def count_missing(parts: Sequence[str]) -> int:
            return sum(all(part not in line for line in lines) for part in parts)

        return (
            2 * len(lines)
            + count_missing(cells.fields)
            + 2 * count_missing((cells.label, cells.payload, *cells.effects))
            + 20 * count_missing(" ".join((cells.label, *cells.effects)).split())
        )

    def _side_by_side(self, event: str, effect: str) -> str:
        return f"{event:{self.event}}{_GAP}{effect}"

    def _line(self, marker: str, time: str, node: str, body: str, code: str) -> str:
        cells = [time.rjust(self.time), node.ljust(self.node), body.ljust(self._body_width)]
        return f"{marker} {_GAP.join([*cells, code] if self.code else cells)}".rstrip()


def milliseconds(nanoseconds: int) -> str:
    return f"{nanoseconds / MILLISECOND:.1f}"


def table_lines(rows: Sequence[TableRow], origin: int, width: int = WIDTH) -> Iterator[Line]:
    """Yield a header and the rows, or nothing if there are no rows."""
    if rows:
        columns = Columns.fitting(rows, origin, width)
        yield columns.header
        for row in rows:
            yield from columns.lines(row)


def stuck_lines(summary: TraceSummary) -> list[Line]:
    """Return the lines above the table of a liveness failure."""
    return [Line(truncate_text(f"{label}: {value}", 1_000), "strong") for label, value in summary.stuck_operation]


def state_lines(summary: TraceSummary, width: int = WIDTH) -> Iterator[Line]:
    """Yield the state of the involved nodes at a liveness failure."""
    if not summary.stalled_nodes:
        return
    yield Line("State at the end:", "dim")
    name_width = max(len(node.name) for node in summary.stalled_nodes)
    room = max(MIN_COLUMN_WIDTH, width - name_width - 2 * len(_GAP))
    for node in summary.stalled_nodes:
        for name, text in zip_longest([node.name], packed(node.facts, room, "; "), fillvalue=""):
            yield Line(f"{_GAP}{name:{name_width}}{_GAP}{text}")


def conclusion_lines(summary: TraceSummary) -> list[Line]:
    """Return the labelled conclusions, or else the note."""
    texts = [f"{label}: {value}" for label, value in summary.conclusions] or [summary.note]
    return [Line(truncate_text(text, 1_000)) for text in texts if text]


def summary_text(summary: TraceSummary, origin: int, width: int = WIDTH) -> list[str]:
    """Return the table, any final state and the conclusions as plain text."""
    table = table_lines(summary.main_rows, origin, width)
    lines = (*stuck_lines(summary), *table, *state_lines(summary, width), *conclusion_lines(summary))
    return [line.text for line in lines]


def packed(parts: Sequence[str], width: int, separator: str) -> list[str]:
    """Fill lines with whole parts. Only a part that is wider than a line is wrapped.

    >>> packed(["x = 1", "syncs", "sends Reply"], 15, "; ")
    ['x = 1; syncs', 'sends Reply']
    """
    lines: list[str] = []
    for part in map(printable, filter(None, parts)):
        is_after_wrapped_effect = separator != " " and bool(lines) and lines[-1].startswith(_GAP)
        if lines and not is_after_wrapped_effect and len(lines[-1] + separator + part) <= width:
            lines[-1] += separator + part
        else:
            lines += _wrapped(part, width)
    return lines


def _with_location(cells: Cells) -> Iterator[Cells]:
    """Yield the ways to show the code as `at server.py:92`: after the effects, or after the event."""
    location = "at " + re.sub(r"(:\d+) .*", r"\1", cells.code)
    if cells.effects:
        yield structs.replace(cells, code="", effects=(*cells.effects, location))
    yield structs.replace(cells, code="", note=f"{cells.note} {location}".strip())


def _event_lines(cells: Cells, width: int, height: int) -> list[str]:
    """Return an event with the fields that fit into `height` lines."""
    start = " ".join(filter(None, (cells.label, truncate_text(cells.payload, MAX_PAYLOAD_CHARS))))
    parts = [start, *cells.fields[: cells.required_fields]]
    height = max(height, len(packed([*parts, cells.note], width, " ")))
    optional, note = cells.fields[cells.required_fields :], cells.note
    if cells.marks_omissions:
        complete = packed([start, *cells.fields, note], width, " ")
        if len(complete) <= height:
            return complete
        note = f"… {note}".strip()
        optional = tuple(field for field in optional if not field.endswith("=…"))  # One ellipsis is enough.
    for field in optional:
        if len(field) <= width and len(packed([*parts, field, note], width, " ")) <= height:
            parts.append(field)
    return packed([*parts, note], width, " ") or [""]


def _wrapped(text: str, width: int) -> list[str]:
    text = printable(text)
    return [text] if len(text) <= width else wrap(text, width, subsequent_indent=_GAP, break_on_hyphens=False)
