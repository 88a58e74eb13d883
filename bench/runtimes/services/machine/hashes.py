"""Objects of a service hash by their number, so that sets of them have the same order in every process.

By itself Python takes their addresses: then a server that writes to a set of connections does so in another order each
time, and a seed does not give the same run. An object that may be in a set or a dict already must keep its hash.
"""

import asyncio
import concurrent.futures
import gc
import queue
import socket
import sys
import threading
import weakref
from asyncio import selector_events, sslproto
from collections.abc import Container, Iterator
from contextlib import suppress
from functools import partial
from types import AsyncGeneratorType, CodeType, CoroutineType, FunctionType, GeneratorType, MethodType, ModuleType
from typing import Any, Final
from zlib import crc32

from .attributes import set_attribute
from .machine import Machine, here
from .modules import OURS, is_shared

SHARED: Final[tuple[Any, ...]] = (
    *(CoroutineType, GeneratorType, AsyncGeneratorType),
    *(asyncio.Future, asyncio.Task, vars(asyncio.tasks)["_GatheringFuture"], asyncio.Handle),
    *(asyncio.StreamReader, asyncio.StreamWriter, asyncio.BaseProtocol, asyncio.Server),
    *(asyncio.Queue, asyncio.Event, asyncio.Lock, asyncio.Condition, asyncio.Semaphore),
    *(vars(selector_events)["_SelectorTransport"], vars(sslproto)["_SSLProtocolTransport"], socket.socket),
    *(concurrent.futures.Future, threading.Thread, threading.Event, threading.Condition, threading.Semaphore),
    *(queue.Queue, queue.SimpleQueue),
)
"""Classes of Python's that programs like to have in sets."""
OF_PROGRAM: Final = "__simulated__"
"""The variable that marks a node's own copy of a module."""
COLLECTED: Final = 1 << 14
"""The flag of classes whose objects the garbage collector knows."""

_by_address: Final = object.__hash__
_of_method: Final[Any] = MethodType.__hash__
_numbers: Final[dict[int, tuple[Any, int]]] = {}
"""By the address of an object: a weak reference to it, and its hash."""
_packages: Final[set[str]] = set()
"""The top-level packages that nodes use."""
_modules: Final[set[str]] = set()
"""The shared modules whose classes are numbered."""


def number(thing: Any) -> int:
    """A hash: how many objects of its class its node has hashed before it."""
    known = _numbers.get(id(thing))
    if known is not None:
        return known[1]
    kind, machine = type(thing), here.machine
    if (hidden := _hidden_hash(kind)) is not _by_address:
        return int(hidden(thing))
    if machine is None:
        return _remember(thing, _by_address(thing)) if kind.__weakrefoffset__ else _by_address(thing)
    if not kind.__weakrefoffset__:
        return machine.held.setdefault(id(thing), (thing, len(machine.held)))[1]
    name = kind.__qualname__
    count = machine.hashed[name] = machine.hashed.get(name, 0) + 1
    return _remember(thing, count)


def number_objects(module: ModuleType) -> None:
    """Give this hash to the functions and classes that a module of the program defines, unless they have their own."""
    vars(module)[OF_PROGRAM] = True
    for kind in _classes_in(module, module.__name__, ""):
        _number_class(kind)


def number_library(name: str, *, grown: bool = False) -> None:
    """The same for an installed package and all packages that it uses. `grown`: more of it was loaded just now.

    Libraries outlive the run, so their classes stay numbered, and their present objects keep their addresses.
    """
    package = name.partition(".")[0]
    if package in _packages and not grown:
        return
    _packages.add(package)
    kinds = {
        id(kind): kind
        for module in _new_modules()
        for kind in _classes_in(module, module.__name__, "")
        if kind.__weakrefoffset__ and kind.__flags__ & COLLECTED and not issubclass(kind, type) and _is_plain(kind)
    }
    if not kinds:
        return
    for thing in _objects_of(kinds):
        if id(thing) not in _numbers and _hidden_hash(type(thing), kinds) is _by_address:
            _remember(thing, _by_address(thing))
    for kind in kinds.values():
        _number_class(kind)


def install() -> None:
    """Have objects of Python's own classes, and the program's functions, hash by number as well."""
    for thread in threading.enumerate():
        _remember(thread, _by_address(thread))
    for kind in SHARED:
        set_attribute(kind, "__hash__", number)
    for kind in (FunctionType, MethodType, partial):
        set_attribute(kind, "__hash__", _of_callable)


def remove() -> None:
    """Leave these classes as they were."""
    for kind in (*SHARED, FunctionType, partial):
        set_attribute(kind, "__hash__", None)
    set_attribute(MethodType, "__hash__", _of_method)


