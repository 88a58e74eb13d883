"""Records the contents of an object, to detect later whether it was changed."""

import functools
import random
import types
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextvars import ContextVar
from typing import Any

Contents = tuple[object, ...]


def contents(value: Any) -> Contents:
    """Return a shallow snapshot: a collection's items, an object's attributes, or a random generator's state."""
    if type(value) in (list, set):
        return tuple(value)
    if type(value) is dict:
        return (*value, *value.values())
    if isinstance(value, random.Random):
        return (value.getstate(),)
    if isinstance(value, ContextVar):
        return (value.get(None),)
    return (*_items(value), *_attributes(value))


def same(before: Contents, now: Contents) -> bool:
    """Return whether two snapshots match. Plain values are compared by equality, other objects by identity."""
    return len(before) == len(now) and all(map(_is_same_item, before, now, strict=False))


def _is_same_item(before: object, now: object) -> bool:
    return before is now or (type(before) is type(now) and isinstance(before, _PLAIN) and before == now)


_PLAIN = (int, float, str, bytes, tuple)


def _items(value: Any) -> Iterator[object]:
    if isinstance(value, defaultdict) and value.default_factory is not None:
        # Reading a missing key inserts the default, which does not count as a change.
        default = value.default_factory()
        yield from (part for item in value.items() if item[1] != default for part in item)
    elif isinstance(value, Mapping):
        yield from (part for item in value.items() for part in item)
    elif isinstance(value, Collection):
        try:
            yield bytes(memoryview(value))  # type: ignore[arg-type]  # arrays, of whatever library
        except TypeError, ValueError, BufferError:
            yield from value


def _attributes(value: Any) -> Iterator[object]:
    kind: Any = type(value)
    for name, attribute in getattr(value, "__dict__", {}).items():
        if not isinstance(getattr(kind, name, None), functools.cached_property):  # Filling a cache is no change.
            yield attribute
    yield from (getattr(value, name) for name in _slots(kind) if hasattr(value, name))


@functools.cache
def _slots(kind: type) -> tuple[str, ...]:
    """Return the names of a class's slots, including inherited ones."""
    names = (name for base in kind.__mro__ for name, slot in vars(base).items() if type(slot) is _SLOT)
    return tuple(names)


_SLOT = types.MemberDescriptorType
