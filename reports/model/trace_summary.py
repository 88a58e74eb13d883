"""The `story` in `results.json`: a summary of the trace, from which the terminal, JUnit and JSON are printed.

`table` has the rows that the terminal prints. `sentences` has the key events in their older, unmerged form. The *point
of no return* is the event after which nearly every rerun fails.
"""

from typing import Final

import msgspec

from ..events.rows import Cells, Row

Scalar = bool | int | float | str | None

MAX_MAIN_ROWS: Final = 14
"""The number of key events that the terminal shows without `-v`."""


class KeyEventRow(msgspec.Struct, frozen=True, kw_only=True):
    """The row of one key event, at a time (nanoseconds) and a node. It may have only a `text`.

    `position` is the event's id in the trace, and `faults` has the id of its fault. `repeats` is the index of an
    operation that takes effect again here.
    """

    time: int
    node: str
    text: str
    faults: tuple[int, ...] = ()
    operation: int | None = None
    position: int | None = None
    repeats: int | None = None
    row: Row | None = None  # `text`, split into columns.
    rank: int = 0  # Lower is more important.
    is_failure: bool = False

    @property
    def as_row(self) -> Row:
        return self.row or Row(self.node, self.text, "", "")


class TableRow(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A row of the terminal's table. `kind` is that of its event. Only `-v` shows a row that `is_minor`."""

    time: int
    cells: Cells
    kind: str = ""
    is_failure: bool = False
    is_minor: bool = False


class StalledNode(msgspec.Struct, frozen=True):
    """A node at a liveness failure, with facts such as `leader`, `synced=false` and `timers: tick`."""

    name: str
    facts: tuple[str, ...]


class StateChange(msgspec.Struct, frozen=True):
    """A change of one variable of a node. If elements were `added` to a collection, `after` has only these."""

    place: str  # The variable's path, such as `store.data.x`.
    before: Scalar
    after: Scalar
    added: bool = False
    on_disk: bool = False


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """One observed event at a node; docs/reference/json.md describes the fields."""

    time: int
    node: str
    kind: str
    text: str
    position: int
    role: str = ""
    sender: str = ""
    message: str = ""
    fields: dict[str, Scalar] = {}
    changed: tuple[StateChange, ...] = ()
    sent: tuple[tuple[str, str], ...] = ()
    handler: str = ""
    code: str = ""


class ValueFlow(msgspec.Struct, frozen=True):
    """The path of a value through transfers and files, with a line for each server."""

    heading: str
    lines: tuple[str, ...]


class TraceSummary(msgspec.Struct, frozen=True, kw_only=True):
    """The key events and conclusions of a failure.

    Attributes:
        sentences: The most important key events, in order.
        note: The labelled `conclusions` as one string.
        lost: The time of the point of no return.
        events: Key events in detail.
        look_at: The positions of the events to read first. The first one produced the failure.
        raised: Only for migration.py.
        needs: The ids of the required faults.
        states: The servers' variables at the end of a liveness failure.
        stuck_operation: Labelled facts about the first operation that was not served, and its client's timers.
    """

    sentences: tuple[KeyEventRow, ...]
    note: str = ""
    conclusions: tuple[tuple[str, str], ...] = ()
    lost: int | None = None
    events: tuple[Event, ...] = ()
    look_at: tuple[int, ...] = ()
    needs: tuple[int, ...] = ()
    states: tuple[str, ...] = ()
    trails: tuple[ValueFlow, ...] = ()
    raised: tuple[int, ...] = ()
    needs_no_fault: bool = False
    table: tuple[TableRow, ...] = ()
    stalled_nodes: tuple[StalledNode, ...] = ()
    stuck_operation: tuple[tuple[str, str], ...] = ()

    @property
    def main_rows(self) -> list[TableRow]:
        return [row for row in self.table if not row.is_minor]

    @property
    def turning(self) -> int:
        """The 1-based position in `sentences` of the point of no return, or 0 if it is unknown."""
        if self.lost is None:
            return 0
        time = min((row.time for row in self.sentences if row.time >= self.lost), default=self.lost)
        number = sum(row.time <= time for row in self.sentences)
        return number if 1 < number < len(self.sentences) else 0  # The first or last event would not be informative.
