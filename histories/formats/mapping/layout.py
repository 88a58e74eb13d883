"""Finds the records of each operation, and the order of calls and returns."""

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from itertools import accumulate, pairwise
from operator import sub
from typing import Any, Final

from msgspec import Struct

from splitbrain.errors import HistoryError

from ...field_mapping import FieldMapping, option_token
from ..parsers.forms import are_steps
from ..parsers.lines import left_out
from ..parsers.times import nanoseconds, never_came, span
from ..rows.table import Table, values_at
from ..vocabulary import CONNECT_ERROR, NEMESIS, ONLY_READING, OPERATIONS, UNITS, known_meaning, operation

MAX_OPEN: Final = 1000
"""How many operations one process may have open. Each completion looks at all of them."""

SLACK: Final = 100
"""Jepsen's times may go back by a hundredth of the whole, because its threads race for their place in the file."""


class Layout(Struct):
    """For each operation, the rows and the times (nanoseconds) of its invocation and its completion.

    `order` is as of `in_time_order`, and empty if the times decide. `faults` has row and time of the nemesis' records.
    """

    asked: list[int] = []
    answered: list[int | None] = []
    order: list[int] = []
    invoked: list[int] = []
    completed: list[int | None] = []
    faults: list[tuple[int, int]] = []
    warnings: list[str] = []
    has_times: bool = True
    """If not, the positions of the events stand in for their times."""


def layout_of(reading: FieldMapping, table: Table) -> Layout:
    """The operations in the table. Raises `HistoryError`."""
    meanings = ("f", "type", "client", "id", "time", "index") if reading.invocations else ("f", "call", "return")
    key = [*map(reading.fields.get, (*meanings, "duration")), reading.units, reading.invocations]
    return table.kept(key, lambda: _layout(reading, table))


def functions_of(reading: FieldMapping, table: Table) -> list[Any]:
    """The recorded name of the operation in each record, or None. Elle leaves it out for transactions."""
    fields = reading.fields.get("f", ())
    column = table.first(fields, fields)
    names = {f: f or None if isinstance(f, str | None) else option_token(f) for f in {*column}}
    if None in names and "value" in table:
        both = zip(column, table.raw["value"], strict=True)
        return [names[f] or ("txn" if are_steps(value) else None) for f, value in both]
    return [*map(names.__getitem__, column)]


def _layout(reading: FieldMapping, table: Table) -> Layout:
    found = (_of_events if reading.invocations else _of_operations)(reading, table)
    for row, call, end in zip(found.asked, found.invoked, found.completed, strict=True):
        if end is not None and end < call:
            raise table.blame(row, f"the operation ended at {end}, before it began at {call}")
    return found


def _times(reading: FieldMapping, table: Table, meaning: str, rows: Sequence[int]) -> list[Any]:
    """The times with this meaning in nanoseconds; None where there is none."""
    unit, convert = UNITS[reading.units.get(meaning, "ns")], span if meaning == "duration" else nanoseconds
    found = values_at(table.first(reading.fields.get(meaning, ())), rows)
    limit, may_lack = (2**63 - 1) // unit, meaning in ("return", "duration")
    try:
        for place, time in enumerate(found):
            if type(time) is int and 0 <= time < limit:
                found[place] = time * unit
            elif time is not None:
                found[place] = None if may_lack and never_came(time) else convert(time, unit)
    except HistoryError as error:
        raise table.blame(rows[place], error.reason) from None
    return found


def _of_operations(reading: FieldMapping, table: Table) -> Layout:
    if table.source.torn:  # others may have seen the effect of this operation
        raise table.source.torn
    f = functions_of(reading, table)
    rows = [row for row, name in enumerate(f) if name]
    has_times = any(map(reading.fields.get, ("call", "return", "duration")))
    calls, ends, durations = (_times(reading, table, meaning, rows) for meaning in ("call", "return", "duration"))
    if not has_times:  # one after the other, as the lines stand
        calls, ends = [*range(0, 2 * len(rows), 2)], [*range(1, 2 * len(rows), 2)]
    for place, (row, call, end, took) in enumerate(zip(rows, calls, ends, durations, strict=True)):
        if call is None:
            if end is None or took is None:
                raise table.blame(row, "the operation has no start time")
            call = calls[place] = end - took
        elif took is not None and not reading.fields.get("return"):
            end = ends[place] = min(call + took, 2**63 - 1)
        if end == 0 < call:
            ends[place] = None
    others = [table.lines[row] for row, name in enumerate(f) if not name]
    return Layout(rows, [*rows], [], calls, ends, warnings=left_out(others), has_times=has_times)


