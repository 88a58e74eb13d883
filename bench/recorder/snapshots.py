"""Copies Python objects to history values, so that a later mutation cannot change a recorded call."""

import dataclasses
import math
import threading
from collections import deque
from collections.abc import Mapping, Set
from contextlib import suppress
from enum import Enum
from typing import Any, Final, cast

from msgspec import Struct

from splitbrain.histories.operation import Value
from splitbrain.histories.value import ATOMS, MAX_DEPTH, to_value

_SEQUENCES: Final = (list, tuple, deque)
_MAX_NESTING: Final = MAX_DEPTH // 3  # A dictionary takes two levels, and the argument list takes some.


class Snapshot(Struct, frozen=True):
    """An object, and its value at one moment. The reference also prevents the reuse of its `id`."""

    source: object
    value: Value
    parts: tuple[Snapshot, ...] = ()
    """The elements of a sequence that holds objects, each of which may be stored by reference."""


NOTHING: Final = Snapshot(None, None)
TARGET: Final = Snapshot(None, None)
"""The result of a method that returns its own object, as for chained calls."""
GUARD: Final = Snapshot(None, None)
"""The result of an acquire that returned a guard (guards.py)."""


class Snapshots:
    """Takes snapshots. An object that is not plain data gets a label such as `<Job 3>`, shared by equal objects."""

    def __init__(self) -> None:
        self._labels: dict[object, str] = {}
        self._lock = threading.RLock()

    def take(self, source: object) -> Snapshot:
        items = list(source) if isinstance(source, _SEQUENCES) else None
        if not items or ATOMS.issuperset(map(type, items)):
            return Snapshot(source, self._copy(source, ()))
        parts = tuple(Snapshot(item, self._copy(item, (id(source),))) for item in items)
        return Snapshot(source, tuple(part.value for part in parts), parts)

    def has_seen(self, source: object) -> bool:
        """Return whether the object has a label."""
        with suppress(TypeError):  # It is unhashable.
            return source in self._labels
        return False

    def _copy(self, source: Any, parents: tuple[int, ...]) -> Value:
        if type(source) in ATOMS:
            return cast(Value, source)
        if id(source) in parents or len(parents) > _MAX_NESTING:
            return "…"
        parents = (*parents, id(source))

        if isinstance(source, Enum):
            return self._copy(source.value, parents)
        if isinstance(source, float) and not math.isfinite(source):
            return str(source)
        if isinstance(source, int | float | str):
            return to_value(source)
        if isinstance(source, bytes | bytearray | memoryview):
            return bytes(source).decode(errors="backslashreplace")
        # `list` copies a built-in container atomically, even if another thread is changing it.
        if isinstance(source, _SEQUENCES):
            return tuple([self._copy(item, parents) for item in list(source)])
        if isinstance(source, Set | Mapping):
            items = list(source.items() if isinstance(source, Mapping) else source)
            return tuple(sorted((self._copy(item, parents) for item in items), key=repr))
        return self._copy(self._as_data(source), parents)

    def _as_data(self, source: Any) -> object:
        kind: Any = type(source)
        if dataclasses.is_dataclass(kind) and kind.__eq__ is not object.__eq__:
            fields = dataclasses.fields(source)
            return {field.name: getattr(source, field.name, None) for field in fields if field.compare}
        if hasattr(kind, "tolist"):  # NumPy scalars and arrays
            return source.tolist()
        with suppress(TypeError), self._lock:
            return self._labels.setdefault(source, f"<{type(source).__name__} {len(self._labels) + 1}>")
        return getattr(source, "__dict__", None) or repr(source)  # It is unhashable.
