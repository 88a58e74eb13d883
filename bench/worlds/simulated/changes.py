"""Finds the keys and elements that differ between two states of a node."""

from collections import deque
from collections.abc import Iterator, Mapping
from enum import Enum
from typing import Any, Final

import msgspec

from splitbrain.reports.trace.steps import ABSENT, Change, FieldTuple
from splitbrain.reports.trace.values import without_addresses

DEEPEST: Final = 8
"""How far inside of a node's attributes changes are told apart."""

_SIMPLE: Final = frozenset({int, float, str, bytes, bool, type(None)})
_PLAIN: Final = (int, float, str, bytes, Enum)


def frozen(value: Any, seen: set[int], depth: int = DEEPEST) -> object:
    """A copy that does not change: dicts for mappings and objects, tuples for sequences, frozensets for sets.

    Objects whose ids are in `seen` are left out, and those that are met are added: nodes refer to each other.
    """
    kind = type(value)
    if kind in _SIMPLE or isinstance(value, _PLAIN):
        return value
    if isinstance(value, msgspec.Struct):
        if value.__struct_config__.frozen:
            return value
        value = msgspec.structs.asdict(value)
    if not depth:
        return kind.__name__
    if kind is dict or isinstance(value, Mapping):
        return {key: item if type(item) in _SIMPLE else frozen(item, seen, depth - 1) for key, item in value.items()}
    if isinstance(value, tuple | list | deque):
        items = [item if type(item) in _SIMPLE else frozen(item, seen, depth - 1) for item in value]
        return FieldTuple(items, names) if (names := getattr(value, "_fields", ())) else tuple(items)
    if isinstance(value, set | frozenset):
        return frozenset(value)
    if hasattr(value, "__dict__"):
        if id(value) in seen:
            return "…"
        seen.add(id(value))
        return {name: frozen(item, seen, depth - 1) for name, item in vars(value).items()}
    return without_addresses(repr(value))


def changed(path: tuple[object, ...], before: object, after: object, *, stored: bool = False) -> Iterator[Change]:
    """The changes that lead from one frozen state to the other, each as deep inside as it can be said."""
    if before is after or (type(before) is type(after) and before == after):
        return
    if isinstance(before, dict) and isinstance(after, dict):
        for key in (*before, *(key for key in after if key not in before)):
            yield from changed((*path, key), before.get(key, ABSENT), after.get(key, ABSENT), stored=stored)
    elif type(before) is tuple and type(after) is tuple and after[: len(before)] == before:
        yield Change(path, ABSENT, after[len(before) :], added=True, stored=stored)
    elif isinstance(before, frozenset) and isinstance(after, frozenset) and before < after:
        yield Change(path, ABSENT, tuple(sorted(after - before, key=repr)), added=True, stored=stored)
    else:
        yield Change(path, before, after, stored=stored)