def _of_events(reading: FieldMapping, table: Table) -> Layout:
    """Unless every event has a time, positions stand in."""
    fields = reading.fields
    f, types = functions_of(reading, table), table.first(fields["type"])
    clients, who = table.joined(fields.get("client", ())), table.joined(fields.get("id") or fields.get("client", ()))
    kinds = {each: "invoke" if option_token(each) in reading.invocations else option_token(each) for each in {*types}}
    rows, faults, others, waiting = [], [], [], set()
    open_count = Counter[Any]()  # In the format `events`, a process may have several operations open.
    invoked = {name for name, kind in zip(f, types, strict=True) if kinds[kind] == "invoke"}
    for row, kind in enumerate(types):
        if who[row] is None and kinds[kind] in ("invoke", "ok", "fail") and (f[row] or kind == kinds[kind]):
            raise table.blame(row, f"the operation has no `{'+'.join(fields.get('id') or fields['client'])}`")
        if clients[row] == NEMESIS:
            faults.append(row)
        elif kinds[kind] == "invoke":
            waiting.add(who[row])
            open_count[who[row]] = open_count[who[row]] + 1 if table.format == "events" else 1
            rows.append(row)
        elif kind == CONNECT_ERROR:
            continue
        elif kinds[kind] == "info" and _is_remark(f[row], invoked, is_waiting=open_count[who[row]] > 0):
            others.append(table.lines[row])
        elif f[row] or (kind is not None and (who[row] in waiting or (known_meaning(kind) and who[row] is not None))):
            waiting.discard(who[row])
            open_count[who[row]] = max(0, open_count[who[row]] - 1)
            rows.append(row)
        else:
            others.append(table.lines[row])
    times: Any = dict(zip(rows + faults, _times(reading, table, "time", rows + faults), strict=True))
    by_row = [*map(kinds.get, types)]
    rows, by = _sorted(table, rows, times, table.first(fields.get("index", ())), who, by_row)
    if not (has_times := None not in times.values()):
        times = {row: place for place, row in enumerate(rows + faults if by else sorted(times))}
    found = _paired(table, rows, who, by_row, f)
    found.faults = sorted(((row, times[row]) for row in faults), key=lambda each: each[bool(by)])
    found.invoked, found.completed = values_at(times, found.asked), values_at(times, found.answered)
    found.has_times = has_times
    found.order = [] if by == "time" else found.order
    found.warnings = left_out(others)
    found.warnings += [f"the lines were out of order and have been sorted by {by}"] if by else []
    return found


def _is_remark(f: str | None, invoked: Collection[str], *, is_waiting: bool) -> bool:
    """Whether an `info` completes nothing, such as `:start-capture`. A write that lost its invocation is an error."""
    if f is None or operation(f) in ONLY_READING:
        return not is_waiting
    return f not in invoked and operation(f) not in OPERATIONS


def _sorted(table: Table, rows: list[int], time: Any, index: Any, who: Any, kinds: Any) -> tuple[list[int], str]:
    """The events in the order of their indexes, or else of their times; and which of the two changed the order."""
    if len({index[row] for row in rows if type(index[row]) is int}) == len(rows):
        found = sorted(rows, key=index.__getitem__)
        return found, "index" * (found != rows)
    times = values_at(time, rows)
    slack = (max(times) - min(times)) // SLACK if table.format == "jepsen" and None not in times else 0
    if None in times or max(map(sub, accumulate(times, max), times)) <= slack:
        return rows, ""
    if kinds[rows[-1]] == "invoke" and all(earlier >= later for earlier, later in pairwise(times)):
        return rows[::-1], "time"  # the newest line is the first
    last: dict[Any, int] = {}
    for row in rows:
        before, last[who[row]] = last.get(who[row], row), row
        if time[before] > time[row]:
            why = ", and ".join(f"at {time[each]} ns on line {table.lines[each]}" for each in (before, row))
            advice = "sort the lines, and pass --fields time= to use line order"
            raise table.blame(row, f"process {who[row]} was {why}: {advice}")
    return sorted(rows, key=time.__getitem__), "time"


def _paired(table: Table, rows: list[int], who: Sequence[Any], kinds: Sequence[Any], f: Sequence[Any]) -> Layout:
    """A process that invokes again has given up its open operation, except in the format `events`.

    There it may have several open, and a completion belongs to the one that it repeats.
    """
    key, value = (table.first([name] if name in table else []) for name in ("key", "value"))
    found, lines, open_ = Layout(), table.lines, defaultdict[Any, dict[int, int]](dict)
    for row in rows:
        waiting = open_[who[row]]
        if kinds[row] == "invoke":
            if f[row] is None or len(waiting) == MAX_OPEN:
                why = f"process {who[row]} has {MAX_OPEN} operations open: use a separate process for each"
                raise table.blame(row, "an invocation without field `f`" if f[row] is None else why)
            if table.format != "events":
                waiting.clear()
            waiting[row] = len(found.asked)
            found.order.append(len(found.asked))
            found.asked.append(row)
            found.answered.append(None)
            continue
        fitting = [each for each in waiting if f[row] is None or (f[row] == f[each] and key[row] in (None, key[each]))]
        if len(fitting) > 1:
            fitting = [each for each in fitting if value[each] == value[row]] or fitting
        if len(fitting) != 1:
            why = ", which has no operation open"
            for each in waiting:
                why = f" for {f[row]} on {key[row]!r}, but it invoked {f[each]} on {key[each]!r} on line {lines[each]}"
            if those := " and ".join(str(lines[each]) for each in fitting):
                why = f" does not match exactly one of its open operations (lines {those}): give each its own process"
            raise table.blame(row, f"{kinds[row]} of process {who[row]}{why}")
        number = waiting.pop(fitting[0])
        found.answered[number] = row
        found.order.append(~number)
    return found
