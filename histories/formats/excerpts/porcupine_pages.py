"""The page that Porcupine's `Visualize` writes. Its data has the client, the times and a description of each operation.

Descriptions are read in the notation of Porcupine's examples and of MIT's labs: `put('k', 'a')`, `get('k') -> 'a'`.
The lab with versions has `put('k', 'a', '0') -> ('OK')` and `get('k') -> ('a', '1', 'OK')`.
"""

import json
import re
from typing import Any, Final

import msgspec
from msgspec import Struct

from splitbrain.errors import HistoryError

from ..parsers.lines import shorten
from ..vocabulary import READ_OPS, known_meaning, operation
from .excerpt import Excerpt

_DATA: Final = re.compile(r"\bconst data = (?=[\[{])")
_CALL: Final = re.compile(r"(?s)\s*([\w.-]+)\((.*?)\)\s*(?:(?:->|→|=>)\s*(.*?))?\s*")
_PART: Final = re.compile(r"""(?s)\s*('.*?'|"(?:[^"\\]|\\.)*"|[^,'"()\[\]{}]+?)\s*(?:,|\Z)""")  # one argument or result


class _Operation(Struct, rename="pascal"):
    client_id: int
    start: int
    end: int
    description: str


class _Partition(Struct, rename="pascal"):
    history: list[_Operation]


def records(path: str, text: str) -> Excerpt:
    """Convert each operation to a JSON record. Raises `HistoryError` for any other page or notation."""
    partitions = _partitions(path, text)
    entries = [(number, entry) for number, partition in enumerate(partitions) for entry in partition.history]
    calls = [_parse_description(path, entry) for _, entry in entries]

    has_reads = any(operation(f) in READ_OPS for f, _, _ in calls)
    max_put_arguments = max((len(args) for f, args, _ in calls if operation(f) in ("put", "write")), default=0)
    # The first argument is a key in `get('k')` and `put('k', 'a')`, but not in `get()` and `put('a')`.
    are_keyed = (has_reads or max_put_arguments > 1) and all(arguments for _, arguments, _ in calls)
    has_versions = max_put_arguments > (2 if are_keyed else 1) or any(_is_versioned(*call) for call in calls)

    lines = []
    for (number, entry), (f, arguments, results) in zip(entries, calls, strict=True):
        partition_key = number if len(partitions) > 1 else None
        key = arguments.pop(0) if are_keyed else partition_key
        fields = _versioned_fields(f, arguments, results) if has_versions else _plain_fields(f, arguments, results)
        if fields is None:
            raise _description_error(path, entry)
        record = {"client": entry.client_id, "op": f, "key": key, **fields}
        lines.append(msgspec.json.encode(record | {"call": entry.start, "return": entry.end}))
    warning = "the operations were taken from the descriptions on Porcupine's page, without its model"
    return Excerpt(b"\n".join(lines), warning, has_original_lines=False)


def _partitions(path: str, text: str) -> list[_Partition]:
    """Older versions of Porcupine write the list of partitions alone."""
    try:
        found = _DATA.search(text)
        data = json.JSONDecoder().raw_decode(text, found.end())[0] if found else None
        partitions = msgspec.convert(data.get("Partitions") if isinstance(data, dict) else data, list[_Partition])
    except ValueError, msgspec.ValidationError:
        partitions = []
    if not any(partition.history for partition in partitions):
        raise HistoryError("this HTML page is not a Porcupine visualization: specify a history file", path)
    return partitions


def _parse_description(path: str, entry: _Operation) -> tuple[str, list[Any], list[Any]]:
    """Parse a description into the operation's name, arguments and results."""
    if match := _CALL.fullmatch(entry.description):
        f, *texts = match.groups("")
        texts[1] = texts[1][1:-1] if texts[1].startswith("(") and texts[1].endswith(")") else texts[1]
        if not any(_PART.sub("", text).strip() for text in texts):  # Nothing may be left unparsed.
            arguments, results = ([*map(_value, _PART.findall(text))] for text in texts)
            return f, arguments, results
    raise _description_error(path, entry)


def _description_error(path: str, entry: _Operation) -> HistoryError:
    why = f"the description {shorten(entry.description)!r} does not have the form `get('k') -> 'a'`"
    return HistoryError(f"{why}: save the operations themselves with json.Marshal", path)


def _plain_fields(f: str, arguments: list[Any], results: list[Any]) -> dict[str, Any] | None:
    """Return the input and output fields. A get may return a status after its value; anything more gives None."""
    if operation(f) != "get" or not results[1:]:
        return {"in": _unwrap_single(arguments), "out": _unwrap_single(results)}
    if len(results) == 2 and isinstance(results[1], str) and (meaning := known_meaning(results[1])):
        return {"in": _unwrap_single(arguments), "out": results[0] if meaning in ("ok", "null") else results[1]}
    return None


def _is_versioned(f: str, arguments: list[Any], results: list[Any]) -> bool:
    return operation(f) == "get" and len(results) > 1 and _version(results[1]) is not None


def _versioned_fields(f: str, arguments: list[Any], results: list[Any]) -> dict[str, Any] | None:
    """Return the input and output fields for the `versioned` model, or None if the operation does not fit it."""
    status = results[-1] if results else None
    meaning = "fail" if status is False else known_meaning(status)
    if operation(f) == "put" and len(arguments) == 2 and len(results) <= 1 and _version(arguments[1]) is not None:
        output = {"ok": True, "fail": False, "absent": False, "info": "maybe"}.get(meaning or "", status)
        return {"in": [arguments[0], _version(arguments[1])], "out": output}
    if arguments or not _is_versioned(f, arguments, results) or results[3:]:
        return None
    if len(results) == 3 and meaning not in ("ok", "null"):
        return {"in": None, "out": [None, 0] if meaning == "absent" else status}  # A missing key has version 0.
    return {"in": None, "out": [results[0], _version(results[1])]}


def _version(value: Any) -> int | None:
    return int(value) if str(value).isascii() and str(value).isdecimal() and len(str(value)) < 20 else None


def _value(text: str) -> Any:
    if text[0] == "'":
        return text[1:-1]
    try:
        return json.loads(text)
    except ValueError:
        return text


def _unwrap_single(values: list[Any]) -> Any:
    return values if values[1:] else next(iter(values), None)
