"""Detects a file's format, and dispatches to its reader. Readers are imported lazily.

`paired` has one JSON line per operation. `events` and `elle` have one JSON object per invocation or completion, and
`jepsen` has these events in EDN. Such known formats have a fixed field mapping. For `records`, it must be inferred.
"""

import re
from contextlib import suppress
from itertools import chain, islice
from typing import Any, Final
lazy from json import JSONDecoder

import msgspec

from splitbrain.errors import HistoryError, UsageError
from splitbrain.support.advice import spelled

from .. import archives
from ..field_mapping import OWN_MODEL, Options
from ..history import History
from .parsers.lines import EXAMPLE_RECORD, UNDECODABLE
lazy from . import etcd
lazy from .jepsen import history, log
lazy from .jepsen.log import LINE
lazy from .known_formats import read_natively
lazy from .parsers.records import Records, are_operations, fields_of, head_records
lazy from .parsers.yaml_lists import is_yaml, may_be_flow
lazy from .rows.table import Table

FORMATS: Final = ("splitbrain", "paired", "events", "elle", "jepsen", "jepsen-log", "etcd")
"""The formats that are known exactly. Every other file with records has the format `records`."""

HEAD_BYTES: Final = 1 << 16
"""How many bytes at the beginning are looked at, beyond the first line."""

type Spellings = dict[int, dict[str, str]]
"""Line -> field -> the original text of a cell, such as `1.10`, for records that were converted to JSON Lines."""

_JEPSEN_MESSAGE: Final = r"\b(?:INFO|WARN|ERROR)\s[^\n]{0,100}\sjepsen\.(?:core|cli|db)[: ]"


def require_format(name: str) -> None:
    """Raise `UsageError` for an unknown format name."""
    if name not in FORMATS:
        raise UsageError(f"unknown format {name!r}: the formats are {', '.join(FORMATS)}")


def plain_history(data: bytes, format: str, options: Options) -> History | None:
    """Read a known format natively. Return None if that is not possible, or if the options change its field mapping."""
    # `OWN_MODEL` is present if the file is read for a custom model.
    return None if OWN_MODEL in options or maps_fields(options) else read_natively(data, format)


def maps_fields(options: Options) -> bool:
    """Whether `--fields` gives a field a meaning, which rules out a fixed mapping."""
    return any(flag == "fields" for flag, _ in options)


def records_in(
    path: str,
    data: bytes,
    format: str,
    options: Options,
    *,
    native: bool = True,
    allow_fixed_mapping: bool = True,
    spellings: Spellings | None = None,
) -> History | Table:
    """Parse a third-party file into a `Table` of records. Raises `HistoryError`.

    With `allow_fixed_mapping`, return a `History` directly if the format's fixed field mapping applies.
    """
    has_fixed_mapping = allow_fixed_mapping and not maps_fields(options)
    for_own_model = OWN_MODEL in options
    if native and allow_fixed_mapping and (plain := plain_history(data, format, options)):
        return plain
    if format == "jepsen-log" and not has_fixed_mapping:
        raise UsageError(f"{spelled('fields')} does not apply to a Jepsen log, which has no named fields")
    if format.startswith("jepsen"):
        if format == "jepsen":
            return history.read(path, data, has_fixed_mapping, options)
        return log.read(path, data, for_own_model=for_own_model)
    source = Records(path, data)
    source.spellings.update(spellings or {})
    records = source.with_whole_values() if for_own_model else iter(source)
    first = [*islice(records, 1)]
    if format == "etcd" or any(map(etcd.is_request, first)):
        if not has_fixed_mapping:
            option = spelled("fields")
            raise UsageError(f"{option} does not apply to an etcd report, whose fields are fixed: remove the option")
        return etcd.read(source)
    return Table(source, chain(first, records), format)


