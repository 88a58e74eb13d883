"""Converts Python data to history values, and history values to JSON."""

import math
from enum import Enum
from typing import Final

from splitbrain.errors import HistoryError

from .operation import Value

type Json = bool | int | float | str | list[Json] | None

ATOMS: Final = frozenset((type(None), bool, int, str))
"""Types that are always valid values. Floats are excluded, because NaN and the infinities are invalid."""

SCALARS: Final = ATOMS | {float}
"""The non-container types."""

MAX_DEPTH: Final = 100
"""How deep lists may be nested in one value."""


def to_value(raw: object) -> Value:
    """Convert to a history value: lists become tuples at every depth, and enums and NumPy numbers become built-ins.

    Raises `HistoryError` for other objects, bytes, lists nested deeper than `MAX_DEPTH`, and NaN and the infinities,
    which do not survive saving and loading.
    """
    return _to_value(raw, MAX_DEPTH)


def to_key(raw: object) -> Value:
    """Convert to a key. Raises `HistoryError` if it is not a valid one."""
    key = to_value(raw)
    require_key(key)
    return key


def require_key(key: Value) -> None:
    """Raise `HistoryError` if the value is not a valid key.

    Python treats 1, 1.0 and True as the same key, but JSON does not, so floats and booleans are rejected.
    """
    if isinstance(key, tuple):
        for item in key:
            require_key(item)
    elif isinstance(key, (bool, float)):
        raise HistoryError(f"{key!r} is not a valid key: use null, integers, strings or lists of those")


def to_json(value: Value) -> Json:
    """Convert tuples to lists. `to_value(to_json(value)) == value`."""
    if isinstance(value, tuple):
        return [to_json(item) for item in value]
    return value


def _to_value(raw: object, depth: int) -> Value:
    if type(raw) in ATOMS:
        return raw  # type: ignore[return-value]  # mypy does not narrow by membership
    if isinstance(raw, Enum):
        return _to_value(raw.value, depth)
    if isinstance(raw, float):
        if not math.isfinite(raw):
            raise HistoryError(f"{raw} is not a valid value: use null, or a string")
        return float(raw)
    if isinstance(raw, list | tuple):
        if depth == 0:
            raise HistoryError(f"a value nests lists deeper than {MAX_DEPTH}: use a flatter one")
        return tuple([item if type(item) in ATOMS else _to_value(item, depth - 1) for item in raw])
    if isinstance(raw, int):
        return int(raw)
    if isinstance(raw, str):
        return str.__str__(raw)  # Unlike `str()`, this ignores a subclass's own `__str__`.
    if depth and callable(plain := getattr(raw, "tolist", None)):  # NumPy scalars and arrays
        return _to_value(plain(), depth - 1)
    if type(raw).__name__ in ("NAType", "NaTType"):  # pandas' missing values
        return None
    kind = "an object" if isinstance(raw, dict) else f"of type {type(raw).__name__}"
    raise HistoryError(f"a value is {kind}: use null, booleans, numbers, strings and lists of those")
