"""Loads files whose field names are known in advance, which avoids the slow inference of a field mapping.

    paired    {"client": 0, "op": "write", "in": 5, "call": 10, "return": 20}
    events    {"process": 0, "type": "invoke", "f": "write", "value": 5, "t": 10}; `elle` has `time` instead of `t`
    jepsen    {:process 0, :type :invoke, :f :write, :value 5, :time 10}

`read_natively` is the fast path for *plain* files, which use only the syntax that the C++ reader supports. `history_of`
converts records that Python has parsed. An extra field such as `status` may change the verdict, so a file with any
extra field needs inference after all. So does a file with unusual values (`has_usual_values`).

Columns hold indices into `columns.values`, where 0 is null, and outcome 0 is `ok`. `history.reading` is the field
mapping, and its `fields["none"]` lists the extra fields.
"""

from array import array
from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from itertools import chain, compress, count
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from splitbrain.errors import HistoryError
from splitbrain.support.units import SECOND

from ..column_functions import distinct, rows_with, take_rows
from ..columns import NO_TIME, Columns
from ..field_mapping import OWN, FieldMapping
from ..history import History
from ..labels import Labels
from ..operation import is_lock_operation
from ..process_splits import ProcessSplits
from ..value import to_value
from .error_texts import hints_at_missing, is_silent_on_key
from .parsers.lines import Record, connect_error_warnings
from .rows import plain
from .rows.lazy_values import lazily_decoded
from .rows.numbering import recoded
from .vocabulary import NEMESIS, READ_OPS, UNITS, operation
lazy from .jepsen import nemesis, value_conventions
lazy from .mapping.layout import functions_of
lazy from .mapping.operations import operations_of
lazy from .parsers import edn, forms
lazy from .parsers.forms import key_of, text_of
lazy from .parsers.times import unit_between
lazy from .rows.table import Table

_JEPSEN: Final = {"client": "process", "type": "type", "f": "f", "key": "key", "value": "value"}
_PAIRED: Final = {"client": "client", "f": "op", "input": "in", "output": "out", "call": "call", "return": "return"}
_FIELDS: Final = {
    "paired": _PAIRED | {"key": "key"},
    "etcd": _PAIRED | {"unknown": "unknown"},
    "events": _JEPSEN | {"time": "t"},
}
JEPSEN_CLIENT_FIELDS: Final = ("final?", "final", "exception", "poll-ms", "seek-to-beginning?", "rebalance-log")
"""Fields that only steer or describe Jepsen's clients. Its history.txt does not have them."""
_HEAD_BYTES: Final = 1 << 18
_NODE, _FIELD = 2, 8
"""Bit flags for a value that occurs as a node, or as the name of an extra field. They match `Role` in foreign.hpp."""


def fixed_mapping(format: str, records: int, unused: Iterable[str] = ()) -> FieldMapping:
    """Return the fixed field mapping of a known format."""
    fields = {meaning: (name,) for meaning, name in _FIELDS.get(format, _JEPSEN | {"time": "time"}).items()}
    return FieldMapping(format, {**fields, "none": tuple(unused)}, records=records)


def history_of(table: Table, unused: Iterable[str] = (), *, for_own_model: bool = False) -> History:
    """The history in records of a known format. Raises `HistoryError`."""
    reported_mapping = fixed_mapping(table.format, len(table.lines), unused)
    named = {**reported_mapping.fields, **{name: (name,) for name in ("index", "node", "error", "stated")}}
    fields = {meaning: names for meaning, names in named.items() if meaning != "none" and names[0] in table}
    mapping = replace(reported_mapping, fields=fields, invocations=("invoke",) if "type" in fields else ())
    if for_own_model and table.lines:
        mapping = replace(mapping, names=dict.fromkeys(functions_of(mapping, table), OWN))
    return (operations_of(mapping, table) if table.lines else History()).with_reading(reported_mapping)


def has_extra_fields(format: str, unused: Iterable[str]) -> bool:
    """Return whether one of the fields that the fixed mapping does not use is foreign to the format."""
    return any(format != "jepsen" or field not in JEPSEN_CLIENT_FIELDS for field in unused)


