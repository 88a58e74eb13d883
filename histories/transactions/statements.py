"""Reads a log with a record for each statement. `sessions` then groups the statements into transactions.

session,op,key,value,start,end          {"txn": 7, "sql": "update t set v = 5 where id = 1", "rows": 1}
1,begin,,,1,2                           {"txn": 7, "sql": "select * from t where v > 2", "rows": [[1, 5]]}
1,write,a,5,3,4                         {"txn": 7, "sql": "commit", "error": "could not serialize access"}
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

import msgspec

from splitbrain.errors import HistoryError

from ..formats.detect import is_edn
from ..formats.field_names import HARMLESS, MACHINES, SPACES, stem, suggested
from ..formats.notations import edn
from ..formats.notations.forms import value_of
from ..formats.notations.lines import Record, Source
from ..formats.notations.records import BEGINNING, SIZE, Records, beginning, fields_of
from ..formats.notations.times import nanoseconds, never_came, unit_of
from ..formats.vocabulary import INVOKE, UNITS, known_meaning, normal, operation, words
from ..history import History
from ..operation import Outcome
from ..reading import Options, Reading
from . import sql
from .columns import APPEND, DELETE, SCAN
from .sessions import BEGIN, COMMIT, ROLLBACK, STEPS, Statement, history_of

NAMES: Final = {
    "txn": words("txn txnid tx txid trx trxid xid xact xactid transaction transactionid"),
    "f": words("sql statement stmt query"),
    "low": words("low lo from lower startkey fromkey min"),
    "high": words("high hi to upper endkey tokey max"),
    "where": words("where predicate filter"),
    "table": SPACES,
    "rows": words("rows rowcount affected rowsaffected affectedrows"),
}
"""The names of fields that only statements have. The others are in `field_names`."""
SHARED: Final = ("client", "type", "outcome", "error", "key", "call", "return", "time", "value", "input", "output")

_KINDS: Final = {
    **dict.fromkeys(words("begin start starttransaction begintransaction begintxn txnbegin starttxn"), BEGIN),
    **dict.fromkeys(words("commit committransaction committxn txncommit"), COMMIT),
    **dict.fromkeys(words("rollback abort aborttransaction aborttxn txnabort"), ROLLBACK),
    **dict.fromkeys(words("read get"), "r"),
    **dict.fromkeys(words("write put insert"), "w"),
    **dict.fromkeys(words("scan range getrange"), SCAN),
    DELETE: DELETE,
    APPEND: APPEND,
}
_REFUSED: Final = (
    r"(?i)serializ|deadlock|conflict|duplicate (?:key|entry)|violat|abort|roll(?:ed)? ?back|\b(?:40001|40P01|1213)\b"
)
_UNSURE: Final = r"(?i)time[d ]*out|connection|unknown|indeterminate"


def read(name: str, data: bytes, options: Options) -> History | None:
    """The transactions in a log of statements; None if the file is something else. Raises HistoryError."""
    first = _beginning(data)
    fields = _fields(first, options)
    kinds = {_kind(record.get(fields.get("f", "")), options) for record in first}
    has_ends = not kinds.isdisjoint((BEGIN, COMMIT, ROLLBACK))
    if kinds.isdisjoint(STEPS) or not (has_ends or "txn" in fields):
        return None
    source = Records(name, data)
    lines = [(source.number, each) for each in map(_flat, _edn(source) if is_edn(data) else source)]
    records = [record for _, record in lines]
    fields = _fields(records, options)
    if missing := [field for field in fields.values() if not any(field in record for record in records)]:
        raise HistoryError(f"no record has the field {missing[0]}: correct --fields", name)
    log = _Log(source, fields, options, records)
    try:
        statements = [*log.statements(lines)]
    except HistoryError:
        if has_ends or ("fields", "txn") in options:
            raise
        return None  # other operations, of which the general reader asks whether the field groups them
    ids = [(each.session, each.txn) for each in statements if each.txn is not None]
    if not has_ends and len({*ids}) == len(ids) and ("fields", "txn") not in options:
        return None
    unused = tuple(dict.fromkeys(field for record in records for field in record if field not in fields.values()))
    if fields.keys().isdisjoint(("client", "txn")) and any(("none", each) not in options for each in unused):
        advice = f"say --fields client=FIELD or txn=FIELD, or none={'+'.join(unused)} if there is one session"
        raise HistoryError(f"no field says whose a statement is: {advice}", name)
    warnings = [*source.warnings, *sorted(log.table.warnings), *_passed_over(unused, options, name)]
    history = history_of(statements, name, warnings, unit=log.unit)
    named = {meaning: (field,) for meaning, field in fields.items()}
    return history.with_source(reading=Reading(fields=named | {"none": unused}, records=len(records)))


def _passed_over(unused: Sequence[str], options: Options, path: str) -> Iterator[str]:
    """A warning for unknown fields. Raises HistoryError for one that changes what a statement means."""
    fields = [each for each in unused if ("none", each) not in options]
    for field in fields:
        if stem(field) in ("limit", "offset", "ifmatch", "ifnonematch", "condition") or "expected" in suggested(field):
            advice = f"if it changes no result, say --fields none={field}"
            raise HistoryError(f"statements with the field {field} cannot be judged: {advice}", path)
    if unknown := [each for each in fields if stem(each) not in HARMLESS | MACHINES and not suggested(each)]:
        yield f"these fields are not known, and were passed over: {', '.join(unknown)}"


def _beginning(data: bytes) -> list[Record]:
    found: list[Record] = []
    with suppress(HistoryError, RecursionError):
        text = data[:SIZE].decode(errors="ignore").encode()
        found.extend(map(_flat, islice(_edn(Source("", text)), BEGINNING) if is_edn(data) else beginning(data)))
    return found


def _edn(source: Source) -> Iterator[Record]:
    """The maps in a text of EDN. Their numbers stand in for those of lines."""
    forms = edn.read(source.path, 1, source.text())
    maps = (each for form in forms for each in (form if isinstance(form, list | tuple) else (form,)))
    for source.number, form in enumerate(maps, 1):
        if not isinstance(form, dict):
            raise source.blame("a statement is a map with fields")
        yield {str(value_of(name)): value for name, value in form.items()}


def _flat(record: Record) -> Record:
    """The record with the values that histories have. An object of rows becomes a list of pairs."""
    whole = {name: each for name, each in record.items() if isinstance(each, dict) and _holds_rows(str(name))}
    fields = fields_of({name: each for name, each in record.items() if name not in whole})
    return {name: value_of(each) for name, each in (*fields, *whole.items())}


def _holds_rows(name: str) -> bool:
    return name == "rows" or not suggested(name).keys().isdisjoint(("value", "output"))


def _fields(records: Sequence[Record], options: Options) -> dict[str, str]:
    """The field that has each meaning."""
    found = {meaning: name.partition(":")[0] for (flag, meaning), name in options.items() if flag == "fields"}
    names = [name for name in dict.fromkeys(n for each in records for n in each) if ("none", name) not in options]

    def values(name: str) -> list[Any]:
        return [each[name] for each in records if each.get(name) is not None]

    def fits(meaning: str, name: str) -> bool:
        if meaning == "f":
            return any(_kind(each, options) in STEPS for each in values(name)[:BEGINNING])
        if meaning == "type":
            return any(isinstance(each, str) and normal(each)[0] in INVOKE for each in values(name)[:BEGINNING])
        if meaning == "outcome":
            is_answer = not suggested(name).keys().isdisjoint(("output", "value"))
            are_words = all(isinstance(each, str) and known_meaning(each) for each in values(name))
            return ((are_words and bool(values(name))) or not is_answer) and not fits("type", name)
        return True

    for meaning in (*NAMES, *SHARED):
        own = [name for name in names if normal(name)[0] in NAMES.get(meaning, ())]
        others = sorted((n for n in names if meaning in suggested(n)), key=lambda name: suggested(name)[meaning])
        free = (name for name in (*own, *others) if name not in found.values() and fits(meaning, name))
        if meaning not in found:
            found[meaning] = next(free, "")
    return {meaning: name for meaning, name in found.items() if name}


def _kind(name: object, options: Options) -> str | None:
    """The kind of a statement, by its name or by the first word of its SQL."""
    if not isinstance(name, str):
        return None
    name = options.get(("f", name), name)
    return _KINDS.get(normal(name)[0]) or _KINDS.get(operation(name)) or sql.kind_of(name)


class _Log:
    def __init__(self, source: Source, fields: Mapping[str, str], options: Options, records: Sequence[Record]) -> None:
        self.source, self.fields, self.options = source, fields, options
        self.times = ("call", "return") if {"call", "return"} <= fields.keys() else ()
        if "type" in fields and "time" in fields:
            self.times = ("time", "time")
        times = [each.get(fields[meaning]) for each in records for meaning in self.times[:1]]
        said = (options.get(("fields", each), "").partition(":")[2] or normal(fields[each])[1] for each in self.times)
        self.unit = UNITS.get(next(said, "") or unit_of([each for each in times if each is not None]), 1)
        self.table = sql.Table()
        self.has_tables = len({each.get(fields.get("table", "")) for each in records} - {None}) > 1

    def statements(self, lines: Sequence[tuple[int, Record]]) -> Iterator[Statement]:
        """The statements in the order of their calls. An invocation and its completion are one."""
        calls: list[tuple[int, Record, Record | None]] = []
        waiting: dict[object, int] = {}
        for place, (line, record) in enumerate(lines):
            said = {meaning: record.get(field) for meaning, field in self.fields.items()}
            if "initial" in record and said["f"] is None:
                raise HistoryError("give the first values of a log of statements with --initial", self.source.path)
            who = said.get("client", said.get("txn"))
            if "type" not in said:
                calls.append((line, said, said))
            elif normal(str(said["type"]))[0] in INVOKE:
                waiting[who] = len(calls)
                calls.append((line, {"time": place, **said}, None))
            elif who in waiting:
                at = waiting.pop(who)
                calls[at] = *calls[at][:2], {"time": place, "outcome": said["type"], **said}
            elif who != "nemesis":
                raise HistoryError("this completion has no invocation", self.source.path, line)
        self.times = ("time", "time") if "type" in self.fields else self.times
        for line, asked, answer in calls:
            try:
                yield self._statement(line, asked, answer)
            except HistoryError as error:
                raise HistoryError(error.reason, self.source.path, line) from None

    def _statement(self, line: int, asked: Record, answer: Record | None) -> Statement:
        name, said = asked["f"], asked | {meaning: each for meaning, each in (answer or {}).items() if each is not None}
        kind = _kind(name, self.options)
        if kind is None:
            known = "begin, commit, rollback, read, write, append, delete or scan"
            raise HistoryError(f"{str(name)[:40]!r} is no statement that is known: say with --f whether it is {known}")
        call = return_ = None
        if self.times:
            call, end = nanoseconds(asked[self.times[0]], self.unit), answer and answer[self.times[1]]
            return_ = None if never_came(end) else nanoseconds(end, self.unit)
        outcome = "info" if self.times and return_ is None and kind != BEGIN else self._outcome(kind, said)
        steps = self._steps(kind, name, said, outcome) if kind in STEPS else ()
        if self.has_tables:
            if any(f == SCAN for f, _, _ in steps):
                raise HistoryError("scans are read for one table: make the table a part of keys and bounds")
            steps = tuple((f, (said["table"], key), value) for f, key, value in steps)
        error = said.get("error") if outcome != "ok" else None
        return Statement(line, said.get("client"), said.get("txn"), kind, steps, outcome, call, return_, error)

    def _outcome(self, kind: str, said: Record) -> Outcome:
        """A statement with an error may have had its effect, unless the error says that it was refused."""
        if not said.get("error") and said.get("outcome") is None:
            said = said | {"error": _error_in(said.get("output", said.get("value") if kind == COMMIT else None), kind)}
        error = None if known_meaning(said.get("error")) in ("null", "ok") or not said.get("error") else said["error"]
        word = said.get("outcome") if error is None else error
        meaning = self.options.get(("answers", str(word))) or known_meaning(word)
        if meaning in ("ok", "null", "absent"):
            return "ok"
        if meaning == "fail" or ("answers", str(word)) in self.options:
            return "fail" if meaning == "fail" else "info"
        if re.search(_REFUSED, str(word)) and not re.search(_UNSURE, str(word)):
            return "fail"
        if error is None and meaning is None:
            raise HistoryError(f"the outcome {word!r} is not known: say --answers {word}=ok, =fail or =info")
        return "info"

    def _steps(self, kind: str, name: str, said: Record, outcome: Outcome) -> tuple[Any, ...]:
        is_read = kind in ("r", SCAN)
        values = ("output", "value", "rows") if is_read else ("input", "value")
        if is_read and type(said.get("rows")) is int:  # their number says nothing that the result does not
            said = said | {"rows": None if said["rows"] else ()}
            if said["rows"] is None and said.get("output") is None and said.get("value") is None:
                raise HistoryError("this read found rows, but no field has them: name it with --fields output=FIELD")
        is_sql = sql.kind_of(name) is not None and " " in name.strip()
        if self.fields.keys().isdisjoint(values) and (is_read or (kind != DELETE and not is_sql)):
            what = "results of reads" if is_read else "values of writes"
            raise HistoryError(f"no field has the {what}: name it with --fields {values[0]}=FIELD")
        value = next((said[each] for each in values if said.get(each) is not None), None)
        if is_sql:
            results = [_decoded(said[each]) for each in ("rows", "output", "value") if said.get(each) is not None]
            result = next((each for each in results if isinstance(each, tuple)), results[0] if results else None)
            result = 0 if not is_read and result in ("UPDATE 0", "DELETE 0") else result
            return self.table.steps(name, None if is_read and outcome != "ok" else result, outcome)
        key = said.get("key")
        if kind == SCAN or (kind == "r" and key is None and any(said.get(each) for each in ("low", "high", "where"))):
            bounds = _decoded(key) if isinstance(_decoded(key), tuple) else (said.get("low", key), said.get("high"))
            if bounds == (key, None) != (None, None) and "high" not in said:
                raise HistoryError("a scan has [LOW, HIGH] as its key, or the fields low and high")
            return ((SCAN, (*bounds, said["where"]) if said.get("where") else bounds, _decoded(value) or ()),)
        if "key" not in said and isinstance(value, tuple) and len(value) == 2:
            key, value = value  # as Jepsen has it
        elif key is None:
            raise HistoryError(f"this {name} has no key: name the field of keys with --fields key=FIELD")
        if said.get("where"):
            raise HistoryError(f"this {name} has a predicate: record a scan, and a step for each row that it changed")
        if outcome == "ok" and not is_read and 0 in (said.get("rows"), kind != DELETE or said.get("output")):
            return () if name.lower() == "insert" else (("r", key, None),)  # it found a row, or none to change
        return ((kind, key, None if kind == DELETE else value),)


def _error_in(result: object, kind: str) -> str | None:
    """The error that stands in the place of a result. A read may also find any text."""
    if kind in ("r", SCAN):
        return result if isinstance(result, str) and re.match(r"ERROR\b", result) else None
    if isinstance(result, str) or (kind == COMMIT and result is False):
        return str(result) if known_meaning(result) in ("fail", "info") or re.search(_REFUSED, str(result)) else None
    return None


def _decoded(cell: Any) -> Any:
    """The value in a cell that may hold JSON."""
    with suppress(msgspec.DecodeError, RecursionError):
        return value_of(msgspec.json.decode(cell)) if isinstance(cell, str) and cell[:1] in "[{" else cell
    return cell
