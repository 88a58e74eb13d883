"""Makes operations of the fields of records. Their answers are still as they were recorded."""

import re
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import chain
from typing import Any, Final

from ...history import History
from ...operation import BY_KEY, Value
from ...reading import Reading, word
from ..jepsen.nemesis import faults
from ..jepsen.value_conventions import understood
from ..notations.forms import key_of, text_of, value_of
from ..notations.lines import connect_errors
from ..rows.moments import in_time_order
from ..rows.numbering import combinations, in_columns
from ..rows.table import Table, picked
from ..vocabulary import COMPARING, CONDITIONAL, CONNECT_ERROR, FAILURE, OPERATIONS, READING, is_blank, normal
from .conditions import conditional_names, with_tags
from .labels import labels_of
from .layout import functions_of, layout_of

PARTS: Final = {**dict.fromkeys(sorted(COMPARING), ("expected", "new")), "transfer": ("source", "target", "amount")}
"""Operations with several inputs, and the meaning of each."""

_ANSWERING_APART: Final = OPERATIONS.keys() - READING - {"txn"}
"""Operations for which a `value` of the whole operation is the input, and no answer."""


class Cells:
    """The values with each meaning, one for each operation."""

    def __init__(self, reading: Reading, table: Table) -> None:
        self.reading, self.table, self.layout = reading, table, layout_of(reading, table)
        self.f: list[str] = picked(functions_of(reading, table), self.layout.asked)
        self.kinds = [reading.names.get(f, f) for f in self.f]
        self._used = {*chain.from_iterable(reading.fields.values())}
        self.renamed = dict(conditional_names(self)) if self.fields("ifabsent", "ifmatch", "expected") else {}
        """The name of each operation that has a condition in a field."""
        for row, name in self.renamed.items():
            self.f[row] = self.kinds[row] = name

    def fields(self, *meanings: str) -> list[str]:
        """The fields with these meanings."""
        return [field for meaning in meanings for field in self.reading.fields.get(meaning, ())]

    def asked(self, *meanings: str) -> list[Any]:
        """The values in the records of the invocations."""
        return self._picked(self.fields(*meanings), self.layout.asked)

    def answered(self, *meanings: str) -> list[Any]:
        """The values in the records of the completions."""
        return self._picked(self.fields(*meanings), self.layout.answered)

    def _picked(self, fields: list[str], rows: Sequence[int | None]) -> list[Any]:
        return picked(self.table.first(fields, self._used), rows) if fields else [None] * len(rows)

    def marked(self, meaning: str) -> Iterator[tuple[int, Any]]:
        """The operations that have a value with this meaning, and that value."""
        values = self.answered(meaning) if self.fields(meaning) else ()
        return ((row, value) for row, value in enumerate(values) if not is_blank(value))

    def inputs(self) -> list[Any]:
        """The input of each operation."""
        found = self.asked("input", "value")
        if self.fields("value") and not self.reading.invocations:
            rows = zip(self.kinds, self.asked("input"), found, strict=True)
            found = [own if kind in READING else any_ for kind, own, any_ in rows]
        expected = self.asked("expected") if self.renamed else []
        for row in (row for row, name in self.renamed.items() if name == "cas"):
            found[row] = (expected[row], found[row])
        versioned = {"put": ("input", "version")} if self.fields("versionfound") else {}
        for f, meanings in (PARTS | versioned).items():
            if all(map(self.fields, meanings)) and f not in self.renamed.values():
                rows = zip(self.kinds, zip(*map(self.asked, meanings), strict=True), found, strict=True)
                found = [parts if kind == f else whole for kind, parts, whole in rows]
        return found

    def outputs(self) -> list[Any]:
        """The answer of each operation."""
        found = self.answered("output", "value")
        if self.fields("value") and not self.reading.invocations:
            rows = zip(self.kinds, self.answered("output"), found, strict=True)
            found = [own if kind in _ANSWERING_APART else any_ for kind, own, any_ in rows]
        for row, swapped in self.marked("swapped"):
            found[row] = swapped if self.kinds[row] in CONDITIONAL | {"cas"} else found[row]
        for row, fence in self.marked("fence"):
            found[row] = (("fence", fence),) if self.kinds[row] == "acquire" else found[row]
        return found

    def errors(self) -> list[Any]:
        """The error of each operation, or None. Go writes an error as an empty object."""
        raw = picked(self.table.raw.get(next(iter(self.fields("error")), ""), self.table.lines), self.layout.answered)
        return ["error" if v == {} else error or None for error, v in zip(self.answered("error"), raw, strict=True)]

    def endings(self) -> Iterator[tuple[str, list[Any]]]:
        """Each column that says how operations ended, with its meaning. Types in Jepsen's words need no errors."""
        types = self.answered("type") if self.reading.invocations else []
        are_final = bool(types) and {*types} <= {"ok", "fail", "info", None}
        if are_final and self.fields("error") and (words := self.reading.outcomes):  # unless the user names an error
            rows = zip(self.f, types, self.errors(), strict=True)
            types = [
                e if e not in (None, "ok", "fail", "info") and word(e) in words.get(f, ()) else t for f, t, e in rows
            ]
        if types:
            yield "type", types
        yield from (("outcome", each) for each in self._outcome_columns())
        if self.fields("error") and not are_final:
            yield "error", [each if type(each) in (str, int) else each and "error" for each in self.errors()]
        for field in self.fields("remark"):
            yield "remark", [*map(failure_in, picked(self.table.column(field), self.layout.answered))]

    def _outcome_columns(self) -> Iterator[list[Any]]:
        """The words in each field for outcomes. An operation that never uses one of them has those of the others."""
        fields, anywhere = self.fields("outcome"), self.answered("outcome")
        if len(fields) == 1:
            yield anywhere
            return
        for field in fields:
            said = self._picked([field], self.layout.answered)
            users = {f for f, each in zip(self.f, said, strict=True) if each is not None}
            yield [own if f in users else other for f, own, other in zip(self.f, said, anywhere, strict=True)]