def has_usual_values(history: History) -> bool:
    """Return whether the inputs and errors have the forms that the history's fixed mapping expects."""
    columns = history.columns
    mapping = history.reading or FieldMapping()
    for kind, inputs in _inputs(columns, ("cas", "transfer")).items():
        if not all(_are_parts(value, kind) for value in inputs):
            return False
    if mapping.format in ("events", "elle") and _may_have_results_in_errors(columns):
        return False
    if mapping.format != "paired" and _has_keys_in_maps(columns):
        return False
    return mapping.format == "jepsen" or not _has_read_inputs(columns, mapping.format)


def _has_keys_in_maps(columns: Columns) -> bool:
    """Return whether a read's input is a map such as `{:key "x"}`, which holds record fields rather than a value."""
    inputs = (value for found in _inputs(columns, ("read", "get")).values() for value in found)
    return any(type(value) is tuple and value and not _are_parts(value, "read") for value in inputs)


def _may_have_results_in_errors(columns: Columns) -> bool:
    """Mirrors `_infer_errors_of_typed_events`: a read has an error that may say "not found"."""
    if columns.outcomes == {0}:
        return False
    reads = {f for f in distinct(columns.f) if operation(str(columns.values[f])) in READ_OPS}
    errors = [*map(columns.values.__getitem__, distinct(take_rows(columns.error, rows_with(columns.f, reads))) - {0})]
    if all(map(is_silent_on_key, errors)):
        return False
    # If no successful read returns null, the recorder may report missing keys as errors.
    rows = zip(columns.f, columns.outcome, columns.output, strict=True)
    return any(map(hints_at_missing, errors)) or not any(f in reads and not outcome and not v for f, outcome, v in rows)


def _inputs(columns: Columns, kinds: Container[str]) -> dict[str, list[Any]]:
    """The distinct inputs of the operations of each of these kinds."""
    inputs: dict[str, list[Any]] = {}
    for f in distinct(columns.f):
        if (kind := operation(str(columns.values[f]))) in kinds:
            numbers = distinct(take_rows(columns.input, rows_with(columns.f, {f})))
            inputs.setdefault(kind, []).extend(map(columns.values.__getitem__, numbers))
    return inputs


def _has_read_inputs(columns: Columns, format: str) -> bool:
    """Whether a read has an input, which may be its key or its response. Go writes an empty text for none."""
    by_kind = _inputs(columns, ("read", "get", "dequeue", "pop"))
    inputs = {*chain(*by_kind.values())} - {None, ""}
    if format == "elle" and all(type(value) is tuple and value[1:] == (None,) for value in inputs):
        return False  # `[key null]` is Jepsen's convention.
    if len(inputs) == 1 and "transfer" in map(operation, columns.functions):
        # A bank's reads may list its accounts, if the balances are in the outputs.
        reads = {f for f in distinct(columns.f) if operation(str(columns.values[f])) in by_kind}
        return not any(take_rows(columns.output, rows_with(columns.f, reads)))
    return bool(inputs)


def _are_parts(value: Any, kind: str) -> bool:
    """Return whether the value is a positional argument list for this kind, rather than a map."""
    if type(value) is not tuple or not value or (kind == "cas" and len(value) != 2):
        return False
    # A map is stored as (name, value) pairs.
    return type(value[0]) is not tuple or not all(type(v) is tuple and len(v) == 2 and type(v[0]) is str for v in value)


def read_natively(data: bytes, format: str, *, ignore_extra_fields: bool = False) -> History | None:
    """Read the file with native code. Return None if it is not plain, has errors or needs inference.

    Pass `ignore_extra_fields` once inference has shown that those of a Jepsen file do not matter.
    """
    if format not in ("paired", "events", "jepsen", "elle"):
        return None
    if not ignore_extra_fields and _begins_with_extra_field(data, format):
        return None
    native_result = plain.read(format, data)
    if not native_result:
        return None
    is_jepsen = format in ("jepsen", "elle")
    if is_jepsen and not ignore_extra_fields and has_extra_fields(format, _NativeJepsen(*native_result).unused):
        return None
    convert = _from_jepsen if is_jepsen else _from_json_lines
    with suppress(*plain.NOT_PLAIN):
        if converted := convert(native_result, data, format):
            history, mapping = converted
            history = history.with_reading(mapping)
            return history if has_usual_values(history) else None
    return None


