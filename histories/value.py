"""Converts Python data to the values that histories are made of, and these to JSON."""

import math
from enum import Enum
from typing import Final, TypeAlias

from splitbrain.errors import HistoryError

from .operation import Value

Json: TypeAlias = "bool | int | float | str | list[Json] | None"

ATOMS: Final = frozenset((type(None), bool, int, str))
"""Types whose objects are values as they stand. (Not float: NaN and the infinities are not.)"""

SCALARS: Final = ATOMS | {float}
"""Types whose objects hold no others."""

MAX_DEPTH: Final = 100
"""How deep lists may be nested in one value."""


def to_value(raw: object) -> Value:
    """The value that `raw` stands for: lists become tuples, at every depth, and enums and numpy's numbers plain ones.

    Raises `HistoryError` for what cannot be a value: objects, NaN and the infinities (they are unequal to what is read
    back), bytes, and lists nested deeper than `MAX_DEPTH`.
    """
    return _to_value(raw, MAX_DEPTH)


def to_key(raw: object) -> Value:
    """The key that `raw` stands for. Raises `HistoryError` if it cannot be one."""
    key = to_value(raw)
    require_key(key)
    return key


def require_key(key: Value) -> None:
    """Raises `HistoryError` if the value is no key.

    Python takes 1, 1.0 and True for the same key, JSON does not, so only integers pass.
    """
    if isinstance(key, tuple):
        for item in key:
            require_key(item)
    elif isinstance(key, (bool, float)):
        raise HistoryError(f"{key!r} is not a valid key: use null, integers, strings or lists of those")


def to_json(value: Value) -> Json:
    """The value with lists for tuples, as JSON has it. `to_value(to_json(value)) == value`."""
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
        return str.__str__(raw)
    if depth and callable(plain := getattr(raw, "tolist", None)):  # numpy's numbers, truths and arrays
        return _to_value(plain(), depth - 1)
    if type(raw).__name__ in ("NAType", "NaTType"):  # what pandas has for null
        return None
    kind = "an object" if isinstance(raw, dict) else f"of type {type(raw).__name__}"
    raise HistoryError(f"a value is {kind}: use null, booleans, numbers, strings and lists of those")
