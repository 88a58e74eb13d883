"""Finds the value of a key in messages, states and files, whose formats are not known."""

import json
import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Final, cast

import msgspec

from splitbrain.histories.operation import Value

from .steps import ABSENT, Change, FieldTuple, Sent

COUNTS: Final = frozenset(
    {"count", "epoch", "in_reply_to", "index", "msg_id", "number", "sequence", "stamp", "term", "time", "version"}
)
"""Parts of rows and messages that have numbers of their own, which say nothing of a value."""

NEAR: Final = 2
"""How deep beside its key a value may be."""

_JSON_START: Final = re.compile(r"[\[{]")


def is_place_of(place: object, key: Value) -> bool:
    """Whether a place in memory or on disk is the key's: `x`, or `value x`."""
    if place == key:
        return True
    return (
        isinstance(place, str)
        and isinstance(key, str)
        and place.endswith(key)
        and not place[: -len(key)][-1:].isalnum()
    )


def tells(change: Change, key: Value, value: Value) -> bool:
    """Whether what was changed says afterwards that the key has the value, or is to have it."""
    if change.after == ABSENT:
        return False
    if any(is_place_of(place, key) for place in change.path):
        return mentions(change.after, value)
    return tells_of(change.after, key, value)


def tells_of(thing: object, key: Value, value: Value) -> bool:
    """Whether a message or a state says, at any depth, that the key has the value, or is to have it.

    Both have to stand together: the same number may be a term or an index elsewhere.
    """
    if key is None:
        return mentions(thing, value)
    if isinstance(thing, bytes):
        return reads(thing, key) and reads(thing, value) and any(_has_both(each, key, value) for each in _parsed(thing))
    if isinstance(thing, dict):
        return any(
            mentions(item, value, NEAR) if is_place_of(place, key) else tells_of(item, key, value)
            for place, item in thing.items()
        )
    parts = _parts(thing)
    if any(is_place_of(part, key) for part in parts) and any(mentions(part, value, NEAR) for part in parts):
        return True
    return any(tells_of(part, key, value) for part in parts)


def is_text(content: bytes) -> bool:
    """Whether values can be seen in the content of a file or a message. In a binary format they cannot."""
    return not re.search(rb"[\x00-\x08\x0e-\x1f\x80]", content)


def file_tells(content: object, key: Value, value: object) -> bool:
    """Whether a line of a text file says that the key has the value, or a record of JSON in a binary file does."""
    it = cast(Value, value)
    if not isinstance(content, bytes):
        return False
    if is_text(content):
        return any(tells_of(line, key, it) for line in content.splitlines())
    return reads(content, key) and reads(content, it) and any(tells_of(each, key, it) for each in _records(content))


def _records(content: bytes) -> Iterator[bytes]:
    """The arrays and objects of JSON among other bytes. Logs often put a length and a checksum before each."""
    text, decoder, end = content.decode(errors="replace"), json.JSONDecoder(), 0
    while found := _JSON_START.search(text, end):
        try:
            _, end = decoder.raw_decode(text, found.start())
        except (ValueError, RecursionError):
            end = found.end()
        else:
            yield text[found.start() : end].encode()


@lru_cache(maxsize=1024)
def _parsed(data: bytes) -> Sequence[object]:
    """The lines of JSON in the bytes, with tuples for lists; the text itself if it is something else."""
    try:
        return [_frozen(json.loads(line)) for line in data.splitlines()]
    except (ValueError, RecursionError):
        return [data.decode(errors="replace")]


def _frozen(thing: object) -> object:
    if isinstance(thing, dict):
        return FieldTuple(map(_frozen, thing.values()), tuple(thing))
    return tuple(map(_frozen, thing)) if isinstance(thing, list) else thing


def _has_both(thing: object, key: Value, value: Value) -> bool:
    """Whether the key and the value stand together in parsed JSON, or in one of its texts."""
    if isinstance(thing, str):
        data = thing.encode(errors="replace")
        return reads(data, key) and reads(data, value)
    names = thing.names if isinstance(thing, FieldTuple) else ()
    fields = zip(names, thing, strict=True) if isinstance(thing, FieldTuple) else ()
    if any(is_place_of(name, str(key)) and mentions(item, value, NEAR) for name, item in fields):
        return True
    parts = _parts(thing)
    if any(is_place_of(part, key) for part in parts) and any(mentions(part, value, NEAR) for part in parts):
        return True
    return any(_has_both(part, key, value) for part in parts)


def mentions(thing: object, value: Value, depth: int = 20) -> bool:
    """Whether the value is in a message or a state, up to a depth; nothing is in everything."""
    if value is None or (type(thing) is type(value) and thing == value):
        return True
    if isinstance(thing, str):
        return isinstance(value, str) and occurrences(thing, value) > 0
    if isinstance(thing, bytes):
        return reads(thing, value)
    if isinstance(thing, dict):
        return depth > 0 and any(mentions(each, value, depth - 1) for item in thing.items() for each in item)
    return depth > 0 and any(mentions(each, value, depth - 1) for each in _parts(thing))


def reads(data: bytes, value: Value) -> bool:
    """Whether bytes that a program has sent or written, in whatever format, have the value as a word of their own."""
    if value is None:
        return True
    head, end, body = data.partition(b"\r\n\r\n")
    if end and b"HTTP/1." in head:  # whose headers are full of numbers
        data = head.split(b" HTTP/1.")[0] + b" " + body
    word = re.escape(str(value).encode())
    return re.search(rb"(?<![0-9A-Za-z])" + word + rb"(?![0-9A-Za-z])", data) is not None


def occurrences(text: str, piece: str) -> int:
    """How often a piece is in a text; `1 ` is not in `11 `."""
    if len(piece) < 2 or piece not in text:
        return int(text == piece)
    begins = r"(?<![0-9A-Za-z])" if piece[0].isalnum() else ""
    return len(re.findall(begins + re.escape(piece), text))


def _parts(thing: object) -> Sequence[object]:
    if isinstance(thing, msgspec.Struct):
        return [getattr(thing, name) for name in thing.__struct_fields__ if name not in COUNTS]
    if isinstance(thing, Sent):  # whose version may be one with the value
        return [item for name, item in thing.fields.items() if name not in COUNTS or isinstance(item, tuple | Sent)]
    if isinstance(thing, FieldTuple):
        return [item for name, item in zip(thing.names, thing, strict=True) if name not in COUNTS]
    return tuple(thing) if isinstance(thing, tuple | frozenset) else ()
