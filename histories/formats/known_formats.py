"""The constant readings of formats that are known exactly. Native code reads their files if these are plain."""

import re
from array import array
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import chain, compress, islice
from typing import TYPE_CHECKING, Any, Final

import msgspec
from msgspec.structs import replace

from splitbrain.errors import HistoryError
from splitbrain.support.units import SECOND

from ..column_functions import distinct, picked, rows_with
from ..columns import NO_TIME, Columns
from ..history import History
from ..labels import Labels
from ..operation import is_of_lock
from ..reading import Reading
from ..value import to_value
from .field_names import HARMLESS, LONGEST_GROUP, NUMBERED_SPACES, SPACES, names_transaction, stem, suggested
from .notations.lines import Record, connect_errors
from .rows import plain
from .rows.numbering import recoded, split_warnings
from .vocabulary import CHANGING, READING, UNITS, operation

if TYPE_CHECKING:
    from .rows.table import Table

_JEPSEN: Final = {"client": "process", "type": "type", "f": "f", "key": "key", "value": "value"}
_PAIRED: Final = {"client": "client", "f": "op", "input": "in", "output": "out", "call": "call", "return": "return"}
_FIELDS: Final = {
    "paired": _PAIRED | {"key": "key"},
    "etcd": _PAIRED | {"unknown": "unknown"},
    "events": _JEPSEN | {"time": "t"},
}
_OF_CLIENTS: Final = ("final?", "exception", "poll-ms", "seek-to-beginning?", "rebalance-log")
"""Fields that only steer or describe Jepsen's clients. Its history.txt does not have them."""
_NODE, _FIELD = 2, 8
"""Where a text stands in a file: see `Place` in foreign.hpp."""

_FILLED: Final = rb"""(?!(?i:null|nil|false|0\b(?!\.)|-1|"(?:none|null|nil|n/?a|-|)"))("[^"]*"|[^,}\s]*)"""
"""The value of a field, unless it stands for nothing."""


def constant(format: str, records: int, unused: Iterable[str] = ()) -> Reading:
    """The reading of a format that is known exactly."""
    fields = {meaning: (name,) for meaning, name in _FIELDS.get(format, _JEPSEN | {"time": "time"}).items()}
    return Reading(format, {**fields, "none": tuple(unused)}, records=records)


def history_of(table: "Table", unused: Iterable[str] = ()) -> History:
    """The history in records of a known format. Raises `HistoryError`."""
    from .application.operations import operations_of  # plain files do not need it

    shown = constant(table.format, len(table.lines), unused)
    named = {**shown.fields, **{name: (name,) for name in ("index", "node", "error", "stated")}}
    fields = {meaning: names for meaning, names in named.items() if meaning != "none" and names[0] in table}
    reading = replace(shown, fields=fields, invocations=("invoke",) if "type" in fields else ())
    return (operations_of(reading, table) if table.lines else History()).with_reading(shown)


def is_complete(history: History, format: str, unused: Iterable[str]) -> bool:
    """Whether the constant reading explains the whole history: no other field can matter, and inputs are plain."""
    columns = history.columns
    values, kinds = columns.values, {f: operation(str(columns.values[f])) for f in distinct(columns.f)}
    harmless = HARMLESS | ({"exception", "final"} if format in ("jepsen", "elle") else set())
    if unknown := [each for each in unused if stem(each) not in harmless and each not in _OF_CLIENTS]:
        has_keys = any(columns.key) or not {"txn", "transfer"}.isdisjoint(kinds.values())
        is_named = any(suggested(each) or stem(each) in SPACES | NUMBERED_SPACES for each in unknown)
        if format != "jepsen" or is_named or not (has_keys and any(columns.input) and any(columns.output)):
            return False
    for f, kind in [each for each in kinds.items() if each[1] in ("cas", "transfer", "read", "get", "dequeue", "pop")]:
        rows = rows_with(columns.f, {f})
        inputs: Any = [values[each] for each in distinct(picked(columns.input, rows)) if each or kind not in READING]
        if kind not in READING and not all(_are_parts(each, kind) for each in inputs):
            return False
        if kind in READING and inputs and format != "jepsen":
            are_keys = all(len(each) <= 1 if type(each) is tuple else each and type(each) is str for each in inputs)
            are_accounts = "transfer" in kinds.values() and len(inputs) == 1 and any(picked(columns.output, rows))
            if are_keys or (format == "paired" and inputs != [""] and not are_accounts):  # they may be answers
                return False
    return True


