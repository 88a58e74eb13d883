"""Objects of a service hash by their number, so that sets of them have the same order in every process.

By itself Python takes their addresses: then a server that writes to a set of connections does so in another order each
time, and a seed does not give the same run.
"""

import asyncio
import weakref
from asyncio import selector_events
from types import ModuleType
from typing import Any, Final

from .attributes import set_attribute
from .machine import here

SHARED: Final[tuple[Any, ...]] = (
    asyncio.Future,
    asyncio.Task,
    asyncio.StreamReader,
    asyncio.StreamWriter,
    asyncio.Queue,
    asyncio.Event,
    vars(asyncio.tasks)["_GatheringFuture"],
    vars(selector_events)["_SelectorTransport"],
)
"""Classes of Python's that programs like to have in sets."""

_by_address: Final = object.__hash__
_numbers: Final[dict[int, tuple[Any, int]]] = {}


def number(thing: Any) -> int:
    """A hash: how many objects its node has hashed before it."""
    known = _numbers.get(id(thing))
    if known is not None:
        return known[1]
    machine, place = here.machine, id(thing)
    if machine is None:
        return _by_address(thing)
    machine.hashed += 1
    _numbers[place] = weakref.ref(thing, lambda _: _numbers.pop(place, None)), machine.hashed
    return machine.hashed


def number_objects(module: ModuleType) -> None:
    """Give this hash to the classes that a module defines, unless they have their own."""
    for kind in [*vars(module).values()]:
        defined = issubclass(type(kind), type) and kind.__module__ == module.__name__
        if defined and kind.__hash__ is _by_address and kind.__weakrefoffset__:
            kind.__hash__ = number


def install() -> None:
    """Have objects of Python's own classes do so as well."""
    for kind in SHARED:
        set_attribute(kind, "__hash__", number)


def remove() -> None:
    """Leave these classes as they were."""
    for kind in SHARED:
        set_attribute(kind, "__hash__", None)