def failure_in(remark: Any) -> str | None:
    """The words of a remark that report a failure."""
    found = re.search(FAILURE, remark) if isinstance(remark, str) else None
    return found[0] if found else None


def operations_of(reading: Reading, table: Table) -> History:
    """The history in the table, with its answers as they were recorded. Raises `HistoryError`."""
    return _kept(reading, table)[0]


def tagged(reading: Reading, table: Table, history: History) -> History:
    """The history of the table with the tags of its objects. Raises `HistoryError`."""
    return with_tags(history, Cells(reading, table), _kept(reading, table)[1])


def _kept(reading: Reading, table: Table) -> tuple[History, list[int]]:
    reads = [f for f, ours in reading.names.items() if ours in READING]
    key = reading.fields, reading.units, reading.invocations, reading.outcomes, reads
    return table.kept(key, lambda: _history(Cells(reading, table)))


def _history(cells: Cells) -> tuple[History, list[int]]:
    """The history, and the place of each of its operations among the cells."""
    reading, table, layout = cells.reading, cells.table, cells.layout
    outputs = cells.outputs()
    outcomes = _outcomes(cells, outputs)
    for row, version in cells.marked("versionfound"):
        outputs[row] = (outputs[row], version) if cells.kinds[row] in READING else True
    ends = zip(layout.invoked, layout.completed, outcomes, strict=True)
    completed = [call if end is None and outcome == "fail" else end for call, end, outcome in ends]
    everyone = table.joined(cells.fields("client") or cells.fields("id"))
    everyone = [
        each if type(each) is int and abs(each) < 2**63 else _client(each, n) for n, each in enumerate(everyone)
    ]
    clients = picked(everyone, layout.asked)
    named = table.joined(cells.fields("key"))
    both = zip(picked(named, layout.asked), picked(named, layout.answered), strict=True)
    keys = [later if key is None else key for key, later in both]
    if any(normal(field)[0].endswith(("url", "uri")) for field in cells.fields("key")):
        keys = [re.sub(r"^\w+://[^/]*|/$", "", key) if isinstance(key, str) else key for key in keys]
    stated = cells.answered("stated")
    given: dict[str, Sequence[Any]] = {
        "process": clients,
        "f": cells.f,
        "key": [key if key is None or type(key) is str else key_of(key) for key in keys],
        "input": cells.inputs(),
        "output": [v if how == "ok" or own else None for v, how, own in zip(outputs, outcomes, stated, strict=True)],
        "outcome": outcomes,
        "invoked": layout.invoked,
        "completed": completed,
        "node": [None if node is None else text_of(node) for node in cells.asked("node")],
        "error": [None if each in (None, "OK", "ok") or is_blank(each) else text_of(each) for each in cells.errors()],
        "line": picked(table.lines, layout.asked),
        "last line": picked(table.lines, layout.answered),
    }
    order, coarse = (layout.order, False) if layout.order else in_time_order(clients, layout.invoked, completed)
    unconnected = [row for row, kind in enumerate(table.first(cells.fields("type"))) if kind == CONNECT_ERROR]
    are_events = table.format == "events"
    columns, splits = in_columns(table.source.path, given, order, picked(everyone, unconnected), not are_events)
    warnings = [*table.source.warnings, *layout.warnings, *splits, *connect_errors(len(unconnected))]
    names, values = (table.first(cells.fields(*each)) for each in (("f", "type"), ("value", "input")))
    nemesis = faults(((str(names[row]), values[row], time) for row, time in layout.faults), once=are_events)
    history = History.from_columns(columns, nemesis, warnings, coarse=coarse, initial=_initial(cells, given["key"]))
    if reading.invocations and cells.fields("value", "stated"):
        own = [each is not None for each in picked(cells.answered("stated", "output"), (n for n in order if n >= 0))]
        history = understood(history, own, are_events or bool(cells.fields("key")), reading.names)
    comparing = {f for f in history.columns.functions if reading.names.get(f, f) in COMPARING}
    for f, value in combinations(history.columns, "f", "input") if comparing else ():
        if f in comparing and (type(value) is not tuple or len(value) != 2):
            time = next(each.invoked for each in history if (each.f, each.input) == (f, value))
            row = layout.asked[[*zip(cells.f, layout.invoked, strict=True)].index((f, time))]
            raise table.blame(row, f"the input of {f} is {value!r}: it must be the list [expected, new]")
    places = [number for number in order if number >= 0]
    return history.with_labels(labels_of(reading, table, layout, columns.process, picked(layout.asked, places))), places


