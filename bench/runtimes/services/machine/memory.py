"""Takes a snapshot of a simulated service's variables, so that reports can show how each event changed them.

It copies the globals of the program's modules, and the locals of its main coroutine. The program's own objects become
dictionaries, and library objects are omitted. For example, a global `state` with the attributes `term = 3`, `log = [7]`
and `lock = asyncio.Lock()` gives `{"state": {"term": 3, "log": (7,)}}`.
"""

import re
from collections import UserDict, deque
from collections.abc import Iterator, Mapping
from enum import Enum
from types import ModuleType
from typing import Any, Final

from splitbrain.reports.events.values import unavailable

MAX_DEPTH: Final = 8
"""The maximum nesting depth to copy."""

_DIRECTORY: Final = re.compile(r"\S*/splitbrain-\d+/[\w-]+/")
"""Matches a run's temporary folder, whose name differs in each run."""
_PLAIN: Final = (int, float, str, bytes, type(None), Enum)


def data_of(modules: Mapping[str, ModuleType], main: Any) -> dict[str, object]:
    """Return a copy of the program's data, by variable name. `main` is its main coroutine, if any."""
    own_modules = frozenset(modules)
    seen = set[int]()  # The objects not to copy again: the program's instances, and members of cycles.
    variables: dict[str, object] = {}
    for namespace in (*map(vars, modules.values()), *_coroutine_locals(main, own_modules)):
        for name, value in namespace.items():
            if not name.startswith("__"):
                copied = _copy(value, own_modules, seen, ())
                if copied is not _OMITTED:
                    variables[name] = copied
    return variables


def _coroutine_locals(coroutine: Any, own: frozenset[str]) -> Iterator[Mapping[str, Any]]:
    """Yield the locals of each frame in a coroutine's await chain that belongs to the `own` modules."""
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        if frame.f_globals.get("__name__") in own:
            yield frame.f_locals
        coroutine = coroutine.cr_await


_OMITTED: Final = sentinel("_OMITTED")


def _copy(value: Any, own: frozenset[str], seen: set[int], ancestors: tuple[int, ...]) -> object:
    """Copy a value recursively, or return `_OMITTED`.

    `own` names the program's modules. `seen` has the IDs of objects to skip, and `ancestors` those of the containers
    that lead to this value, outermost first.
    """
    if issubclass(type(value), _PLAIN):
        return _DIRECTORY.sub("…/", value) if type(value) is str and "/splitbrain-" in value else value
    if len(ancestors) == MAX_DEPTH or id(value) in seen or issubclass(type(value), type):
        return _OMITTED
    # A cycle. Skip its members from now on, because copying them again could take exponential time.
    if id(value) in ancestors:
        seen.update(ancestors[ancestors.index(id(value)) :])
        return _OMITTED
    try:
        return _copy_parts(value, own, seen, (*ancestors, id(value)))
    except Exception:  # The user's methods can raise anything, and so does `isinstance` for a dead proxy.
        return unavailable(value)


def _copy_parts(value: Any, own: frozenset[str], seen: set[int], ancestors: tuple[int, ...]) -> object:
    if isinstance(value, UserDict):  # Its `__getitem__` may change it, as in an LRU cache.
        value = value.data
    if isinstance(value, dict):
        items = [*dict.items(value)]
    elif isinstance(value, Mapping) and type(value).__module__ not in own:
        items = [*value.items()]
    elif isinstance(value, list | tuple | deque):
        parts = tuple(part for item in value if (part := _copy(item, own, seen, ancestors)) is not _OMITTED)
        # Omit a container whose items were all omitted, because it would wrongly appear empty.
        return parts if parts or not value else _OMITTED
    elif isinstance(value, set | frozenset):
        plain = frozenset(item for item in value if isinstance(item, _PLAIN))
        return plain if plain or not value else _OMITTED
    elif type(value).__module__ in own:
        seen.add(id(value))  # Copy each of the program's objects only once, however many others refer to it.
        items = [*_attributes(value)]
    else:
        return _OMITTED
    copies = ((name, _copy(item, own, seen, ancestors)) for name, item in items)
    result = {name: copied for name, copied in copies if copied is not _OMITTED}
    return result if result or not items else _OMITTED


def _attributes(value: Any) -> Iterator[tuple[str, Any]]:
    yield from getattr(value, "__dict__", {}).items()
    for kind in type(value).__mro__:
        slots = vars(kind).get("__slots__", ())
        yield from ((name, getattr(value, name)) for name in slots if name != "__dict__" and hasattr(value, name))
