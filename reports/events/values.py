"""Encodes recorded Python values as JSON, and shows them as text.

The keys of an object are path segments: `.name` for an attribute or a word, and `[1]` or `["a b"]` for other keys. So
a `Change.path` indexes nested objects, and its segments read as an expression when they are joined. Three keys are
reserved: `$` names the class of an object, `$set` holds the elements of a set, and `$raw` the text of any other value.

>>> encode({"x": frozenset({2}), 7: (None, b"a")})
{'.x': {'$set': [2]}, '[7]': [None, {'$raw': "b'a'"}]}
>>> text(_)
"{x: {2}, 7: [null, b'a']}"
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum
from typing import Any, Final

import msgspec

from ..formatting.text import encodable, truncate_text
from .schema import Json

_LARGEST_EXACT: Final = 2**53
"""JavaScript rounds larger numbers."""

_ESCAPE_OR_WORD: Final = re.compile(r"\\+[nrt]|(\w+)")  # Skips escapes, so that `\ny` gives `y` and not `ny`.


def encode(value: Any, depth: int = 50, ancestors: tuple[int, ...] = ()) -> Json:
    """Encode a value as JSON, down to `depth`. `ancestors` has the ids of the enclosing values, to detect cycles."""
    kind = type(value)
    if value is None or kind is bool or (kind in (int, float) and abs(value) < _LARGEST_EXACT):
        return value
    if kind is str:
        return value if value.isascii() else encodable(value)
    if not depth or id(value) in ancestors:
        return {"$raw": "…"}
    try:
        return _encode_object(value, depth, (*ancestors, id(value)))
    except Exception:  # The user's methods can raise anything.
        return {"$raw": unavailable(value)}


def safe_repr(value: object) -> str:
    """Return a `repr` that never raises, and that is equal in equal runs."""
    try:
        return without_addresses(repr(value))
    except Exception:  # Even an integer raises ValueError, if it has too many digits.
        return hex(value) if type(value) is int else unavailable(value)


def unavailable(value: object) -> str:
    return f"<{type(value).__name__}: unavailable>"


def without_addresses(representation: str) -> str:
    """Remove memory addresses, which differ between otherwise identical runs."""
    return re.sub(r" at 0x[0-9a-fA-F]+", "", representation)


def payload_text(data: bytes, limit: int = 2_000) -> str:
    """Decode the first `limit` bytes of a payload, escaping invalid UTF-8."""
    return data[:limit].decode(errors="backslashreplace") + ("…" if len(data) > limit else "")


def segment(key: object) -> str:
    """Return the path segment for an attribute or a key."""
    if type(key) is str and key.replace("/", "_").isidentifier():  # An embedded node has names like `log/votes`.
        return f".{key}"
    key_text = "".join(_pieces(encode(key)))
    return key_text if type(key) is tuple and len(key) > 1 else f"[{key_text}]"  # A tuple has brackets already.


def path_text(path: Sequence[str]) -> str:
    """Format a change's path as an expression.

    >>> path_text(("memory", ".log", "[3]")), path_text(("disk", ".term"))
    ('log[3]', 'disk.term')
    """
    return "".join(path[1:]).removeprefix(".") if path[0] == "memory" and path[1:] else "".join(path)


def text(value: Json, limit: int = 200) -> str:
    """Format an encoded value on one line, truncated after `limit` characters."""
    result = ""
    for piece in _pieces(value):
        result += piece
        if len(result) > limit:
            break
    return truncate_text(result, limit)


def compact(value: Json, limit: int) -> str | None:
    """Format a value without class names and without quotes around words. Return None if it exceeds the limit.

    >>> compact({"$": "Ballot", ".number": 1, ".node": "s4"}, 10), compact(list(range(9)), 10)
    ('(1, s4)', None)
    """
    result = ""
    for piece in _pieces(value, is_compact=True):
        result += piece
        if len(result) > limit:
            return None
    return result


def is_word(value: Json) -> bool:
    """Return whether the value is a string that cannot be mistaken for another value without its quotes."""
    return isinstance(value, str) and value.isidentifier() and value not in ("null", "true", "false", "unset")


def is_key(path_segment: str, keys: Sequence[str]) -> bool:
    """Return whether a segment, such as `.x`, `["x y"]`, `[b'x']` or `[7]`, names one of the keys."""
    return path_segment.removeprefix("[b'").strip(".[]'\"") in keys


def words_in(value: Json) -> set[str]:
    """Return all words and numbers in an encoded value. Use them only to select and order output.

    >>> sorted(words_in({".x": ["SET\\ny", 12]}))
    ['12', 'SET', 'x', 'y']
    """
    return set() if value is msgspec.UNSET else set(_ESCAPE_OR_WORD.findall(msgspec.json.encode(value).decode())) - {""}


def has_key(value: Json, keys: Sequence[str]) -> bool:
    """Return whether an encoded value contains all words of one of the keys."""
    words = words_in(value) if keys else set()
    return any(words_in(key) <= words for key in keys)


def _encode_object(value: Any, depth: int, ancestors: tuple[int, ...]) -> Json:
    if isinstance(value, msgspec.Struct):
        return {"$": type(value).__name__} | {
            f".{name}": encode(getattr(value, name), depth - 1, ancestors) for name in value.__struct_fields__
        }
    if isinstance(value, tuple | list):
        names = getattr(value, "_fields", ())
        if names:  # A named tuple.
            return encode(dict(zip(names, value, strict=True)), depth, ancestors)
        return [encode(item, depth - 1, ancestors) for item in value]
    if isinstance(value, Mapping):
        return {segment(key): encode(item, depth - 1, ancestors) for key, item in value.items()}
    if isinstance(value, set | frozenset):
        return {"$set": [encode(item, depth - 1, ancestors) for item in sorted(value, key=safe_repr)]}
    is_named = isinstance(value, Enum) and value.name  # An empty Flag has no name.
    return {"$raw": value.name if is_named else encodable(safe_repr(value))}


def _pieces(value: Json, is_compact: bool = False) -> Iterator[str]:
    """Yield the text lazily, so that formatting only the start of a large value is cheap."""
    if value is msgspec.UNSET:
        yield "unset"
    elif type(value) is int or (is_compact and is_word(value)):
        yield str(value)
    elif isinstance(value, list):
        yield from _enclosed("[", (("", item) for item in value), "]", is_compact)
    elif not isinstance(value, dict):
        yield _scalar(value)
    elif "$raw" in value:
        yield value["$raw"]
    elif "$set" in value:
        yield from _enclosed("{", (("", item) for item in value["$set"]), "}", is_compact)
    elif "$" in value:
        name = "" if is_compact and len(value) > 1 else value["$"]  # An object without fields keeps its name.
        yield from _enclosed(f"{name}(", (("", item) for key, item in value.items() if key != "$"), ")", is_compact)
    else:
        yield from _enclosed("{", ((f"{_key_text(key)}: ", item) for key, item in value.items()), "}", is_compact)


def _enclosed(opening: str, items: Iterator[tuple[str, Json]], closing: str, is_compact: bool) -> Iterator[str]:
    yield opening
    for number, (label, item) in enumerate(items):
        yield f", {label}" if number else label
        yield from _pieces(item, is_compact)
    yield closing


def _key_text(key: str) -> str:
    if key.startswith("["):
        return key if ", " in key else key[1:-1]  # A tuple keeps its brackets.
    return key.removeprefix(".")


_scalar: Final = json.JSONEncoder(ensure_ascii=False).encode