def _remember(thing: Any, value: int) -> int:
    place, numbers = id(thing), _numbers
    numbers[place] = weakref.ref(thing, lambda _: numbers.pop(place, None)), value
    return value


def _hidden_hash(kind: type, numbered: Container[int] = ()) -> Any:
    """The hash that `number` hides: a numbered class may be mixed into one that hashes by value, such as `str`."""
    found = hidden = _by_address
    for base in reversed(kind.__mro__):
        own = vars(base).get("__hash__", found)
        if own is number or id(base) in numbered:
            hidden = found
        else:
            found = own
    return hidden


def _of_callable(callable: Any) -> int:
    """The hash of a function, a bound method or a partial function. Those of libraries keep their addresses."""
    if type(callable) is not MethodType:
        return number(callable) if _is_nodes(callable) else _by_address(callable)
    if not _is_nodes(callable):
        return int(_of_method(callable))
    owner = callable.__self__
    name = getattr(callable.__func__, "__name__", "")
    return crc32(name.encode()) + (number(owner) if type(owner).__hash__ is number else 0)


def _is_nodes(callable: Any) -> bool:
    """Whether a node must have made it."""
    if type(callable) is MethodType:
        return issubclass(type(callable.__self__), SHARED) or _is_nodes(callable.__func__)
    if issubclass(type(callable), partial):
        return _is_nodes(getattr(callable, "func", None))
    return type(callable) is FunctionType and OF_PROGRAM in callable.__globals__


def _number_class(kind: Any) -> None:
    if kind.__hash__ is _by_address and not vars(kind).get("_is_protocol"):  # a protocol would ask for the method
        with suppress(TypeError):  # it is written in C
            type.__setattr__(kind, "__hash__", number)


def _classes_in(holder: Any, module: str, prefix: str) -> Iterator[Any]:
    """The classes that a module or a class defines, with the classes in them."""
    for name, kind in [*vars(holder).items()]:
        if issubclass(type(kind), type) and vars(kind).get("__module__") == module:
            yield kind
            if kind.__qualname__ == f"{prefix}{name}":
                yield from _classes_in(kind, module, f"{kind.__qualname__}.")


def _is_plain(kind: Any) -> bool:
    """Whether it hashes by address, and none of its subclasses inherits another hash."""
    heirs = (heir for heir in type.__subclasses__(kind) if "__hash__" not in vars(heir))
    return kind.__hash__ is _by_address and all(map(_is_plain, heirs))


def _new_modules() -> Iterator[ModuleType]:
    """The loaded modules of the packages that were not yet numbered. Packages that they refer to are added."""
    while names := [
        name
        for name in sys.modules.keys() - _modules
        if (top := name.partition(".")[0]) in _packages and top != OURS and top not in sys.stdlib_module_names
    ]:
        _modules.update(names)
        for module in [sys.modules[name] for name in names]:
            if issubclass(type(module), ModuleType) and is_shared(module):
                _packages.update(str(_home_of(each)).partition(".")[0] for each in [*vars(module).values()])
                yield module


def _home_of(value: Any) -> object:
    """The name of a module, or of the module that defines a class or a function."""
    if type(value) is ModuleType:
        return vars(value).get("__name__")
    return value.__module__ if issubclass(type(value), type | FunctionType) else ""


def _objects_of(kinds: dict[int, Any]) -> list[Any]:
    """All objects of these classes and of their subclasses."""
    wanted, left = set(), [*kinds.values()]
    while left:
        kind = left.pop()
        if id(kind) not in wanted:
            wanted.add(id(kind))
            left += type.__subclasses__(kind)
    gc.unfreeze()  # the collector does not list frozen objects
    try:
        return [thing for thing in gc.get_objects() if id(type(thing)) in wanted]
    finally:
        gc.freeze()


def _new_class(machine: Machine, kind: Any, **options: Any) -> None:
    """As `object.__init_subclass__`. Numbers a class that a function of the program defines.

    A class with a decorator is left alone: `dataclass` would not give it a hash by value any more.
    """
    NEW_CLASS.__get__(None, kind)(**options)
    frame: Any = sys._getframe() if "<locals>" in kind.__qualname__ else None
    while frame is not None and OF_PROGRAM not in frame.f_globals:
        frame = frame.f_back
    bodies = [] if frame is None else [each for each in frame.f_code.co_consts if type(each) is CodeType]
    if any(body.co_qualname == kind.__qualname__ and body.co_firstlineno == frame.f_lineno for body in bodies):
        _number_class(kind)


NEW_CLASS: Final = vars(object)["__init_subclass__"]
METHODS: Final[dict[tuple[Any, str], Any]] = {(object, "__init_subclass__"): _new_class}
