"""Converts JSON records whose steps are objects to records that the general loader reads.

{"session": 1, "start": 10, "end": 20, "ops": [{"t": "w", "k": "a", "v": 1}, {"t": "r", "k": "b", "v": null}]}
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from .columns import APPEND, DELETE, READS, WRITES

NAMES: Final = {
    "f": ("f", "t", "op", "type", "kind", "action", "operation"),
    "key": ("key", "k", "variable", "var", "register", "name"),
    "value": ("value", "v", "val", "element", "list"),
    "version": ("version", "revision", "rev", "mod_revision", "commit_ts", "commit_timestamp"),
}
"""How the fields of a step are called."""

EVENTS: Final = ("invoke", "ok", "fail", "info")
PROCESSES: Final = ("process", "client", "session", "worker", "thread")


def with_steps(data: bytes) -> bytes | None:
    """The records of a text in JSON with steps as lists, a line each; None if there are no steps that are objects."""
    if not re.search(rb"\[\s*\{", data):
        return None
    try:
        records = list(json_records(data))
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return None
    if not any(_are_steps(value) for record in records for value in record.values()):
        return None
    lines: list[dict[str, Any]] = []
    for record in records:
        field, *others = [name for name, value in record.items() if _are_steps(value)] or [""]
        if others or (len(records) == 1 and record.keys().isdisjoint(PROCESSES)):
            return None  # lists of whole operations, by client or for the whole history
        if not field:
            if record.get("type") in EVENTS and record.get("value") is None:
                lines.append(record)  # an event that says no more
                continue
            return None
        steps = [_step(each) for each in record[field]]
        rest = {name: value for name, value in record.items() if name != field}
        if record.get("type") in EVENTS:
            lines.append({"f": "txn", "process": 0, **rest, "value": steps})
            continue
        process = next((name for name in PROCESSES if name in rest), "")
        asked = [[f, key, None, *more] if f in READS else [f, key, value, *more] for f, key, value, *more in steps]
        lines.append({"client": rest.pop(process, len(lines)), "f": "txn", **rest, "input": asked, "output": steps})
    return b"\n".join(map(msgspec.json.encode, lines))


def json_records(data: bytes) -> Iterator[dict[str, Any]]:
    """The objects in an array, or in lines."""
    found = msgspec.json.decode(data) if data.lstrip()[:1] == b"[" else map(msgspec.json.decode, data.splitlines())
    for record in found:
        if not isinstance(record, dict):
            raise msgspec.DecodeError("no record")
        yield record


def _are_steps(value: object) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(each, dict) and _step(each) for each in value)


def _step(given: Mapping[str, Any]) -> Sequence[Any]:
    """The object as a step. Nothing if it has any other field, such as the times of an operation of its own."""
    if len(given) != sum(not given.keys().isdisjoint(names) for names in NAMES.values()):
        return ()
    found = [next((given[name] for name in names if name in given), None) for names in NAMES.values()]
    f = str(found[0]).lower()
    if f not in READS | WRITES | {APPEND, DELETE} or found[1] is None:
        return ()
    return [f, *found[1:]] if found[3] is not None else [f, *found[1:3]]
