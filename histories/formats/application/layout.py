"""Finds the records of each operation, and the order of calls and returns."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any

from msgspec import Struct

from ....errors import HistoryError
from ...reading import Reading, word
from ..jepsen.ops import only_raced
from ..notations.lines import left_out
from ..notations.times import nanoseconds, never_came, span
from ..rows.moments import Moments
from ..rows.pairing import pair
from ..rows.table import Table, picked
from ..vocabulary import CONNECT_ERROR, NEMESIS, UNITS, known_meaning


class Layout(Struct):
    """`Pairs` with their times in nanoseconds. `faults` has the row and the time of each record of the nemesis."""

    asked: list[int] = []
    answered: list[int | None] = []
    order: list[int] = []
    invoked: list[int] = []
    completed: list[int | None] = []
    faults: list[tuple[int, int]] = []
    warnings: list[str] = []
    coarse: bool = False


class _Interval(Struct, gc=False):
    client: Any
    call: int
    end: int | None


def layout_of(reading: Reading, table: Table) -> Layout:
    """The operations in the table. The order of whole operations is left to `in_time_order`."""
    meanings = ("f", "type", "client", "id", "time", "index") if reading.invocations else ("f", "call", "return")
    key = [*map(reading.fields.get, (*meanings, "duration")), reading.units, reading.invocations]
    return table.kept(key, lambda: (_of_events if reading.invocations else _of_operations)(reading, table))


def functions_of(reading: Reading, table: Table) -> list[Any]:
    """The recorded name of the operation in each record, or None. Elle leaves it out for transactions."""
    fields = reading.fields.get("f", ())
    column = table.first(fields, fields)
    names = {f: f or None if isinstance(f, str | None) else word(f) for f in {*column}}
    if None in names and "value" in table:
        both = zip(column, table.raw["value"], strict=True)
        return [names[f] or ("txn" if are_steps(value) else None) for f, value in both]
    return [*map(names.__getitem__, column)]


def are_steps(value: Any) -> bool:
    """Whether the value is a list of lists, as the steps of a transaction are."""
    return isinstance(value, list | tuple) and bool(value) and all(isinstance(each, list | tuple) for each in value)


def in_time_order(clients: Sequence[Any], calls: Sequence[int], ends: Sequence[int | None]) -> tuple[list[int], bool]:
    """The order of calls and returns that their times give, and whether it is coarse (see `Moments`)."""
    moments = Moments([*map(_Interval, clients, calls, ends)])
    return [~each if is_return else each for _, is_return, each in moments], moments.coarse


def _times(reading: Reading, table: Table, meaning: str, rows: Sequence[int]) -> list[Any]:
    """The times with this meaning in nanoseconds; None where there is none."""
    unit, convert = UNITS[reading.units.get(meaning, "ns")], span if meaning == "duration" else nanoseconds
    found = picked(table.first(reading.fields.get(meaning, ())), rows)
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


def _of_operations(reading: Reading, table: Table) -> Layout:
    if table.source.torn:  # others may have seen the effect of this operation
        raise table.source.torn
    f = functions_of(reading, table)
    rows = [row for row, name in enumerate(f) if name]
    calls, ends, durations = (_times(reading, table, meaning, rows) for meaning in ("call", "return", "duration"))
    for place, (row, call, end, took) in enumerate(zip(rows, calls, ends, durations, strict=True)):
        if call is None:
            if end is None or took is None:
                raise table.blame(row, "an operation without a time at which it began")
            call = calls[place] = end - took
        elif took is not None and not reading.fields.get("return"):
            end = ends[place] = min(call + took, 2**63 - 1)
        if end == 0 < call:
            ends[place] = None
        elif end is not None and end < call:
            raise table.blame(row, f"it ended at {end}, before it began at {call}")
    others = [table.lines[row] for row, name in enumerate(f) if not name]
    return Layout(rows, [*rows], [], calls, ends, warnings=left_out(others))


def _of_events(reading: Reading, table: Table) -> Layout:
    fields, found = reading.fields, Layout()
    f, types = functions_of(reading, table), table.first(fields["type"])
    clients, who = table.joined(fields.get("client", ())), table.joined(fields.get("id") or fields.get("client", ()))
    kinds = {each: "invoke" if word(each) in reading.invocations else word(each) for each in {*types}}
    rows, others, waiting = [], [], set()
    for row, kind in enumerate(types):
        if kind == CONNECT_ERROR and clients[row] != NEMESIS:
            continue
        if who[row] is None and kinds[kind] in ("invoke", "ok", "fail") and (f[row] or kind == kinds[kind]):
            raise table.blame(row, f"an operation without `{'+'.join(fields.get('id') or fields['client'])}`")
        if kinds[kind] == "invoke":
            waiting.add(who[row])
        elif kind is not None and (who[row] in waiting or (known_meaning(kind) and who[row] is not None)):
            waiting.discard(who[row])
        elif not f[row] and clients[row] != NEMESIS:
            others.append(table.lines[row])
            continue
        rows.append(row)
    times = dict(zip(rows, _times(reading, table, "time", rows), strict=True))
    rows, by = _sorted(reading, table, [row for row in rows if clients[row] != NEMESIS], times, who)
    if None in times.values():
        times = {row: place for place, row in enumerate([*rows, *sorted(times.keys() - rows)] if by else times)}
    found.faults = [(row, time) for row, time in times.items() if clients[row] == NEMESIS]
    keys, values = (table.first([name] if name in table else []) for name in ("key", "value"))
    events = ((row, who[row], kinds[types[row]], f[row], keys[row], values[row]) for row in rows)
    pairs = pair(table.source.path, table.lines, events, sequential=table.format != "events")
    found.asked, found.answered, found.order = pairs.asked, pairs.answered, pairs.order
    found.invoked = [times[row] for row in pairs.asked]
    found.completed = [None if row is None else times[row] for row in pairs.answered]
    for row, call, end in zip(found.asked, found.invoked, found.completed, strict=True):
        if end is not None and end < call:
            raise table.blame(row, f"it ended at {end}, before it began at {call}")
    if by == "time":
        found.order, found.coarse = in_time_order(picked(who, pairs.asked), found.invoked, found.completed)
    found.warnings = left_out(others) + [f"the lines are not in the order of the {by}, and were sorted by it"] * bool(
        by
    )
    return found


def _sorted(reading: Reading, table: Table, rows: list[int], times: Any, who: Sequence[Any]) -> tuple[list[int], str]:
    """The events in the order of their indexes, or else of their times; and which of the two changed the order."""
    indexes = table.first(reading.fields.get("index", ()))
    if len({indexes[row] for row in rows if type(indexes[row]) is int}) == len(rows):
        found = sorted(rows, key=indexes.__getitem__)
        return found, "index" * (found != rows)
    moments = picked(times, rows)
    if None in moments or moments == sorted(moments) or (table.format == "jepsen" and only_raced(moments)):
        return rows, ""
    is_newest_first = word(table.first(reading.fields["type"])[rows[-1]]) in reading.invocations
    if is_newest_first and all(earlier >= later for earlier, later in pairwise(moments)):
        return rows[::-1], "time"
    last: dict[Any, int] = {}
    for row in rows:
        before, last[who[row]] = last.get(who[row], row), row
        if times[before] > times[row]:
            why = ", and ".join(f"at {times[each]} ns on line {table.lines[each]}" for each in (before, row))
            raise table.blame(
                row, f"process {who[row]} was {why}: sort the lines, and say --fields time= to go by them"
            )
    return sorted(rows, key=times.__getitem__), "time"
