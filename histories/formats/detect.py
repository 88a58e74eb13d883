"""Finds the format of a file. The module that reads a format is loaded when it is needed."""

import re
from contextlib import suppress
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

import msgspec

from ...errors import HistoryError, UsageError
from ..history import History
from ..reading import Options
from .head import Head

if TYPE_CHECKING:
    from .rows.table import Table

FORMATS: Final = ("splitbrain", "paired", "events", "elle", "jepsen", "jepsen-log", "etcd")
"""The formats that are known exactly. Every other file with records has the format `records`."""

_EXAMPLE: Final = '{"client": 0, "op": "write", "value": 3, "start": 1000, "end": 2000}'


def require_format(name: str) -> None:
    """Raises `UsageError` if no format has this name."""
    if name not in FORMATS:
        raise UsageError(f"unknown format {name!r}: the formats are {', '.join(FORMATS)}")


def records_in(path: str, data: bytes, format: str, options: Options) -> "History | Table":
    """The records of another recorder; a history already if all their fields are known. Raises `HistoryError`."""
    if format.startswith("jepsen"):
        from .jepsen import history, log

        return (history.read if format == "jepsen" else log.read)(path, data, options)
    from .rows.known_formats import names_fields, read_natively

    if not names_fields(options) and (plain := read_natively(data, format)):
        return plain
    from . import etcd
    from .notations.records import Records
    from .rows.table import Table

    source = Records(path, data)
    records = iter(source)
    first = [*islice(records, 1)]
    if format == "etcd" or any(map(etcd.is_request, first)):
        return etcd.read(source)
    return Table(source, chain(first, records), format)


def detect(path: str, data: bytes) -> str:
    """The name of the format that the beginning of the bytes shows. Raises `HistoryError` if it shows none."""
    head = Head(data)
    names = head.object.keys()
    if "format" in names and (head.object["format"] == "splitbrain" or names <= {"format", "version"}):
        return "splitbrain"
    if names >= {"client", "call"} and type(head.object["call"]) is int:
        return "paired"
    if names >= {"process", "type"}:
        return "events" if "t" in names else "elle"
    if head.is_edn and ":valid?" in head.text and not re.search(r":type[\s,]+:invoke.*\n\s*[#{]", head.text):
        raise HistoryError(
            "results of Jepsen are in none of the known formats: name its history.edn", path, head.number
        )
    if head.is_edn:
        return "jepsen"
    from .jepsen.log import LINE
    from .notations.records import Records, beginning, is_yaml

    if is_yaml(head.text):
        return "records"
    if (
        not names
        and ":" in head.text
        and any(map(LINE.search, re.findall(r"(?m)^.*:(?:invoke|ok|fail|info)\s.*", head.text)))
    ):
        return "jepsen-log"
    fields = {str(name) for record in beginning(data) for name in record}
    if head.text[0] not in "{[" and any(map(str.isdecimal, fields)):
        why = "the table has no header: put one above it, as in client,op,key,value,start,end"
    elif len(fields) > 2 or any(isinstance(each, dict) for each in head.object.values()):
        return "records"
    elif "\0" in head.text:
        why = "this is no text: save the history as JSON Lines or CSV"
    else:
        with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            if isinstance(msgspec.json.decode(data), dict):
                head.why_not_json = ""  # it is about the first line alone
                if len(next(iter(Records(path, data)), {})) > 2:
                    return "records"
        what = f"{head.why_not_json}: it" if head.why_not_json else "the line"
        why = f"{what} is in none of the known formats: write a line for each operation, as in {_EXAMPLE}"
    raise HistoryError(why, path, head.number)


def has_operations(path: str, data: bytes) -> bool:
    """Whether a file that begins with these bytes holds operations, and not results or settings."""
    try:
        format = detect(path, data)
    except HistoryError:
        return False
    if format == "jepsen":
        return re.search(r":(?:type|f|op|operation)[\s,]+[:\"]", Head(data).text) is not None
    if format != "records":
        return True
    from .notations.records import are_operations, beginning

    return are_operations(beginning(data))