def _begins_with_extra_field(data: bytes, format: str) -> bool:
    """Whether the start of the file shows an extra field, which saves reading all of it in vain."""
    if format in ("jepsen", "elle"):
        head = plain.read(format, data[: data.find(b"\n", _HEAD_BYTES) + 1])
        return bool(head) and has_extra_fields(format, _NativeJepsen(*head).unused)
    known = {*_FIELDS[format].values(), "node", "index", "error"}
    with suppress(*plain.NOT_PLAIN):
        record = msgspec.json.decode(data[: data.find(b"\n") + 1], type=dict)
        return record.get("process") != NEMESIS and not known.issuperset(record)
    return False


def _from_json_lines(native_result: Any, data: bytes, format: str) -> tuple[History, FieldMapping] | None:
    """Convert the native result for a `paired` or `events` file. Return None if Python must read it instead."""
    # `usage_flags` is nonzero for each value that is a name, a node or an error. `unconnected` counts `connect-error`
    # lines. `coarse` is set if no total order can express the equal timestamps. For the rest, see `_NativeJepsen`.
    raw, usage_flags, after_unknown, while_open, unconnected, coarse, continued = native_result
    columns = _normalized(plain.to_columns(raw, lazily_decoded if format == "paired" else None), after_unknown)
    nemesis_lines = plain.other_lines(data, raw)
    flagged_values = [(usage_flags[number], columns.values[number]) for number in compress(count(), usage_flags)]
    names_are_strings = all(isinstance(value, str | None) or flags == _NODE for flags, value in flagged_values)
    if not names_are_strings or "" in columns.functions:
        return None
    event_count = 2 * len(columns) - (0 if columns.outcomes == {0} else columns.completed.count(NO_TIME))
    # Large times may be Unix times in another unit.
    columns, unit_ns = _in_nanoseconds(columns, event_count) if columns.invoked[0] >= SECOND else (columns, 1)
    splits = ProcessSplits(after_unknown, while_open)
    warnings = [*splits.warnings(), *connect_error_warnings(unconnected)]
    labels = Labels("numbers", unit_ns, clients=_continued_processes(continued))
    unused = [str(value) for flags, value in flagged_values if flags & _FIELD]
    if nemesis_lines:  # Drop the extra fields that occur only in nemesis lines.
        nemesis_text = b"".join(nemesis_lines)
        quoted = {name: f'"{name}"'.encode() for name in unused}
        unused = [name for name in unused if data.count(quoted[name]) != nemesis_text.count(quoted[name])]
    if unused:
        return None
    if format == "paired":
        history = History.from_columns(columns, (), warnings, coarse=bool(coarse))
        history = history.with_labels(labels).with_source(process_splits=splits)
        return history, fixed_mapping(format, len(columns))
    lines = [_fault(line, line.get("t"), unit_ns) for line in map(msgspec.json.decode, nemesis_lines)]
    raw_history = History.from_columns(columns, nemesis.faults(lines, once=True), warnings)
    history = value_conventions.apply_conventions(raw_history, (), True)
    history = history.with_labels(labels).with_source(process_splits=splits)
    return history, fixed_mapping(format, event_count + len(lines) + unconnected)


def _continued_processes(column: bytes) -> tuple[tuple[int, int], ...]:
    """Decode (new process number, process number in the file) pairs, for operations that moved to a new process."""
    numbers = array("q", column)
    return tuple(zip(numbers[::2], numbers[1::2], strict=True))


def _fault(line: Record, time: Any, unit_ns: int = 1) -> tuple[str, Any, int]:
    """Return a nemesis line's name, value and time. Raises one of `NOT_PLAIN` if the time is not an integer."""
    return str(line.get("f") or line["type"]), line.get("value"), msgspec.convert(time, int) * unit_ns


