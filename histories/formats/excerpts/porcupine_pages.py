"""The page that Porcupine's `Visualize` writes. Its data has the client, the times and a description of each operation.

Descriptions are read in the notation of Porcupine's examples and of MIT's labs: `put('k', 'a')`, `get('k') -> 'a'`.
"""

import json
import re
from typing import Any, Final

import msgspec
from msgspec import Struct

from splitbrain.errors import HistoryError

from ..notations.lines import shorten
from ..vocabulary import READING, operation
from .excerpt import Excerpt

_DATA: Final = re.compile(r"\bconst data = (?=[\[{])")
_CALL: Final = re.compile(r"(?s)\s*([\w.-]+)\((.*?)\)\s*(?:(?:->|→|=>)\s*(.*?))?\s*")
_PART: Final = re.compile(r"""(?s)\s*('.*?'|"(?:[^"\\]|\\.)*"|[^,'"()\[\]{}]+?)\s*(?:,|\Z)""")


class _Operation(Struct, rename="pascal"):
    client_id: int
    start: int
    end: int
    description: str


class _Partition(Struct, rename="pascal"):
    history: list[_Operation]


def records(path: str, text: str) -> Excerpt:
    """A record in JSON for each operation. Raises `HistoryError` for any other page, or another notation."""
    partitions = _partitions(path, text)
    calls = [(number, each, *_call(path, each)) for number, one in enumerate(partitions) for each in one.history]
    reads = [arguments for _, _, f, arguments, _ in calls if operation(f) in READING]
    are_keyed = bool(reads) and all(reads) and all(arguments for *_, arguments, _ in calls)
    lines = []
    for number, each, f, arguments, answers in calls:
        key = arguments.pop(0) if are_keyed else number if partitions[1:] else None
        record = {"client": each.client_id, "op": f, "key": key, "in": _one(arguments), "out": _one(answers)}
        lines.append(msgspec.json.encode(record | {"call": each.start, "return": each.end}))
    warning = "the operations were taken from the descriptions on Porcupine's page, without its model"
    return Excerpt(b"\n".join(lines), warning)


def _partitions(path: str, text: str) -> list[_Partition]:
    """Older versions of Porcupine write the list of partitions alone."""
    try:
        found = _DATA.search(text)
        data = json.JSONDecoder().raw_decode(text, found.end())[0] if found else None
        partitions = msgspec.convert(data.get("Partitions") if isinstance(data, dict) else data, list[_Partition])
    except (ValueError, msgspec.ValidationError):
        partitions = []
    if not any(each.history for each in partitions):
        raise HistoryError("a page of HTML without the operations that Porcupine writes: name the history", path)
    return partitions


def _call(path: str, one: _Operation) -> tuple[str, list[Any], list[Any]]:
    """The name, the arguments and the answers in a description."""
    if found := _CALL.fullmatch(one.description):
        f, *texts = found.groups("")
        texts[1] = texts[1][1:-1] if texts[1].startswith("(") and texts[1].endswith(")") else texts[1]
        if not any(_PART.sub("", text).strip() for text in texts):
            arguments, answers = ([*map(_value, _PART.findall(text))] for text in texts)
            return f, arguments, answers
    why = f"the description {shorten(one.description)!r} is not like `get('k') -> 'a'`"
    raise HistoryError(f"{why}: save the operations themselves with json.Marshal", path)


def _value(text: str) -> Any:
    if text[0] == "'":
        return text[1:-1]
    try:
        return json.loads(text)
    except ValueError:
        return text


def _one(values: list[Any]) -> Any:
    return values if values[1:] else next(iter(values), None)
