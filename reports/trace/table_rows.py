"""Turns a trace's key events into rows. The terminal's table, `explain` and the viewer all open with the main rows.

1. Simultaneous events that look alike share a row. For example, a broadcast may become one row for `n1 → n2,n3`.
2. The faults and the best-ranked other rows are the *main* rows, which are always shown.
   The next ones are *minor*, and need `-v`.
3. The rows are put back into trace order.

Ranks run from ESSENTIAL (0) through IMPORTANT and RELEVANT to CONTEXT (3). A *stall* is a liveness failure.
`context.has_state` says whether state changes were recorded, which they are not for external programs.
"""

from collections.abc import Hashable, Sequence
from typing import Final

from msgspec.structs import replace

from ..events.effects import shows_disk
from ..events.row_context import RowContext
from ..events.rows import Cells, cells_of
from ..events.schema import CONTEXT, ESSENTIAL, IMPORTANT, RELEVANT, Event, Trace
from ..model.trace_summary import MAX_MAIN_ROWS, TableRow
from .index import Index
from .liveness_events import repetitions
from .shown_faults import SHOWN_FAULT

MIN_ROWS: Final = 8
"""A shorter table is filled up with less important events."""
MAX_STALL_ROWS: Final = 18
MAX_MINOR_ROWS: Final = 12
RESERVED_ROWS: Final = 7
"""The room for IMPORTANT events of external programs, however many rows a client's attempts take."""
COUNTED_FAULT_ROWS: Final = 2
"""Only this many rows of faults count towards the limits, so that many faults do not displace the other events."""

Group = list[Event]
"""Events that share a row, such as the kills of three servers at the same time."""


def table_rows(trace: Trace, context: RowContext) -> tuple[TableRow, ...]:
    cells = _cells(trace, context)
    best_first = _ranked_groups(trace, cells)
    main = _main_groups(best_first, trace, context)
    minor = [group for group in best_first if group not in main][:MAX_MINOR_ROWS]
    return tuple(
        TableRow(
            time=group[0].time,
            cells=_merged(group, [cells[event.id] for event in group]),
            kind=group[0].kind,
            is_failure=group[0].id == trace.marked,
            is_minor=group in minor,
        )
        for group in sorted(main + minor, key=lambda group: group[0].id)
    )


def main_events(trace: Trace, context: RowContext) -> list[Event]:
    """Return the events of the main rows, in trace order."""
    groups = _main_groups(_ranked_groups(trace, _cells(trace, context)), trace, context)
    return sorted((event for group in groups for event in group), key=lambda event: event.id)


def _cells(trace: Trace, context: RowContext) -> dict[int, Cells]:
    """Return the cells of each key event. During a stall, they also say how often the event was repeated."""
    cells = {event.id: cells_of(event, context) for event in trace.key_events}
    for event in trace.key_events:
        # Unless the failure requires the fault, what it erased is usually incidental. `explain` and the viewer show it.
        if event.key and event.key.reason == SHOWN_FAULT:
            cells[event.id] = replace(cells[event.id], effects=())
    for id, count in repetitions(Index(trace), context).items():
        cells[id] = replace(cells[id], note=f"{cells[id].note} {count}".strip())
    return cells


def _ranked_groups(trace: Trace, cells: dict[int, Cells]) -> list[Group]:
    """Group the key events by row. The best rank comes first, and within a rank the latest row."""
    groups: dict[Hashable, Group] = {}
    for event in trace.key_events:
        is_mergeable = event.kind in ("drop", "hold", "deliver", "kill", "start", "pause", "resume")
        # Rows may be merged even if their nodes (`place`) and message fields differ.
        merge_key = event.time, event.sender, replace(cells[event.id], place="", fields=())
        groups.setdefault(merge_key if is_mergeable and event.id != trace.failure else event.id, []).append(event)
    return sorted(groups.values(), key=lambda group: (_rank(group, trace), -group[0].id))


def _main_groups(best_first: Sequence[Group], trace: Trace, context: RowContext) -> list[Group]:
    """Choose the rows of the default output. Essential events and faults appear even beyond the limit."""
    faults = [group for group in best_first if _is_fault(group[0]) and _rank(group, trace) < CONTEXT]
    others = [group for group in best_first if group not in faults]
    chosen: list[Group] = []
    fillers: list[Group] = []  # Shown only to reach `MIN_ROWS`.
    essential_rows = sum(_rank(group, trace) == ESSENTIAL for group in others)
    counted_fault_rows = min(len(faults), COUNTED_FAULT_ROWS)
    for group in others:
        rank = _rank(group, trace)
        limit = MAX_STALL_ROWS if context.is_stall and rank <= IMPORTANT else MAX_MAIN_ROWS
        if rank == IMPORTANT and not context.has_state:
            limit = max(limit, essential_rows + RESERVED_ROWS)
        if rank > ESSENTIAL and (rank > RELEVANT or len(chosen) + counted_fault_rows >= limit):
            break
        is_main = rank <= IMPORTANT or context.is_stall or _is_notable(group[0], context)
        (chosen if is_main else fillers).append(group)
    if not context.has_state:
        fillers += (group for group in others if _rank(group, trace) >= CONTEXT)
    return faults + chosen + fillers[: max(0, MIN_ROWS - len(faults) - len(chosen))]


def _is_fault(event: Event) -> bool:
    return event.kind in ("fault", "heal") or event.fault is not None


def _is_notable(event: Event, context: RowContext) -> bool:
    """Return whether a RELEVANT event deserves a main row. Without recorded state, any event may matter."""
    if not context.has_state or event.kind in ("drop", "hold", "violation", "crash"):
        return True
    return bool(event.errors or event.previous_role) or shows_disk(event, context)


def _rank(group: Group, trace: Trace) -> int:
    if group[0].id in (trace.failure, trace.marked):
        return ESSENTIAL
    return min(event.key.rank for event in group if event.key)


def _merged(group: Group, rows: Sequence[Cells]) -> Cells:
    """Return one row for all nodes of the group, with the fields that their messages have in common."""
    common = tuple(field for field in rows[0].fields if all(field in row.fields for row in rows))
    cells = replace(rows[0], fields=common)
    nodes = list(dict.fromkeys(event.node for event in group))
    if len(nodes) == 1:
        return cells
    sender = group[0].sender
    max_names = 2 if sender else 3
    names = ",".join(nodes) if len(nodes) <= max_names else f"{len(nodes)} nodes"
    return replace(cells, place=f"{sender} → {names}" if sender else names)