def may_qualify(data: bytes, format: str, history: History, unused: Iterable[str]) -> bool:
    """Whether an unused field may be a condition of writes or the id of a transaction, so that its values count."""
    kinds = {f: operation(f) for f in history.columns.functions}
    if CHANGING.isdisjoint(kinds.values()) or "txn" in kinds.values():
        return False
    reads = b"|".join(re.escape(f.encode(errors="replace")) for f, kind in kinds.items() if kind in READING)
    for field in (each for each in unused if each not in _OF_CLIENTS):
        name = re.escape(field.encode(errors="replace"))
        entry = (rb":%s[\s,]++" if format == "jepsen" else rb'"%s"\s*:\s*+') % name + _FILLED
        found = ((each[1], _line_at(data, each.start())) for each in re.finditer(entry, data))
        asked = (each for each in found if format == "paired" or b"invoke" in each[1])
        if not (first := [*islice(asked, 1000)]):
            continue
        is_repeated = 1 < len(first) / len({value for value, _ in first}) <= LONGEST_GROUP
        is_read = reads and any(re.search(rb'[":](?:%s)\b' % reads, line) for _, line in chain(first, asked))
        if not is_read or is_repeated or (format == "jepsen" and stem(field) not in HARMLESS):
            return True
    return False


def _may_answer(data: bytes, format: str, history: History, unused: Iterable[str]) -> bool:
    """Whether only reads have an unused field of a file of whole operations, so that it may hold their answers."""
    reads = [re.escape(f.encode(errors="replace")) for f in history.columns.functions if operation(f) in READING]
    if format != "paired" or not reads:
        return False
    is_read = re.compile(b'"(?:%s)"' % b"|".join(reads)).search
    entries = (re.finditer(b'"%s"' % re.escape(field.encode(errors="replace")), data) for field in unused)
    return any(all(is_read(_line_at(data, each.start())) for each in found) for found in entries)


def _line_at(data: bytes, place: int) -> bytes:
    """The line around this place, or the part of it that is near."""
    before, after = data[max(place - 500, 0) : place], data[place : place + 500]
    return before.rpartition(b"\n")[2] + after.partition(b"\n")[0]


def _are_parts(value: Any, kind: str) -> bool:
    """Whether this is the list of the inputs of a cas or a transfer, and no map of them."""
    if type(value) is not tuple or not value or (kind == "cas" and len(value) != 2):
        return False
    return type(value[0]) is not tuple or not all(type(v) is tuple and len(v) == 2 and type(v[0]) is str for v in value)


def read_natively(data: bytes, format: str) -> History | None:
    """The history in a file of this format; None if it is not plain, or if anything in it is wrong."""
    found = plain.read(format, data) if format in ("paired", "events", "jepsen", "elle") else ()
    with suppress(*plain.NOT_PLAIN):
        if found and (read := (_of_jepsen if format in ("jepsen", "elle") else _of_lines)(found, data, format)):
            history, reading = read
            unused = [each for each in reading.fields["none"] if not _is_inert(data, each, history.columns, reading)]
            may_count = may_qualify(data, format, history, unused) or _may_answer(data, format, history, unused)
            if is_complete(history, format, unused) and not may_count:
                return history.with_reading(reading)
    return None


def _is_inert(data: bytes, field: str, columns: Columns, reading: Reading) -> bool:
    """Whether an unknown field of JSON tells no operations apart: all records have one value, or each has its own."""
    is_unknown = stem(field) not in HARMLESS and suggested(field).keys() <= {"id", "index", "remark"}
    is_unknown &= not names_transaction(field)
    if not is_unknown or reading.format == "jepsen" or not (any(columns.input) and any(columns.output)):
        return False
    entry = re.compile(b'"%s": ?(?:"[^"]*"|[0-9]+[,}])' % re.escape(field.encode()))
    if (first := entry.search(data)) and data.count(first[0]) == reading.records:
        return True
    may_be_id = reading.format == "paired" and "remark" not in suggested(field)
    return may_be_id and len({*entry.findall(data)}) == reading.records > 3


