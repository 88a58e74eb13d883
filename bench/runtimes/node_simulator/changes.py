"""Finds the keys and elements that differ between two states of a node.

For example, from `{"term": 1, "log": ("a",)}` to `{"term": 2, "log": ("a", "b")}`, there are two changes: `term` went
from 1 to 2, and `log` had `("b",)` added. `stored` marks a change on the disk rather than in memory.
"""

from collections import UserDict, deque
from collections.abc import Iterator
from enum import Enum
from types import MappingProxyType
from typing import Any, Final

import msgspec

from splitbrain.reports.events.values import safe_repr, unavailable
from splitbrain.reports.trace.steps import ABSENT, Change, FieldTuple

MAX_DEPTH: Final = 8
"""The maximum nesting depth at which changes in a node's attributes are detected."""

_ELIDED: Final = "…"
_SIMPLE: Final = frozenset({int, float, str, bytes, bool, type(None)})
_PLAIN: Final = (int, float, str, bytes, Enum)


def snapshot_of(value: Any, seen: set[int], depth: int = MAX_DEPTH) -> object:
    """Return a snapshot of a value: dicts for mappings and objects, tuples for sequences, frozensets for sets.

    Objects whose IDs are in `seen` are elided, and visited objects are added to it, because nodes refer to each other.
    """
    kind = type(value)
    if kind in _SIMPLE or issubclass(kind, _PLAIN):
        return value
    if id(value) in seen:
        return _ELIDED

    is_container = issubclass(kind, dict | list | deque)
    if is_container:
        seen.add(id(value))
    try:
        copy = _copy(value, seen, depth)
    except Exception:  # The user's `__repr__` or `__getattr__` can raise anything.
        copy = unavailable(value)
    # Two attributes may share a container, and both show it. Copying a cycle again could take exponential time.
    if is_container and not _refers_back(copy):
        seen.discard(id(value))
    return copy


def differences(path: tuple[object, ...], before: object, after: object, *, stored: bool = False) -> Iterator[Change]:
    """Yield the differences between two snapshots, each at the most specific path possible."""
    if _is_equal(before, after):
        return
    if isinstance(before, dict) and isinstance(after, dict):
        for key in (*before, *(key for key in after if key not in before)):
            yield from differences((*path, key), before.get(key, ABSENT), after.get(key, ABSENT), stored=stored)
    elif type(before) is tuple and type(after) is tuple and _is_equal(after[: len(before)], before):
        yield Change(path, ABSENT, after[len(before) :], added=True, stored=stored)
    elif isinstance(before, frozenset) and isinstance(after, frozenset) and before < after:
        yield Change(path, ABSENT, tuple(sorted(after - before, key=safe_repr)), added=True, stored=stored)
    else:
        yield Change(path, before, after, stored=stored)


def _copy(value: Any, seen: set[int], depth: int) -> object:
    if isinstance(value, msgspec.Struct):
        if value.__struct_config__.frozen:
            return value
        value = msgspec.structs.asdict(value)
    if not depth:
        return type(value).__name__
    if isinstance(value, UserDict):  # Its `__getitem__` may change it, as in an LRU cache.
        value = value.data
    if isinstance(value, dict | frozendict | MappingProxyType):
        entries = dict.items(value) if isinstance(value, dict) else value.items()
        return {key: item if type(item) in _SIMPLE else snapshot_of(item, seen, depth - 1) for key, item in entries}
    if isinstance(value, tuple | list | deque):
        items = [item if type(item) in _SIMPLE else snapshot_of(item, seen, depth - 1) for item in value]
        return FieldTuple(items, names) if (names := getattr(value, "_fields", ())) else tuple(items)
    if isinstance(value, set | frozenset):
        return frozenset(value)
    if hasattr(value, "__dict__"):
        seen.add(id(value))
        return {name: snapshot_of(item, seen, depth - 1) for name, item in vars(value).items()}
    return safe_repr(value)


def _refers_back(copy: object) -> bool:
    """Return whether a direct item of the snapshot was elided, which may indicate a cycle."""
    items = tuple(copy.values()) if isinstance(copy, dict) else copy
    return isinstance(items, tuple) and id(_ELIDED) in map(id, items)


def _is_equal(before: object, after: object) -> bool:
    try:
        return before is after or (type(before) is type(after) and bool(before == after))
    except Exception:  # For example, a frozen Struct holds a NumPy array, whose comparison has no truth value.
        return False
