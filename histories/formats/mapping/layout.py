"""Groups a table's records into operations, and determines when each was called and returned.

A record is a whole operation or, if `mapping.invocations` lists event types, an event. Events must be paired:

    row 0: client=a type=invoke      invocation_rows = [0, 1]
    row 1: client=b type=invoke      completion_rows = [None, 2]
    row 2: client=b type=ok          order = [0, 1, ~1]

An event's *owner* is the value that pairs it: its operation id, or otherwise its client. `owners`, `f` (the operation
name) and `event_types` are indexed by row. In `event_types`, all invocation types are spelled `invoke`.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from itertools import accumulate, pairwise
from operator import sub
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError
from splitbrain.support.advice import spelled

from ...field_mapping import FieldMapping, option_token
from ..parsers.forms import are_steps
from ..parsers.lines import ignored_line_warnings
from ..parsers.times import duration_ns, is_missing_time, nanoseconds
from ..rows.table import Table, values_at
from ..vocabulary import CONNECT_ERROR, NEMESIS, OPERATIONS, READ_ONLY_OPS, UNITS, known_meaning, operation
from .fault_records import fault_rows

MAX_PENDING_OPERATIONS: Final = 1000
"""The most pending operations per process. Matching a completion scans all of them."""

JEPSEN_SLACK_DIVISOR: Final = 100
"""Jepsen's threads race to write the file, so its times may go backwards by up to 1/100 of the history's duration."""


class Layout(Struct):
    """The table rows and times of each operation.

    Attributes:
        invocation_rows: The row of each invocation.
        completion_rows: The row of each completion, or None.
        order: The event order: n is the call of operation n, and ~n its return. Empty if the times determine it.
        invoked: The invocation times in nanoseconds.
        completed: The completion times in nanoseconds, or None.
        faults: The row and time of each nemesis record.
        fault_ends: The end time of each nemesis record that has one, by row.
    """

    invocation_rows: list[int] = []
    completion_rows: list[int | None] = []
    order: list[int] = []
    invoked: list[int] = []
    completed: list[int | None] = []
    faults: list[tuple[int, int]] = []
    fault_ends: dict[int, int] = {}
    warnings: list[str] = []
    has_times: bool = True
    """If False, event positions are used as times."""


def layout_of(mapping: FieldMapping, table: Table) -> Layout:
    """Return the table's layout under this mapping, cached. Raises `HistoryError`."""
    meanings = ("f", "type", "client", "id", "time", "index") if mapping.invocations else ("f", "call", "return")
    key = [*map(mapping.fields.get, (*meanings, "duration")), mapping.units, mapping.invocations]
    faults = () if mapping.invocations else fault_rows(mapping, table)
    return table.cached((key, faults), lambda: _layout(mapping, table))


def functions_of(mapping: FieldMapping, table: Table) -> list[Any]:
    """The recorded name of the operation in each record, or None. Elle leaves it out for transactions."""
    fields = mapping.fields.get("f", ())
    column = table.first_filled(fields, fields)
    names = {f: f or None if isinstance(f, str | None) else option_token(f) for f in {*column}}
    if None in names and "value" in table:
        both = zip(column, table.raw["value"], strict=True)
        return [names[f] or ("txn" if are_steps(value) else None) for f, value in both]
    return [*map(names.__getitem__, column)]


def _layout(mapping: FieldMapping, table: Table) -> Layout:
    layout = (_event_layout if mapping.invocations else _operation_layout)(mapping, table)
    for row, call, end in zip(layout.invocation_rows, layout.invoked, layout.completed, strict=True):
        if end is not None and end < call:
            raise table.error_at(row, f"the operation ended at {end}, before it began at {call}")
    return layout


def _times(mapping: FieldMapping, table: Table, meaning: str, rows: Sequence[int]) -> list[Any]:
    """The times with this meaning in nanoseconds; None where there is none."""
    unit = UNITS[mapping.units.get(meaning, "ns")]
    convert = duration_ns if meaning == "duration" else nanoseconds
    times = values_at(table.first_filled(mapping.fields.get(meaning, ())), rows)
    limit = (2**63 - 1) // unit
    may_lack = meaning in ("return", "duration")
    try:
        for index, time in enumerate(times):
            if type(time) is int and 0 <= time < limit:
                times[index] = time * unit
            elif time is not None:
                times[index] = None if may_lack and is_missing_time(time) else convert(time, unit)
    except HistoryError as error:
        raise table.error_at(rows[index], error.reason) from None
    return times