def _in_nanoseconds(columns: Columns, event_count: int) -> tuple[Columns, int]:
    """Convert times to nanoseconds, and also return their original unit. The first time must be the earliest."""
    unit = UNITS[unit_between(columns.invoked[0], max(columns.invoked[-1], max(columns.completed)), event_count)]
    times = {name: getattr(columns, name) for name in ("invoked", "completed") if unit > 1}
    scaled = {name: array("q", [t if t == NO_TIME else t * unit for t in column]) for name, column in times.items()}
    return replace(columns, **scaled), unit


class _NativeJepsen(NamedTuple):
    """The result of native code for a file in a format of Jepsen."""

    columns: Any
    after_unknown: Sequence[int]
    while_open: Sequence[int]
    """An operation moves to a new process if its predecessor has an unknown outcome, or is still open.

    Each field has the number of such moves and, if there are any, the line and the client of the first.
    """
    stated: Any
    """For each operation, whether its response was in an `:output` field."""
    unparsed_spans: bytes
    """(value index, start offset, end offset) for each value that needs the Python EDN parser."""
    other_fields: str
    flags: int
    """1 if all events have times, plus 2 if some have keys."""
    continued: bytes  # See `_continued_processes`.

    @property
    def unused(self) -> list[str]:
        return [name.lstrip(":") for name in self.other_fields.split()]


def _from_jepsen(native_result: Any, data: bytes, format: str) -> tuple[History, FieldMapping] | None:
    """Convert the native result for a `jepsen` or `elle` file. Return None if Python must read it instead."""
    result = _NativeJepsen(*native_result)
    columns = plain.to_columns(result.columns)
    values = [*columns.values]
    spans = array("q", result.unparsed_spans)
    texts = [data[begin:end].decode() for begin, end in zip(spans[1::3], spans[2::3], strict=True)]
    # Fill in the values that native code left to the EDN parser, because JSON cannot express them.
    for number, form in zip(spans[::3], edn.read("", 1, "\n".join(texts)), strict=True):
        values[number] = to_value(forms.value_of(form))
    columns = _normalized(replace(columns, values=values), result.after_unknown)
    has_times = result.flags & 1
    has_keys = result.flags & 2
    if format == "elle" and has_times and min(columns.invoked) >= SECOND:  # These may be Unix times in another unit.
        return None
    spans = array("q", result.columns[-2])  # (start offset, end offset, event position) of each nemesis line
    nemesis_lines = []
    for begin, end, position in zip(spans[::3], spans[1::3], spans[2::3], strict=True):
        from_json = {f":{n}": v for n, v in msgspec.json.decode(data[begin:end]).items()} if format == "elle" else None
        line = forms.record_of(from_json or edn.read("", 1, data[begin:end].decode())[0])
        nemesis_lines.append(_fault(line, line.get("time") if has_times else position))
    records = 2 * len(columns) - columns.completed.count(NO_TIME) + len(nemesis_lines)
    splits = ProcessSplits(result.after_unknown, result.while_open)
    raw_history = History.from_columns(columns, nemesis.faults(nemesis_lines), splits.warnings())
    labels = Labels("nanoseconds" if has_times else "positions", clients=_continued_processes(result.continued))
    history = value_conventions.apply_conventions(raw_history, result.stated, bool(has_keys))
    history = history.with_labels(labels).with_source(process_splits=splits)
    return history, fixed_mapping(format, records, result.unused)


def _normalized(columns: Columns, after_unknown: Sequence[int]) -> Columns:
    """Convert nodes and errors to strings, and normalize keys. Raises `HistoryError` if the file is not plain."""
    if (
        not len(columns)
        or 0 in distinct(columns.f)
        # Native code moved some operations to new processes, but a lock holder must keep its process.
        or (after_unknown[0] and any(map(is_lock_operation, columns.functions)))
    ):
        raise HistoryError("the native reader does not support unnamed operations or lock holders")
    if plain.has_texts(columns) and all(type(columns.values[key]) in (int, str) for key in distinct(columns.key) - {0}):
        return columns
    for name in ("node", "error"):
        columns = recoded(columns, name, lambda value: value if value is None else text_of(value))
    return recoded(columns, "key", key_of)
