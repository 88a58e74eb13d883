"""Detects a file's syntax (JSON, YAML, a log or a table), and reads it as records: dicts of uninterpreted fields.

`Records.as_written` chooses the parser. Iterating over `Records` also simplifies each record. For example, in a file
with several JSON lines:

    as written   {"id": 1, "ops": [{"op": "read", "start": 0, "end": 2, "result": {"Ok": 5}}]}
    iterated     {"client": 1, "op": "read", "start": 0, "end": 2, "result": {"value": 5}}

The outer object is a *wrapper*, and `{"Ok": 5}` is an enum *variant*. To recognize operations, `candidate_meanings`
gives the roles that a field's name suggests, such as `f` (the operation name) or `call` (the start time).
"""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from typing import Any, Final

import msgspec

from splitbrain.errors import HistoryError

from ..field_names import ARGUMENT_LISTS, RANKS, candidate_meanings
from ..vocabulary import INVOKE, OPERATIONS, normalize_name, operation
from . import logs, printed
from .lines import CUT_OFF, UNDECODABLE, Record, Source, describe_json_error, shorten
from .tables import object_of, rows
from .times import is_time
from .variants import without_variants
from .yaml_lists import NotYamlError, documents, is_yaml, may_be_flow

HEAD_RECORD_COUNT: Final = 50
HEAD_BYTES: Final = 1 << 18
"""The number of records and bytes used to detect a file's content."""

_JSON: Final = re.compile(r"\s*(?:(?:\[\s*)?\{(?!\s*(?:['\w]|:\w+\s*=>|\"\w+\"\s*=>))|\[\s*(?:[\[\]\"]|$))")
"""Matches the start of JSON, but not of a log or a printed data structure."""

_BEFORE_LIST: Final = r'"\s*:\s*(?=\[\s*\{)'
"""Matches the text between a field name and a list of objects."""

_decode = msgspec.json.Decoder(dict[str, Any]).decode
_NEXT: Final = re.compile(r"[^\s,]")


class Records(Source):
    """Iterates over a file's records. `number` is the line on which the current record starts.

    A truncated last record is skipped with a warning, except in an array. Iteration raises `HistoryError` with the
    path, line and reason.
    """

    def __iter__(self) -> Iterator[Record]:
        return self.rewritten(self.as_written())

    @staticmethod
    def rewritten(records: Iterable[Record]) -> Iterator[Record]:
        """Extract nested records, and flatten enum variants into plain fields."""
        return map(without_variants, _unwrapped(records))

    def with_whole_values(self) -> Iterator[Record]:
        """Yield the records, without treating an input or output such as `["ok", 5]` as a variant."""
        for record in _unwrapped(self.as_written()):
            value_fields = (
                name for name in record if candidate_meanings(str(name)).keys() & {"input", "output", "value"}
            )
            yield without_variants(record) | {name: record[name] for name in value_fields}

    def as_written(self) -> Iterator[Record]:
        """Return the records as written, without extracting nested records or flattening variants."""
        self.warnings.clear()
        if is_json_lines(self.data):
            return self.lines(decode_line)

        text = self.text()
        if _JSON.match(text) and not has_prose(self.data):
            return _json_records(self, text)
        if is_yaml(text):
            return _yaml_records(self, text)
        with suppress(NotYamlError):
            if may_be_flow(text) and (numbered := [(record, self.number) for record in _yaml_records(self, text)]):
                return (record for record, self.number in numbered)  # The loop restores each record's line.
        notation = logs.notation_of(text)
        return logs.records(self, text, notation) if notation else rows(self, text)


def decode_line(line: bytes) -> Record:
    """Decode a JSON object. One of its values that repeats a name, as `{"a": 1, "a": 2}` does, keeps all its pairs."""
    record = _decode(line)
    # msgspec drops repeated names silently, but is much faster than `json`, even with this test.
    if line.count(b"{") > 1 and line.count(b":") > msgspec.json.encode(record).count(b":"):
        return dict(_document(line.decode().strip())[0])
    return record


def _object_of(pairs: list[tuple[str, Any]]) -> Record | list[list[Any]]:
    """Keep an object as a list of pairs if it repeats a name. Only a record may do that, as some loggers' do."""
    decoded = object_of(pairs)
    return dict(pairs) if type(decoded) is list and are_operations([dict(pairs)]) else decoded


_document = json.JSONDecoder(object_pairs_hook=_object_of).raw_decode


def is_json_lines(data: bytes) -> bool:
    """Whether the data has several lines, and suits the fast parser for JSON Lines."""
    if has_prose(data) or b"NaN" in data or b"Infinity" in data:  # Only Python's decoder has these numbers.
        return False
    with suppress(*UNDECODABLE):
        first_of_several_lines = re.match(rb"\s*(\{.*)\n\s*\S", data)
        return first_of_several_lines is not None and _decode(first_of_several_lines[1]) is not None
    return False


def has_prose(data: bytes) -> bool:
    """Whether a line after the first is prose, a comment or a Markdown fence, which rules out the JSON parsers."""
    return re.search(rb"\n[#/`A-Za-z][^{}\"\n]*\n", data) is not None