def _operation_layout(mapping: FieldMapping, table: Table) -> Layout:
    f = functions_of(mapping, table)
    faults = fault_rows(mapping, table)
    rows = [row for row, name in enumerate(f) if name and row not in faults]
    has_times = any(map(mapping.fields.get, ("call", "return", "duration")))
    calls, ends, durations = (_times(mapping, table, meaning, rows) for meaning in ("call", "return", "duration"))
    if not has_times:  # The operations are sequential, in line order.
        calls = [*range(0, 2 * len(rows), 2)]
        ends = [*range(1, 2 * len(rows), 2)]

    for index, (row, call, end, duration) in enumerate(zip(rows, calls, ends, durations, strict=True)):
        if call is None:
            if end is None or duration is None:
                raise table.error_at(row, "the operation has no start time")
            call = calls[index] = end - duration
        elif duration is not None and not mapping.fields.get("return"):
            end = ends[index] = min(call + duration, 2**63 - 1)
        if end == 0 < call:  # An end time that was never set: the operation did not return.
            ends[index] = None

    layout = Layout(rows, [*rows], [], calls, ends, has_times=has_times)
    if faults:
        _add_faults(layout, mapping, table, sorted(faults))
    untimed = faults - {row for row, _ in layout.faults}
    layout.warnings = ignored_line_warnings(
        [table.lines[row] for row, name in enumerate(f) if not name or row in untimed]
    )
    return layout


def _add_faults(layout: Layout, mapping: FieldMapping, table: Table, rows: Sequence[int]) -> None:
    """Add the nemesis records that have a time, in time order."""
    times = (_times(mapping, table, meaning, rows) for meaning in ("call", "return", "duration"))
    for row, call, end, duration in zip(rows, *times, strict=True):
        if call is None and end is None:
            continue
        start = end - (duration or 0) if call is None else call
        stop = start + (duration or 0) if end is None else end
        layout.faults.append((row, start))
        if stop > start:
            layout.fault_ends[row] = stop
    layout.faults.sort(key=lambda fault: fault[1])


def _event_layout(mapping: FieldMapping, table: Table) -> Layout:
    """Sort and pair the events. If any event has no time, positions are used as times."""
    fields = mapping.fields
    f = functions_of(mapping, table)
    raw_types = table.first_filled(fields["type"])
    owners = table.joined(fields.get("id") or fields.get("client", ()))
    tokens = {type_: option_token(type_) for type_ in {*raw_types}}
    normalized = {type_: "invoke" if token in mapping.invocations else token for type_, token in tokens.items()}
    event_types = [*map(normalized.get, raw_types)]
    rows, faults, skipped_lines = _classify_rows(mapping, table, owners, event_types, f)

    times: Any = dict(zip(rows + faults, _times(mapping, table, "time", rows + faults), strict=True))
    rows, sorted_by = _sort_events(table, rows, times, table.first_filled(fields.get("index", ())), owners, event_types)
    has_times = None not in times.values()
    if not has_times:
        ordered_rows = rows + faults if sorted_by else sorted(times)
        times = {row: position for position, row in enumerate(ordered_rows)}

    layout = _pair_events(table, rows, owners, event_types, f)
    layout.invoked = values_at(times, layout.invocation_rows)
    layout.completed = values_at(times, layout.completion_rows)
    layout.has_times = has_times
    layout.warnings = ignored_line_warnings(skipped_lines)
    if sorted_by:
        faults.sort(key=times.__getitem__)
        layout.warnings.append(f"the lines were out of order and have been sorted by {sorted_by}")
    if sorted_by == "time":
        layout.order = []  # Sorting orders equal times arbitrarily, but they must count as concurrent.
    layout.faults = [(row, times[row]) for row in faults]
    return layout


def _classify_rows(
    mapping: FieldMapping, table: Table, owners: Sequence[Any], event_types: Sequence[Any], f: Sequence[Any]
) -> tuple[list[int], list[int], list[int]]:
    """Return the rows of operation events, the rows of nemesis events, and the line numbers of ignored records."""
    fields = mapping.fields
    clients = table.joined(fields.get("client", ()))
    invoked_names = {name for name, event_type in zip(f, event_types, strict=True) if event_type == "invoke"}
    rows = []
    faults = []
    skipped_lines = []
    waiting = set()
    open_count = Counter[Any]()  # In the format `events`, a process may have several operations open.

    for row, raw_type in enumerate(table.first_filled(fields["type"])):
        owner = owners[row]
        event_type = event_types[row]
        if owner is None and event_type in ("invoke", "ok", "fail") and (f[row] or raw_type == event_type):
            raise table.error_at(row, f"the operation has no `{'+'.join(fields.get('id') or fields['client'])}`")
        if clients[row] == NEMESIS:
            faults.append(row)
        elif event_type == "invoke":
            waiting.add(owner)
            open_count[owner] = open_count[owner] + 1 if table.format == "events" else 1
            rows.append(row)
        elif raw_type == CONNECT_ERROR:
            continue
        elif event_type == "info" and _is_remark(f[row], invoked_names, is_waiting=open_count[owner] > 0):
            skipped_lines.append(table.lines[row])
        elif f[row] or (raw_type is not None and (owner in waiting or (known_meaning(raw_type) and owner is not None))):
            waiting.discard(owner)  # This is a completion, which may omit the operation's name.
            open_count[owner] = max(0, open_count[owner] - 1)
            rows.append(row)
        else:
            skipped_lines.append(table.lines[row])
    return rows, faults, skipped_lines