def _of_lines(found: Any, data: bytes, format: str) -> tuple[History, Reading] | None:
    raw, places, after_unknown, while_open, unconnected, coarse, continued = found
    columns, others = _tidy(plain.to_columns(raw), after_unknown), plain.others(data, raw)
    placed = [*compress(zip(places, columns.values, strict=False), places)]
    if not all(isinstance(value, str | None) or place == _NODE for place, value in placed) or "" in columns.functions:
        return None
    events = 2 * len(columns) - (0 if columns.outcomes == {0} else columns.completed.count(NO_TIME))
    columns, unit = _in_nanoseconds(columns, events) if columns.invoked[0] >= SECOND else (columns, 1)
    warnings = [*split_warnings(after_unknown, while_open), *connect_errors(unconnected)]
    labels = Labels("numbers", unit, clients=_continued(continued))
    unused = [str(value) for place, value in placed if place & _FIELD]
    if others:  # the fields of the nemesis do not count
        unused = [each for each in unused if data.count(name := f'"{each}"'.encode()) != b"".join(others).count(name)]
    if format == "paired":
        history = History.from_columns(columns, (), warnings, coarse=bool(coarse)).with_labels(labels)
        is_unanswered = columns.outcomes == {2} and unused  # another field may hold the returns
        return None if is_unanswered else (history, constant(format, len(columns), unused))
    from .jepsen import nemesis, value_conventions

    lines = [_fault(each, each.get("t"), unit) for each in map(msgspec.json.decode, others)]
    said = History.from_columns(columns, nemesis.faults(lines, once=True), warnings)
    history = value_conventions.understood(said, (), True).with_labels(labels)
    return history, constant(format, events + len(lines) + unconnected, unused)


def _continued(column: bytes) -> tuple[tuple[int, int], ...]:
    """Each fresh process, with the process of the file that it continues."""
    numbers = array("q", column)
    return tuple(zip(numbers[::2], numbers[1::2], strict=True))


def _fault(line: Record, time: Any, unit: int = 1) -> tuple[str, Any, int]:
    """The name, the value and the time of a line of the nemesis. Raises one of `NOT_PLAIN` if the time is none."""
    return str(line.get("f") or line["type"]), line.get("value"), msgspec.convert(time, int) * unit


def _in_nanoseconds(columns: Columns, events: int) -> tuple[Columns, int]:
    """The columns with times in nanoseconds, and the unit that they had. The first time is the least."""
    from .notations.times import unit_between

    unit = UNITS[unit_between(columns.invoked[0], max(columns.invoked[-1], max(columns.completed)), events)]
    times = {name: getattr(columns, name) for name in ("invoked", "completed") if unit > 1}
    scaled = {name: array("q", [t if t == NO_TIME else t * unit for t in each]) for name, each in times.items()}
    return replace(columns, **scaled), unit


def _of_jepsen(found: Any, data: bytes, format: str) -> tuple[History, Reading] | None:
    from .jepsen import nemesis, value_conventions
    from .notations import edn, forms

    raw, after_unknown, while_open, stated, untold, others, flags, continued = found
    values, places = [*(columns := plain.to_columns(raw)).values], array("q", untold)
    texts = [data[begin:end].decode() for begin, end in zip(places[1::3], places[2::3], strict=True)]
    for number, form in zip(places[::3], edn.read("", 1, "\n".join(texts)), strict=True):  # what JSON cannot say
        values[number] = to_value(forms.value_of(form))
    columns, has_times, has_keys = _tidy(replace(columns, values=values), after_unknown), flags & 1, flags & 2
    if format == "elle" and has_times and min(columns.invoked) >= SECOND:  # they may be since 1970, in any unit
        return None
    places, lines = array("q", raw[-2]), []
    for begin, end, position in zip(places[::3], places[1::3], places[2::3], strict=True):
        named = {f":{n}": v for n, v in msgspec.json.decode(data[begin:end]).items()} if format == "elle" else None
        line = forms.record_of(named or edn.read("", 1, data[begin:end].decode())[0])
        lines.append(_fault(line, line.get("time") if has_times else position))
    records = 2 * len(columns) - columns.completed.count(NO_TIME) + len(lines)
    said = History.from_columns(columns, nemesis.faults(lines), split_warnings(after_unknown, while_open))
    unused = (name.lstrip(":") for name in others.split())
    labels = Labels("nanoseconds" if has_times else "positions", clients=_continued(continued))
    return value_conventions.understood(said, stated, bool(has_keys)).with_labels(labels), constant(
        format, records, unused
    )


def _tidy(columns: Columns, after_unknown: Sequence[int]) -> Columns:
    """The columns with texts for all nodes and errors, and with valid keys. Raises `HistoryError` if not plain."""
    if not len(columns) or 0 in distinct(columns.f) or (after_unknown[0] and any(map(is_of_lock, columns.functions))):
        raise HistoryError("native code knows no operations without names, and no holders of locks")
    if plain.has_texts(columns) and all(type(columns.values[key]) in (int, str) for key in distinct(columns.key) - {0}):
        return columns
    from .notations.forms import key_of, text_of

    for name in ("node", "error"):
        columns = recoded(columns, name, lambda value: value if value is None else text_of(value))
    return recoded(columns, "key", key_of)
