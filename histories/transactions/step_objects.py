"""Converts JSON with one record for each transaction to records that the general loader reads.

{"session": 1, "start": 10, "end": 20, "ops": [{"t": "w", "k": "a", "v": 1}, {"t": "r", "k": "b", "v": null}]}
{"session": 1, "start": 10, "end": 20, "ops": [["w", "a", 1], ["r", "b", null]]}
{"session": 1, "start": 10, "end": 20, "reads": {"b": null}, "writes": {"a": 1}}

In each of these three forms, the reads and writes (*steps*) are replaced by the fields `"f": "txn"`, `output` (the
steps as lists, as in the second form) and `input` (the same, without the results of reads). If a second field such as
`results` repeats the steps, it becomes the `output`.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from ..formats.field_names import candidate_meanings, fields_suggesting, stem
from ..formats.parsers.records import decode_line
from .columns import APPEND, DELETE, READS, WRITES
from .step_lists import QUERIES, STEPS

NAMES: Final = {
    "f": ("f", "t", "op", "type", "kind", "action", "operation"),
    "key": ("key", "k", "variable", "var", "register", "name"),
    "value": ("value", "v", "val", "element", "list"),
    "version": ("version", "revision", "rev", "mod_revision", "commit_ts", "commit_timestamp"),
}
"""The accepted names for each field of a step."""

SETS: Final = {"reads": "r", "readset": "r", "writes": "w", "writeset": "w"}
"""The fields that list the reads or the writes of a transaction, without their order."""

EVENTS: Final = ("invoke", "ok", "fail", "info")

BEGINNING_BYTES: Final = 1 << 16

_Record = dict[str, Any]


def with_steps(data: bytes, output_field: str | None = None) -> bytes | None:
    """Rewrite JSON transactions as JSON Lines for the general reader. Return None if no rewriting applies.

    `output_field` is the field that the user has named for the responses.
    """
    if not _may_hold_steps(data) or _begins_with_usual_records(data):
        return None
    are_events = re.search(rb'"type"\s*:\s*"(?:invoke|ok)"', data[:1000])
    if are_events and not re.search(rb"\[\s*\{", data) and _are_steps_in_usual_fields(data[:BEGINNING_BYTES]):
        return None  # Elle's events and our own need no rewriting.
    whole_lines, _, last_line = data.rstrip().rpartition(b"\n")
    is_truncated = data[:1] == last_line[:1] == b"{" and not last_line.endswith(b"}")
    try:
        records = [*_lines(whole_lines if is_truncated else data)]
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return None
    if len(records) == 1 and not fields_suggesting("client", records[0]):
        return None  # Its lists hold the operations of the whole history.

    step_fields = {name for record in records for name, value in record.items() if _holds_steps(record, name, value)}
    are_read_write_sets = all(stem(name) in SETS for name in step_fields)
    result_field = None if are_read_write_sets else _result_field(records, step_fields, output_field)
    step_fields.discard(result_field)
    if not step_fields or (len(step_fields) > 1 and not are_read_write_sets):
        return None  # There are no steps, or the lists hold the operations of a client.
    if are_read_write_sets:  # Include the set fields that are always empty.
        step_fields = {name for record in records for name in record if stem(name) in SETS}

    lines = []
    for record in records:
        # Unless they are sets, there is only one field.
        steps = _of_sets(record, step_fields) if are_read_write_sets else _steps(record.get(min(step_fields)))
        if steps is None:
            return None
        other_fields = {name: value for name, value in record.items() if name not in step_fields}
        results = other_fields.pop(result_field, None) if result_field else steps
        transaction = _transaction(other_fields, steps, _steps(results) or results)
        lines.append(msgspec.json.encode(transaction) if record else b"")
    return b"\n".join([*lines, last_line] if is_truncated else lines)  # The general reader reports that line.


def _result_field(records: Sequence[_Record], step_fields: set[str], output_field: str | None) -> str | None:
    """Return the field that has the responses as steps, if another field has the requests."""
    names = {name for record in records for name in record}
    candidates = [output_field] if output_field else fields_suggesting("output", sorted(names))
    for name in candidates:
        if step_fields - {name} and any(_steps(record.get(name)) for record in records):
            return name
    return None


def with_steps_as_value(data: bytes) -> bytes | None:
    """Rename the field with the steps of EDN events, such as `:ops`, to `:value`. Return None for other data."""
    beginning = data[:BEGINNING_BYTES]
    if b":value" in beginning:
        return None
    fields = {*re.findall(rb"(:[\w-]+)\s+\[\s*\[:(?:r|read|w|write|append)\s", beginning)}
    if len(fields) != 1 or _is_usual_field(min(fields)[1:].decode()):
        return None
    return re.sub(rb"%s(?=\s+\[\s*\[:)" % re.escape(min(fields)), b":value", data)


def json_records(data: bytes) -> Iterator[_Record]:
    """The objects in an array, or in lines."""
    return filter(None, _lines(data))


def _may_hold_steps(data: bytes) -> bool:
    """Whether a record has a list of lists or objects, or an early one has `SETS`. This avoids parsing a long file."""
    first_list = data.find(b"[", max(0, data.find(b"{")))
    if first_list >= 0 and re.compile(rb"\[\s*[\[{]").search(data, first_list):
        return True
    return re.search(rb"(?i)(?:read|write)[ _-]?s", data[:BEGINNING_BYTES]) is not None


def _begins_with_usual_records(data: bytes) -> bool:
    """Whether the first lines have a `txn` with steps as its input and output, and nothing that needs rewriting.

    The manual asks for this form. Rewriting would replace both fields, so the rest of the file need not be parsed.
    """
    try:
        records = [*_lines(data[: data.find(b"\n", BEGINNING_BYTES) + 1 or None])]
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return False
    has_both = any(_has_steps_as("input", record) and _has_steps_as("output", record) for record in records)
    return has_both and not any(_holds_steps(record, *field) for record in records for field in record.items())


def _has_steps_as(meaning: str, record: _Record) -> bool:
    return "txn" in record.values() and any(_steps(record[name]) for name in fields_suggesting(meaning, record))


def _lines(data: bytes) -> Iterator[_Record]:
    """Yield the objects, with {} for each blank line or Markdown fence, so that line numbers are preserved."""
    if data.lstrip()[:1] == b"[":
        found = msgspec.json.decode(data)
    else:
        lines = (b"" if line.startswith(b"```") else line.strip() for line in data.splitlines())
        found = (decode_line(line) if line else {} for line in lines)
    for record in found:
        if not isinstance(record, dict):
            raise msgspec.DecodeError("no record")
        yield record


def _transaction(rest: _Record, steps: Sequence[Sequence[Any]], results: Any) -> _Record:
    """The record with its steps in the fields that the general loader knows."""
    if rest.get("type") in EVENTS:
        process = {} if fields_suggesting("client", rest) else {"process": 0}
        return {"f": "txn", **process, **rest, "value": results or steps or None}
    if not steps and not fields_suggesting("call", rest) and not fields_suggesting("client", rest):
        return rest  # a header, or a note
    if type(rest.get("committed")) is bool and "success" not in rest:
        rest["success"] = rest.pop("committed")
    # The input omits the results of reads. `more` is the value, and perhaps its version.
    request = [[f, key, None, *more[1:]] if STEPS[f] in QUERIES else [f, key, *more] for f, key, *more in steps]
    return {"f": "txn", **rest, "input": request, "output": results}


def _holds_steps(record: _Record, name: str, value: Any) -> bool:
    """Return whether the field has steps that need rewriting. The general reader handles lists in a `txn` record."""
    if not value or not isinstance(value, list | dict):
        return False
    if stem(name) in SETS:
        return _pairs(value) is not None
    if isinstance(value, dict) or _steps(value) is None:
        return False
    is_known = ("txn" in record.values() or record.get("type") in EVENTS) and _is_usual_field(name)
    return isinstance(value[0], dict) or not is_known


def _is_usual_field(name: str) -> bool:
    return not candidate_meanings(name).keys().isdisjoint(("value", "input", "output"))


def _are_steps_in_usual_fields(text: bytes) -> bool:
    names = {*re.findall(rb'"(\w+)"\s*:\s*\[\s*\[', text)}
    return not names or any(_is_usual_field(name.decode()) for name in names)


def _steps(value: Any) -> list[Sequence[Any]] | None:
    """Convert a value to a list of steps, or return None if it is not one. Null is a transaction without steps."""
    if not isinstance(value, list):
        return [] if value is None else None
    steps = [*map(_step, value)]
    return steps if all(steps) else None


def _step(value: Any) -> Sequence[Any]:
    """Convert an object or a list to a step. Return () if it is not one, for example if it also has timestamps."""
    if isinstance(value, list):
        return [_name(value[0]), *value[1:]] if 2 <= len(value) <= 4 and _name(value[0]) in STEPS else ()
    # Each field of the object must be a different one of the four in `NAMES`.
    if not isinstance(value, dict) or len(value) != sum(not value.keys().isdisjoint(names) for names in NAMES.values()):
        return ()
    parts = [next((value[name] for name in names if name in value), None) for names in NAMES.values()]
    recorded_name, key, content, version = parts
    f = _name(recorded_name)
    if STEPS.get(f) not in READS | WRITES | {APPEND, DELETE} or key is None:
        return ()
    return [f, key, content] if version is None else [f, key, content, version]


def _name(f: Any) -> str:
    name = f.lower() if isinstance(f, str) else ""
    return {"get": "r", "put": "w", "set": "w"}.get(name, name)


def _of_sets(record: _Record, fields: set[str]) -> list[Sequence[Any]] | None:
    """The reads and then the writes. A read of what the transaction itself wrote comes after that write."""
    steps: dict[str, list[Sequence[Any]]] = {"r": [], "w": []}
    for name in sorted(fields):
        if (pairs := _pairs(record.get(name) or [])) is None:
            return None
        steps[SETS[stem(name)]] += pairs
    reads_of_own_writes = [pair for pair in steps["r"] if pair in steps["w"]]
    reads = [["r", *pair] for pair in steps["r"] if pair not in reads_of_own_writes]
    return [*reads, *(["w", *pair] for pair in steps["w"]), *(["r", *pair] for pair in reads_of_own_writes)]


def _pairs(entries: Any) -> list[Sequence[Any]] | None:
    """The keys with their values, from a map, from pairs, or from objects with a key and a value."""
    if isinstance(entries, Mapping):
        return [[key, value] for key, value in entries.items()]
    if not isinstance(entries, list):
        return None
    pairs = [
        _step({"f": "r", **entry})[1:] if isinstance(entry, dict) and len(entry) > 1 else entry for entry in entries
    ]
    return pairs if all(isinstance(pair, list) and len(pair) in (2, 3) for pair in pairs) else None