def head_records(data: bytes) -> list[Record]:
    """Return the first records in the data, or [] if it contains none."""
    records: list[Record] = []
    text = data[:HEAD_BYTES].decode(errors="ignore")
    with suppress(HistoryError):
        records.extend(islice(Records("", text.encode()), HEAD_RECORD_COUNT))
    # An enclosing object cannot be parsed once it is cut off, so start at its list.
    if not records and len(data) > HEAD_BYTES and (inside := re.search(_BEFORE_LIST, text)):
        return head_records(text[inside.end() :].encode())
    return records


def are_operations(records: Sequence[Record]) -> bool:
    """Guess whether the records are operations: one of the first has an operation name, and a time or an invocation."""
    for record in records[:HEAD_RECORD_COUNT]:
        fields = [*fields_of(without_variants(record))]
        texts = [value for _, value in fields if isinstance(value, str)]
        has_name_field = any("f" in candidate_meanings(name) and isinstance(value, str | int) for name, value in fields)
        has_known_name = any(operation(text) in OPERATIONS for text in texts if len(text) < 30)
        time_roles = {meaning for name, value in fields if is_time(value) for meaning in candidate_meanings(name)}
        has_start = "call" in time_roles or any(normalize_name(text)[0] in INVOKE for text in texts if len(text) < 30)
        is_timed = has_start or "time" in time_roles or sum(is_time(value) for _, value in fields) > 2
        if (has_start and has_name_field) or (has_known_name and is_timed):
            return True
    return False


def fields_of(record: Record, outer: str = "") -> Iterator[tuple[str, Any]]:
    """Yield (dotted name, value) for each field, up to three levels deep, as in `("args.key", "x")`."""
    for name, value in record.items():
        is_inner = isinstance(value, dict) and outer.count(".") < 2
        yield from fields_of(value, f"{outer}{name}.") if is_inner else [(f"{outer}{name}", value)]


def _is_list_of(kind: type, value: Any) -> bool:
    """Return whether the value is a non-empty list of instances of `kind`."""
    return isinstance(value, list) and bool(value) and all(isinstance(item, kind) for item in value)


def _unwrapped(records: Iterable[Record]) -> Iterator[Record]:
    """Yield the records, replacing each wrapper with the records in its lists or in its strings, such as log lines."""
    operation_shapes: set[tuple[str, ...]] = set()  # The field names of the records that were plain operations.
    for record in records:
        shape = tuple(record)
        if shape in operation_shapes:
            yield record
        elif inner := _nested_records(record, operation_shapes):
            yield from inner
        elif are_operations([record]):
            operation_shapes.add(shape)
            yield record
        else:
            yield from _records_in_strings(record) or [record]


def _nested_records(wrapper: Record, operation_shapes: set[tuple[str, ...]]) -> list[Record]:
    """Return the operations nested in the wrapper, each with the wrapper's other fields, or [] if there are none.

    They are in its lists, or are a single object whose field names equal an earlier operation's (`operation_shapes`).
    """
    lists = [name for name, value in wrapper.items() if _is_list_of(dict, value) and are_operations(value)]
    if ARGUMENT_LISTS.intersection(lists) and are_operations([wrapper]):  # An argument may look like a record.
        return []
    inherited = {("client" if name == "id" else name): value for name, value in wrapper.items() if name not in lists}
    records = [inherited | record for name in lists for record in wrapper[name]]
    for name, value in wrapper.items():
        # The log parser adds the field `logged`, for the text around a record.
        if isinstance(value, dict) and not operation_shapes.isdisjoint((tuple(value), ("logged", *value))):
            records = [{other: wrapper[other] for other in wrapper if other != name} | value]
    return records


def _records_in_strings(wrapper: Record) -> list[Record]:
    """Parse the records in text fields, as in `{"log": "client=1 op=read value=3"}`."""
    texts = [value for value in wrapper.values() if isinstance(value, str) and ("{" in value or "=" in value)]
    lines = printed.with_literals("\n".join(texts)).splitlines()
    names = [name for name in wrapper if not candidate_meanings(str(name)).keys() & {"f", "output"}]
    inherited = {name: wrapper[name] for name in names if wrapper[name] not in texts}
    try:
        return [inherited | record for line in lines for record in logs.parse_line(line)[0]]
    except UNDECODABLE:
        return []


def _json_records(source: Source, text: str) -> Iterator[Record]:
    """Yield the records in JSON documents. A single top-level object may be a wrapper instead of a record."""
    document: Record = {}
    with suppress(*UNDECODABLE):
        document = json.loads(text) if text.lstrip()[0] == "{" else {}

    source.number = 1
    table_rows = _pandas_rows(document)
    lists = [*_lists(document)]
    if operation_lists := [(name, records) for name, records in lists if are_operations(records)]:
        lists = operation_lists
    elif table_rows:
        lists = [("", table_rows)]
    # The text is not a wrapper: it has no lists, or is itself an operation.
    if not lists or are_operations([{name: value for name, value in document.items() if not isinstance(value, dict)}]):
        yield from _documents(source, text, 0)
        return

    yield from _initial_value_records(document)
    if len(lists) == 1:
        [(name, records)] = lists
        matches = [*re.finditer(f'"{re.escape(name)}{_BEFORE_LIST}', text)]  # Parse again, to get line numbers.
        yield from islice(_documents(source, text, matches[0].end()), len(records)) if len(matches) == 1 else records
        return
    for name, records in lists:
        if not _CLIENT.fullmatch(name) or any("client" in candidate_meanings(field) for field in records[0]):
            advice = "merge them into one list, with a field that distinguishes them"
            raise source.error_here(f"records are in several lists ({', '.join(name for name, _ in lists)}): {advice}")
        yield from ({"client": name, **record} for record in records)