def _is_remark(f: str | None, invoked: Collection[str], *, is_waiting: bool) -> bool:
    """Whether an `info` completes nothing, such as `:start-capture`. A write that lost its invocation is an error."""
    if f is None or operation(f) in READ_ONLY_OPS:
        return not is_waiting
    return f not in invoked and operation(f) not in OPERATIONS


def _sort_events(
    table: Table, rows: list[int], time_by_row: Any, index_by_row: Any, owners: Any, event_types: Any
) -> tuple[list[int], str]:
    """Sort the events by index, or otherwise by time. Also return which one changed the order, or "" if neither."""
    if len({index_by_row[row] for row in rows if type(index_by_row[row]) is int}) == len(rows):
        by_index = sorted(rows, key=index_by_row.__getitem__)
        return by_index, "index" if by_index != rows else ""

    times = values_at(time_by_row, rows)
    slack = (max(times) - min(times)) // JEPSEN_SLACK_DIVISOR if table.format == "jepsen" and None not in times else 0
    # Keep line order unless some time is more than `slack` behind the latest one before it.
    if None in times or max(map(sub, accumulate(times, max), times, strict=False)) <= slack:
        return rows, ""
    if event_types[rows[-1]] == "invoke" and all(earlier >= later for earlier, later in pairwise(times)):
        return rows[::-1], "time"  # the newest line is the first

    # Sorting must not reorder the events of one process.
    last_row_by_owner: dict[Any, int] = {}
    for row in rows:
        before = last_row_by_owner.get(owners[row], row)
        last_row_by_owner[owners[row]] = row
        if time_by_row[before] > time_by_row[row]:
            why = ", and ".join(f"at {time_by_row[event]} ns on line {table.lines[event]}" for event in (before, row))
            advice = f"sort the lines, and pass {spelled('fields', 'time=')} to use line order"
            raise table.error_at(row, f"process {owners[row]} was {why}: {advice}")
    return sorted(rows, key=time_by_row.__getitem__), "time"


def _pair_events(
    table: Table, rows: list[int], owners: Sequence[Any], event_types: Sequence[Any], f: Sequence[Any]
) -> Layout:
    """Pair completions with invocations. A new invocation abandons the process's pending operation.

    In the `events` format, several may be pending, and a completion is matched by its name, key and value.
    """
    key, value = (table.first_filled([name] if name in table else []) for name in ("key", "value"))
    layout = Layout()
    lines = table.lines
    pending_by_owner = defaultdict[Any, dict[int, int]](dict)  # owner -> invocation row -> operation number

    for row in rows:
        waiting = pending_by_owner[owners[row]]
        if event_types[row] == "invoke":
            if f[row] is None or len(waiting) == MAX_PENDING_OPERATIONS:
                advice = "use a separate process for each"
                why = f"process {owners[row]} has {MAX_PENDING_OPERATIONS} operations open: {advice}"
                raise table.error_at(row, "an invocation without field `f`" if f[row] is None else why)
            if table.format != "events":
                waiting.clear()
            waiting[row] = len(layout.invocation_rows)
            layout.order.append(len(layout.invocation_rows))
            layout.invocation_rows.append(row)
            layout.completion_rows.append(None)
            continue

        # A completion must match exactly one pending invocation. The value only breaks ties.
        matches = [call for call in waiting if f[row] is None or (f[row] == f[call] and key[row] in (None, key[call]))]
        if len(matches) > 1:
            matches = [call for call in matches if value[call] == value[row]] or matches
        if len(matches) != 1:
            why = ", which has no operation open"
            for call in waiting:
                why = f" for {f[row]} on {key[row]!r}, but it invoked {f[call]} on {key[call]!r} on line {lines[call]}"
            if line_list := " and ".join(str(lines[call]) for call in matches):
                why = (
                    f" does not match exactly one of its open operations (lines {line_list}): give each its own process"
                )
            raise table.error_at(row, f"{event_types[row]} of process {owners[row]}{why}")
        number = waiting.pop(matches[0])
        layout.completion_rows[number] = row
        layout.order.append(~number)
    return layout
