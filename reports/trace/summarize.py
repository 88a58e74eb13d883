"""Summarizes a trace as the `story` of `results.json`: the rows of its best key events, and its conclusions.

The summary has three views of the events: `table` for the terminal, `sentences` with one row (*step*) per key event,
and `events` with state changes and executed lines.
"""

from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import Final

from msgspec import UNSET

from ..events.effects import ordered_changes
from ..events.row_context import RowContext
from ..events.rows import cells_of, row_of
from ..events.schema import CONTEXT, Change, Event, FileCall, Json, Message, Trace
from ..events.state import field_changes, state_after
from ..events.values import path_text, text
from ..formatting.text import truncate_text
from ..model import trace_summary as stored
from .stalled_nodes import stalled_nodes
from .stuck_operation import stuck_operation
from .table_rows import table_rows

MAX_STEPS: Final = 24
MAX_CHANGES: Final = 21  # Per event.

NODE_EVENTS: Final = {kind: kind for kind in ("invoke", "deliver", "drop", "timer", "kill", "start")}


def summarize_trace(trace: Trace, types: Mapping[str, str] = NODE_EVENTS, max_events: int = 28) -> stored.TraceSummary:
    """`types` maps the kinds of events that `TraceSummary.events` lists to their documented `type`."""
    conclusions, key_events = trace.conclusions, trace.key_events
    repeated = {event: operation for operation, event in conclusions.executed_twice}
    listed = [event for event in trace.events if event.kind in types and (event.key or event.nearby)]
    detailed = _best(listed, max_events, conclusions.look_at)
    by_id = {event.id: event for event in detailed}
    look_at = tuple(id for id in conclusions.look_at if id in by_id)  # The events whose code to read first.
    steps = _best(key_events, MAX_STEPS, (trace.failure, trace.marked, conclusions.point_of_no_return, *repeated))
    context = RowContext.of(trace)
    return stored.TraceSummary(
        sentences=tuple(_step(trace, context, event, repeated.get(event.id)) for event in steps),
        conclusions=tuple((field.label, field.value) for field in conclusions.fields),
        note=" ".join(f"{field.label}: {field.value}." for field in conclusions.fields),
        lost=next((event.time for event in steps if event.id == conclusions.point_of_no_return), None),
        events=tuple(_details(trace, event, types[event.kind]) for event in detailed),
        look_at=look_at,
        needs=conclusions.required_faults,
        needs_no_fault=conclusions.needs_no_fault,
        states=_final_states(trace),
        table=table_rows(trace, context),
        stalled_nodes=tuple(stalled_nodes(trace, context)),
        stuck_operation=tuple(stuck_operation(trace)),
    )


def rank_of(event: Event) -> int:
    """Lower is more important. An event that is not a key event comes after the last rank, `CONTEXT`."""
    return CONTEXT + 1 if event.key is None else event.key.rank


def _best(events: Sequence[Event], limit: int, preferred: Sequence[int | None]) -> list[Event]:
    """Return the highest-ranked events, in trace order. Within a rank, later events are preferred."""
    best = sorted(events, key=lambda event: (event.id not in preferred, rank_of(event), -event.id))[:limit]
    return sorted(best, key=lambda event: event.id)


def _step(trace: Trace, context: RowContext, event: Event, repeats: int | None) -> stored.KeyEventRow:
    row = cells_of(event, context, all_effects=True).as_row
    return stored.KeyEventRow(
        time=event.time,
        node=event.node,
        text=row.line,
        faults=() if event.fault is None else (event.fault,),
        operation=event.operation,
        position=event.id,
        repeats=repeats,
        row=row,
        rank=rank_of(event),
        is_failure=event.id == trace.marked,
    )


def _details(trace: Trace, event: Event, type_: str) -> stored.Event:
    message = event.message or Message()
    payload = {name: value for name in ("connection", "data") if (value := getattr(message, name))}
    # Disk changes would only repeat the event's file calls.
    changes = [change for change in ordered_changes(event, trace.keys) if not (event.files and change.is_on_disk)]
    return stored.Event(
        time=event.time,
        node=event.node,
        kind=type_,
        text=row_of(event, trace.keys).line,
        position=event.id,
        role=event.role,
        sender=event.sender,
        message=message.type,
        fields={name: _scalar(value) for name, value in (message.fields | payload).items()},
        changed=(*map(_state_change, changes[:MAX_CHANGES]), *map(_file_change, event.files[:MAX_CHANGES])),
        sent=tuple((send.message.type, send.to) for send in event.sends),
        handler=_handler(trace, event),
        code=_code(trace, event),
    )


def _state_change(change: Change) -> stored.StateChange:
    variable = "".join(change.path[1:]).removeprefix(".")
    before, after = _scalar(change.before), _scalar(change.after)
    return stored.StateChange(variable, before, after, added=change.action == "append", on_disk=change.is_on_disk)


def _file_change(file: FileCall) -> stored.StateChange:
    content = _scalar(file.data or file.call)
    before, after = (content, None) if file.lost else (None, content)  # `lost`: a kill undid the call.
    return stored.StateChange(file.new_path or file.path, before, after, on_disk=True)


def _scalar(value: Json) -> stored.Scalar:
    if isinstance(value, list | dict):
        return text(value)
    if isinstance(value, str):
        return truncate_text(value, 200)
    return None if value is UNSET else value


def _handler(trace: Trace, event: Event) -> str:
    """Format the event's first function, as in `store.py:92 on_Put`."""
    if not event.code:
        return ""
    function = trace.functions[event.code[0].function]
    return f"{function.file}:{event.code[0].entry or function.first_line} {function.name.rpartition('.')[2]}"


def _code(trace: Trace, event: Event) -> str:
    """Format all executed lines, as in `store.py: on_Put 93-95 99, save 12`."""
    files: dict[str, list[str]] = {}
    for call in event.code:
        function = trace.functions[call.function]
        files.setdefault(function.file, []).append(f"{function.name.rpartition('.')[2]} {_ranges(call.lines)}")
    return "; ".join(f"{file}: {', '.join(functions)}" for file, functions in files.items())


def _ranges(lines: Sequence[int]) -> str:
    """Format sorted numbers as ranges.

    >>> _ranges((3, 4, 5, 9))
    '3-5 9'
    """
    # Within a run of consecutive numbers, each number exceeds its index by the same amount.
    runs = ([line for _, line in run] for _, run in groupby(enumerate(lines), lambda pair: pair[1] - pair[0]))
    return " ".join(f"{run[0]}-{run[-1]}" if run[1:] else str(run[0]) for run in runs)


def _final_states(trace: Trace) -> tuple[str, ...]:
    """Return a line with the variables of each running server at a liveness failure."""
    if not trace.final_states or trace.failure is None:
        return ()
    state = state_after(trace, trace.failure)
    lines = []
    running = [final.node for final in trace.final_states if final.is_up and final.node in state]
    for node in running:
        fields = field_changes(Change(("memory",), "set", after=state[node]["memory"]))
        shallow_first = sorted(fields, key=lambda field: len(field.path))
        variables = ", ".join(f"{path_text(field.path)} {text(field.after, 60)}" for field in shallow_first)
        lines.append(f"{node}: {truncate_text(variables, 1_000)}")
    return tuple(lines)