def detect(path: str, data: bytes) -> str:
    """Detect the format from the start of the data. Raises `HistoryError` if it is not recognized."""
    if archives.is_workbook(data):
        raise HistoryError("spreadsheet workbooks are not supported: save the history sheet as CSV", path)
    first = first_object(data)
    text = data.lstrip()[:HEAD_BYTES].decode(errors="replace")
    line_number, _, _ = first_line(data)
    if "format" in first and (first["format"] == "splitbrain" or first.keys() <= {"format", "version"}):
        return "splitbrain"
    if "client" in first and type(first.get("call")) is int:
        return "paired"
    if "process" in first and "type" in first:
        return "events" if "t" in first else "elle"
    if is_edn(data):
        # Results may quote invocations too, but only a history starts a new map on the following line.
        if ":valid?" in text and not re.search(r":type[\s,]+:invoke.*\n\s*[#{]", text):
            raise HistoryError(
                "this is a Jepsen results file, not a history: check its history.edn instead", path, line_number
            )
        return "jepsen"
    if is_yaml(text) or may_be_flow(text):
        return "records"
    if not first and any(map(LINE.search, re.findall(r"(?m)^.*:(?:invoke|ok|fail|info)\s.*", text))):
        return "jepsen-log"
    records = head_records(data)
    if not first and re.search(_JEPSEN_MESSAGE, text) and not are_operations(records):
        return "jepsen-log"  # Its operations come after a long setup, or never.
    fields = {name for record in records for name, _ in fields_of(record)}
    if len(fields) <= 2 and text.startswith("{"):  # one large object, or a syntax error that the reader can report
        source = Records(path, data)
        fields = {*next(iter(source), ())}
        if source.truncation_error:
            raise source.truncation_error
    if "\0" in (text.strip("\0")[:100] if len(fields) > 2 else text):  # an archive may have records inside
        reason = "not a text file: save the history as JSON Lines or CSV"
    elif text[0] not in "{[" and any(map(str.isdecimal, fields)):  # The first row has data, not names.
        reason = "the table has no header: add one, as in client,op,key,value,start,end"
    elif len(fields) > 2 or any(isinstance(value, dict) for value in first.values()):
        return "records"
    else:
        reason = f"unrecognized history format: write one line per operation, as in {EXAMPLE_RECORD}"
    raise HistoryError(reason, path, line_number)


def has_operations(path: str, data: bytes) -> bool:
    """Whether a file that begins with these bytes holds operations, and not results or settings."""
    try:
        format = detect(path, data)
    except HistoryError:
        return False
    if format == "jepsen":
        return re.search(rb":(?:type|f|op|operation)[\s,]+[:\"]", data.lstrip()[:HEAD_BYTES]) is not None
    if format == "jepsen-log":
        return re.search(rb"\s:(?:invoke|ok|fail|info)\s", data.lstrip()[:HEAD_BYTES]) is not None
    if format != "records":
        return True
    return are_operations(head_records(data))


def first_line(data: bytes) -> tuple[int, bytes, int]:
    """Return the first non-blank line's number (from 1), its bytes, and the offset after it."""
    begin = len(data) - len(data.lstrip())
    end = data.find(b"\n", begin) + 1 or len(data)
    return data.count(b"\n", 0, begin) + 1, data[begin:end].rstrip(b"\n"), end


def first_object(data: bytes) -> dict[str, Any]:
    """Return the JSON object on the first line or at the start of an array, or {} if there is none."""
    line = first_line(data)[1]
    with suppress(*UNDECODABLE):
        if not line.startswith(b"["):
            return msgspec.json.decode(line, type=dict)
        found = JSONDecoder().raw_decode(data.lstrip()[1:HEAD_BYTES].decode(errors="replace").lstrip())[0]
        return found if isinstance(found, dict) else {}
    return {}


def is_edn(data: bytes) -> bool:
    """Return whether the data starts with an EDN map. JSON never has `{:`, and a Ruby hash has `=>`."""
    return re.match(rb"(?:[\s,\[(]|;[^\n]*\n|\#[\w.]+)*+\{[\s,]*:(?!\w+\s*=>)", data) is not None


def contains_any(text: bytes, *words: bytes) -> bool:
    """Return whether the text has one of the words. Most are ruled out by a byte, which is much faster to search."""
    return any(all(byte in text for byte in word) and word in text for word in words)
