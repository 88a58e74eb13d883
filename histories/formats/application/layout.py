"""Finds the records of each operation, and the order of calls and returns."""

from collections.abc import Sequence
from typing import Any

from ....errors import HistoryError
from ...reading import Reading, word
from ..jepsen.forms import are_steps
from ..notations.lines import left_out
from ..notations.times import nanoseconds, never_came, span
from ..rows.pairing import Events, Layout
from ..rows.table import Table, picked
from ..vocabulary import CONNECT_ERROR, NEMESIS, UNITS, known_meaning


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
    fields = reading.fields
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
    times: Any = dict(zip(rows, _times(reading, table, "time", rows), strict=True))
    keys, values = (table.first([name] if name in table else []) for name in ("key", "value"))
    types, indexes = [*map(kinds.get, types)], table.first(fields.get("index", ()))
    events = Events(table.source.path, table.format, table.lines, who, types, f, keys, values, times, indexes)
    found = events.layout(*([row for row in rows if (clients[row] == NEMESIS) is wanted] for wanted in (False, True)))
    found.warnings[:0] = left_out(others)
    return found
