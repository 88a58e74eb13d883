"""Records in lines of a log, whatever stands before them: objects of JSON or Python, or pairs of name and value.

    2024-05-01 12:00:00,123 INFO client-1: {"op": "write", "value": 3}
    time=2024-05-01T12:00:00Z level=info msg=done op=write value=3
    Done(client=1, op='write', value=3)

A line may hold several records.
"""

import json
import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, Final

from ....errors import HistoryError
from . import printed
from .lines import Source, describe, left_out
from .tables import nested, value_of

LOOKED_AT: Final = 500
"""How many lines show whether there are records in a log."""


def has_records(text: str) -> bool:
    """Whether this is a log with records, and no table with a column of such."""
    lines = text.split("\n", LOOKED_AT)[:LOOKED_AT]
    found = next((line for line in lines if _OBJECT.search(line) or len(_PAIR.findall(line)) >= _FEWEST), None)
    return found is not None and (
        found is lines[0] or not any(lines[0].count(each) == found.count(each) > 1 for each in "\t;|")
    )


def records(source: Source, text: str) -> Iterator[dict[str, Any]]:
    """The records. While one is looked at, `source.number` is its line. Other lines are left out, with a warning.

    Raises `HistoryError` for a record that cannot be read, unless it is in the last line.
    """
    others: list[int] = []
    lines = text.rstrip("\r\n").split("\n")
    for source.number, line in enumerate(lines, 1):
        try:
            found = records_in(line)
        except UNREADABLE as error:
            why = describe(error, line.encode()) if isinstance(error, json.JSONDecodeError) else "the record has no end"
            if source.number < len(lines) or len(_OBJECT.findall(line)) > _FEWEST:
                raise source.blame(why) from None
            source.leave_torn(why)
            continue
        yield from found
        if not found and line.strip():
            others.append(source.number)
    source.warnings += left_out(others)


UNREADABLE: Final = (ValueError, TypeError, SyntaxError, RecursionError, MemoryError, HistoryError)

_FEWEST: Final = 3
"""How many pairs of name and value make a record."""

_OBJECT: Final = re.compile(r"""(?<!["'{])\{\s*(?:"(?!")|')""")
"""How an object begins. In a cell of a table it stands in quotation marks, or has two of them."""

_PAIR: Final = re.compile(
    r"""(?<![\w.-])([A-Za-z_][\w.-]*)=(?!>)("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\[[^\]]*\]|\([^)]*\)|\{[^}]*\}|<[^<>]*>|[^\s,;)\]}]*)"""
)
_from_json: Final = json.JSONDecoder().raw_decode


def records_in(line: str) -> list[dict[str, Any]]:
    """All records in the line, each with the pairs and the other words around it. Raises one of `UNREADABLE`."""
    objects: list[dict[str, Any]] = []
    fields: dict[str, Any] = {}
    rest, at, line = "", 0, line if '{"' in line else printed.with_literals(line)
    while begin := _BEGIN.search(line, at):
        if begin["quoted"]:
            rest, at = rest + line[at : begin.end()], begin.end()
            continue
        before = line[at : begin.start()]
        found, at = (
            _from_json(line, begin.start()) if begin[0].endswith('"') else printed.record_at(line, begin.start())
        )
        name = re.search(r"([\w.-]+)=[\w.&]*$", before[-100:])
        rest += before.removesuffix(name[0]) if name else before
        if name and name[1] not in fields:
            fields[name[1]] = found
        elif name:
            raise ValueError(name[1])
        elif isinstance(found, dict):
            objects.append(found)
    rest += line[at:]
    pairs = [(name, _value(text)) for name, text in _PAIR.findall(rest)]
    names = [name for name, _ in pairs]
    if len(names) - len({*names}) >= _FEWEST:  # several records, each of which begins with the same name
        first = next(name for name in names if names.count(name) > 1)
        begins = [place for place, name in enumerate(names) if name == first]
        objects += [nested(dict(pairs[begin:end])) for begin, end in pairwise((*begins, len(pairs)))]
        pairs = pairs[: begins[0]]
    fields |= nested(dict(pairs))
    if not any(len(a.keys() & b.keys()) > 1 or a.keys() == b.keys() for a, b in pairwise(objects)):  # parts of one
        merged = {name: value for each in objects for name, value in each.items()}
        has_record = len(merged | fields) >= _FEWEST or _OBJECT.search(line)
        objects = [merged] if has_record else []
    logged = {"logged": text[:200]} if (text := _PAIR.sub("", rest)).strip("[], \t\r") else {}
    return [logged | fields | each for each in objects]


_BEGIN: Final = re.compile(rf"""(?P<quoted>="(?:[^"\\]|\\.)*")|{_OBJECT.pattern}|[\[({{]\s*[A-Za-z_][\w-]*=(?![=>])""")


def _value(text: str) -> Any:
    if text[:1] not in ("'", '"'):
        return value_of(text)
    inner = text[1:-1].replace('\\"', '"')
    return value_of(inner) if inner[:1] in ("[", "{") else inner