_CLIENT: Final = re.compile(r"(?:[cgpt]|client|process|proc|thread|worker|session|actor)?[ _-]?\d+", re.IGNORECASE)
"""Matches the name of a list that holds one client's operations."""


def _documents(source: Source, text: str, offset: int) -> Iterator[Record]:
    """Yield the objects from `offset` on, whether concatenated or in arrays. Parsing them one by one gives their lines.

    An array may also be a table, `[["client", "op", "time"], [1, "read", 5]]`, or hold one list of objects per client.
    """
    header: Sequence[str] = ()
    in_array = False
    lines_counted_to = 0
    item_index = 0
    while next_char := _NEXT.search(text, offset):
        source.number = source.number + text.count("\n", lines_counted_to, next_char.start())
        lines_counted_to = next_char.start()
        if next_char[0] == ("]" if in_array else "["):
            in_array = not in_array
            offset = next_char.end()
            header = ()
            item_index = 0
            continue
        try:
            item, offset = _document(text, next_char.start())
        except UNDECODABLE as error:
            why = describe_json_error(error, text[next_char.start() :].encode())
            source.number = source.number if why == CUT_OFF else getattr(error, "lineno", source.number)
            source.reject_record(why, is_truncated=why == CUT_OFF and not in_array)
            return
        if next_char[0] == "{":
            yield dict(item)
        elif not item_index and _is_list_of(str, item) and len(item) > 2:
            header = item
        elif header and isinstance(item, list):
            yield dict(zip(header, item, strict=False))
        elif _is_list_of(dict, item):
            yield from ({"client": item_index, **record} for record in item)
        else:
            raise source.error_here(f"{shorten(json.dumps(item))} is not an object with fields")
        item_index += 1
    if in_array:
        raise source.error_here(CUT_OFF)


def _lists(document: Any, name: str = "", depth: int = 4) -> Iterator[tuple[str, list[Record]]]:
    """The lists of objects in the document, each with the name of its field. A map of ids to operations is one."""
    if _is_list_of(dict, document):
        yield name, document
    elif isinstance(document, dict) and depth:
        records = [*document.values()]
        if len(records) > 1 and _is_list_of(dict, records) and all(are_operations([record]) for record in records[:2]):
            yield name, records
        else:
            yield from (entry for inner, value in document.items() for entry in _lists(value, inner, depth - 1))


def _pandas_rows(document: Record) -> list[Record]:
    """Return the rows of a table in pandas' `split` or `columns` orientation, or [] for any other document."""
    # `split` is {"columns": ["op", ...], "data": [["read", ...]]}, and `columns` is {"op": {"0": "read"}, ...}.
    names, cells = ([value for value in document.values() if _is_list_of(kind, value)] for kind in (str, list))
    if len(names) == len(cells) == 1 and all(len(row) == len(names[0]) for row in cells[0]):
        return [dict(zip(names[0], row, strict=True)) for row in cells[0]]
    columns = [dict(enumerate(value)) if isinstance(value, list) else value for value in document.values()]
    if (
        len(columns) < 3
        or not _is_list_of(dict, columns)
        or any(column.keys() != columns[0].keys() for column in columns)
    ):
        return []
    return [{name: column[row] for name, column in zip(document, columns, strict=True)} for row in columns[0]]


def _initial_value_records(document: Record) -> list[Record]:
    """Return the document's initial-value fields as a record, if it has any."""
    initial = {name: value for name, value in document.items() if normalize_name(name)[0] in RANKS["initial"]}
    return [initial] if initial else []


def _yaml_records(source: Source, text: str) -> Iterator[Record]:
    """Yield the records in YAML documents. Each document is one record, or holds lists of them."""
    parsed, lines = documents(source, text)
    for document in parsed:
        is_map = isinstance(document, dict)
        if (
            is_map
            and are_operations([{name: v for name, v in document.items() if not _is_list_of(dict, v)}])
            and parsed[1:]  # There are several documents.
        ):
            lists = [[document]]
        elif is_map:
            yield from _initial_value_records(document)
            lists = [records for _, records in _lists(document)]
            lists = [records for records in lists if are_operations(records)] or lists
        elif document is None:
            continue
        else:
            lists = [document if isinstance(document, list) else [document]]
        for record in chain.from_iterable(lists):
            if not isinstance(record, dict):
                raise source.error_here(
                    f"{shorten(json.dumps(record))}, in the list of operations, is not a map with fields"
                )
            source.number = lines[id(record)]
            yield record
