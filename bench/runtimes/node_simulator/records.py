"""Converts events to readable JSON-like records, with named message fields."""

from collections.abc import Iterable, Iterator
from typing import Any

import msgspec

from splitbrain.systems.node import Message

Record = tuple[int, str, str, "str | None", object, int]
"""(time in nanoseconds, kind, node, sender, subject such as a message or timer name, send time of a message)."""


def readable(events: Iterable[Record]) -> Iterator[dict[str, Any]]:
    """Yield each event as a record with `time`, `kind`, `src`, `dst`, `type`, `fields` and, for messages, `sent`."""
    for time, kind, node, src, subject, sent in events:
        record: dict[str, Any] = {"time": time, "kind": kind, "src": src, "dst": node}
        if isinstance(subject, Message):
            record["sent"] = sent
            record["type"] = type(subject).__name__
            record["fields"] = _fields(subject)
        else:
            record["type"] = str(subject) if isinstance(subject, str) else kind
            record["fields"] = _plain(subject)
        yield record


def _fields(message: Message) -> dict[str, object]:
    fields = msgspec.structs.asdict(message)
    for name, value in fields.items():
        if type(value) not in _SCALARS:
            fields[name] = _plain(value)
    return fields


_SCALARS = frozenset((int, float, bool, type(None), str, bytes))


def _plain(value: object) -> object:
    if isinstance(value, tuple):
        return [_plain(item) for item in value]
    if isinstance(value, Message):
        return {"type": type(value).__name__, **_fields(value)}
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    return value