def _outcomes(cells: Cells, outputs: list[Any]) -> list[str]:
    """How each operation ended. The outputs are set that follow from an outcome, such as null from `absent`."""

    @cache
    def ending(f: str, *said: Any) -> str:
        words = cells.reading.outcomes.get(f, {})
        pairs = zip(endings, said, strict=True)
        found = {words.get(word(v), v) for (at, _), v in pairs if v is not None or at == "outcome"}
        return next((each for each in ("absent", "false", "fail", "info") if each in found), "ok")

    endings = [*cells.endings()]
    found = [*map(ending, cells.f, *(column for _, column in endings))]
    for row, is_found in cells.marked("found"):
        if not is_found and found[row] == "ok" and cells.kinds[row] in READING:
            found[row] = "absent"
    for row, is_unknown in cells.marked("unknown"):
        found[row] = "info" if is_unknown else found[row]
    for row, (outcome, end) in enumerate(zip(found, cells.layout.completed, strict=True)):
        if end is None and (outcome != "fail" or cells.reading.invocations):
            found[row] = "info"
        elif outcome in ("absent", "false"):
            is_answer = outcome == "false" or cells.kinds[row] in CONDITIONAL
            found[row], outputs[row] = "ok", False if is_answer else None
    return found


def _client(client: Any, row: int) -> int | str:
    """The client as a number or a name. A record without one is a client of its own."""
    if type(client) in (int, float) and -(2**63) <= client < 2**63 and client == int(client):
        return int(client)
    return f"record {row + 1}" if client is None else text_of(client)


def _initial(cells: Cells, keys: Sequence[Value]) -> Value:
    """The value that objects held at first, or one for each key.

    `{"x": 5, "y": 5}` becomes 5, which is quicker to check, only if no other key can be seen: all others hold nothing.
    """
    said = (each for field in cells.fields("initial") for each in cells.table.raw.get(field, ()) if each is not None)
    value = next(said, None)
    if not isinstance(value, dict) or not value:
        return value_of(value)
    listed, used = {str(value_of(name)) for name in value}, {str(key) for key in {*keys} - {None}}
    has_inner_keys = not {"txn", "transfer"}.isdisjoint(cells.kinds)
    covers_all = listed in ({"value"}, {"default"}) and listed.isdisjoint(used)
    covers_all |= used <= listed and not has_inner_keys
    first, *others = {*map(value_of, value.values())}
    return first if covers_all and not others else (BY_KEY, value_of(value))
