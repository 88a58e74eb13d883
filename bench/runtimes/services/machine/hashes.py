"""Makes sets of objects iterate in the same order in every simulated run, by replacing address-based hashes.

By default, Python hashes an object by its address, so `for writer in set_of_writers` would differ between runs with the
same seed. To *number* a class is to set its `__hash__` to `sequential_hash`: the first instance that a node hashes gets
1, the second 2, and so on. Classes are numbered in four places:

- `install`: common classes of the standard library.
- `number_objects`: the classes of the tested program, after each of its modules is imported.
- `_new_class`: the classes that the program defines later, inside functions.
- `number_library`: the classes of installed packages, when a node imports them.

An existing object may already be in a set or dict, so its hash must not change. `_store_hash` pins its old one.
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
from .modules import SPLITBRAIN_PACKAGE, is_shared

STDLIB_CLASSES: Final[tuple[Any, ...]] = (
    *(CoroutineType, GeneratorType, AsyncGeneratorType),
    *(asyncio.Future, asyncio.Task, vars(asyncio.tasks)["_GatheringFuture"], asyncio.Handle),
    *(asyncio.StreamReader, asyncio.StreamWriter, asyncio.BaseProtocol, asyncio.Server),
    *(asyncio.Queue, asyncio.Event, asyncio.Lock, asyncio.Condition, asyncio.Semaphore),
    *(vars(selector_events)["_SelectorTransport"], vars(sslproto)["_SSLProtocolTransport"], socket.socket),
    *(concurrent.futures.Future, threading.Thread, threading.Event, threading.Condition, threading.Semaphore),
    *(queue.Queue, queue.SimpleQueue),
)
"""Standard library classes whose instances programs often put in sets."""
PROGRAM_MARKER: Final = "__simulated__"
"""The variable that marks a node's own copy of a module."""
HAVE_GC: Final = 1 << 14
"""`Py_TPFLAGS_HAVE_GC`, the flag of classes whose instances the garbage collector tracks."""

_address_hash: Final = object.__hash__
_method_hash: Final[Any] = MethodType.__hash__
_numbers: Final[dict[int, tuple[Any, int]]] = {}
"""By the address of an object: a weak reference to it, and its hash."""
_packages: Final[set[str]] = set()
"""The top-level packages that nodes use."""
_modules: Final[set[str]] = set()
"""The shared modules whose classes are numbered."""


def sequential_hash(instance: Any) -> int:
    """Hash an object by the order in which its node first hashed the instances of its class."""
    stored = _numbers.get(id(instance))
    if stored is not None:
        return stored[1]
    kind = type(instance)
    machine = here.machine  # The running node, or None in Splitbrain's own code.
    if (shadowed_hash := _shadowed_hash(kind)) is not _address_hash:
        return int(shadowed_hash(instance))
    if machine is None:
        # Remember the address hash, so that a node does not assign another one later.
        return _store_hash(instance, _address_hash(instance)) if kind.__weakrefoffset__ else _address_hash(instance)
    # The class allows no weak references. Keep the object alive instead, so that its address is not reused.
    if not kind.__weakrefoffset__:
        return machine.pinned_hashes.setdefault(id(instance), (instance, len(machine.pinned_hashes)))[1]
    name = kind.__qualname__
    count = machine.hash_counts[name] = machine.hash_counts.get(name, 0) + 1
    return _store_hash(instance, count)


def number_objects(module: ModuleType) -> None:
    """Number the functions and classes of one of the program's modules, unless they define their own hash."""
    vars(module)[PROGRAM_MARKER] = True
    for kind in _classes_in(module, module.__name__, ""):
        _number_class(kind)


def number_library(name: str, *, grown: bool = False) -> None:
    """Number the classes of an installed package and its dependencies. `grown` means that more of it was imported.

    Libraries outlive the run, so their classes stay numbered, and existing instances keep their address-based hashes.
    """
    package = name.partition(".")[0]
    if package in _packages and not grown:
        return
    _packages.add(package)

    # To preserve the hashes of existing instances, the collector must find them, and they must allow weak references.
    kinds = {
        id(kind): kind
        for module in _new_modules()
        for kind in _classes_in(module, module.__name__, "")
        if kind.__weakrefoffset__
        and kind.__flags__ & HAVE_GC
        and not issubclass(kind, type)
        and _hashes_by_address(kind)
    }
    if not kinds:
        return

    # Pin the hashes of existing instances before their classes change.
    for instance in _instances_of(kinds):
        if id(instance) not in _numbers and _shadowed_hash(type(instance), kinds) is _address_hash:
            _store_hash(instance, _address_hash(instance))
    for kind in kinds.values():
        _number_class(kind)


def install() -> None:
    """Number the standard library classes, and the program's functions."""
    for thread in threading.enumerate():
        _store_hash(thread, _address_hash(thread))
    for kind in STDLIB_CLASSES:
        set_attribute(kind, "__hash__", sequential_hash)
    for kind in (FunctionType, MethodType, partial):
        set_attribute(kind, "__hash__", _callable_hash)


def remove() -> None:
    """Undo `install`."""
    for kind in (*STDLIB_CLASSES, FunctionType, partial):
        set_attribute(kind, "__hash__", None)  # None deletes the attribute.
    set_attribute(MethodType, "__hash__", _method_hash)


def _store_hash(instance: Any, value: int) -> int:
    address = id(instance)
    numbers = _numbers
    numbers[address] = weakref.ref(instance, lambda _: numbers.pop(address, None)), value
    return value


def _shadowed_hash(kind: type, numbered: Container[int] = ()) -> Any:
    """Return the `__hash__` that the class would have without numbering.

    For `class Name(NumberedMixin, str)`, that is `str.__hash__`, which must stay in use so that equal names have equal
    hashes. `numbered` has the IDs of further classes that are about to be numbered.
    """
    inherited = shadowed = _address_hash
    for base in reversed(kind.__mro__):
        own = vars(base).get("__hash__", inherited)
        if own is sequential_hash or id(base) in numbered:
            shadowed = inherited
        else:
            inherited = own
    return shadowed


def _callable_hash(callable: Any) -> int:
    """Hash a function, bound method or partial. Library callables keep their default hash."""
    if type(callable) is not MethodType:
        return sequential_hash(callable) if _belongs_to_node(callable) else _address_hash(callable)
    if not _belongs_to_node(callable):
        return int(_method_hash(callable))
    owner = callable.__self__
    name = getattr(callable.__func__, "__name__", "")
    # Each attribute access creates a new bound method, and equal ones need equal hashes.
    return crc32(name.encode()) + (sequential_hash(owner) if type(owner).__hash__ is sequential_hash else 0)


def _belongs_to_node(callable: Any) -> bool:
    """Return whether the callable must have been created by a node."""
    if type(callable) is MethodType:
        return issubclass(type(callable.__self__), STDLIB_CLASSES) or _belongs_to_node(callable.__func__)
    if issubclass(type(callable), partial):
        return _belongs_to_node(getattr(callable, "func", None))
    return type(callable) is FunctionType and PROGRAM_MARKER in callable.__globals__


def _number_class(kind: Any) -> None:
    # On a protocol, `__hash__` would become a required member.
    if kind.__hash__ is _address_hash and not vars(kind).get("_is_protocol"):
        with suppress(TypeError):  # it is written in C
            type.__setattr__(kind, "__hash__", sequential_hash)


def _classes_in(holder: Any, module: str, prefix: str) -> Iterator[Any]:
    """Yield the classes that a module or class defines, including nested ones."""
    for name, kind in [*vars(holder).items()]:
        if issubclass(type(kind), type) and vars(kind).get("__module__") == module:
            yield kind
            if kind.__qualname__ == f"{prefix}{name}":  # Not an alias, which could form a cycle.
                yield from _classes_in(kind, module, f"{kind.__qualname__}.")


def _hashes_by_address(kind: Any) -> bool:
    """Return whether a class hashes by address, and none of its subclasses inherits a different hash."""
    subclasses = (subclass for subclass in type.__subclasses__(kind) if "__hash__" not in vars(subclass))
    return kind.__hash__ is _address_hash and all(map(_hashes_by_address, subclasses))


def _new_modules() -> Iterator[ModuleType]:
    """Yield the loaded library modules that are not numbered yet, following references to other packages."""
    while True:
        libraries = _packages - {SPLITBRAIN_PACKAGE} - sys.stdlib_module_names
        names = [name for name in sys.modules.keys() - _modules if name.partition(".")[0] in libraries]
        if not names:
            return
        _modules.update(names)
        for module in [sys.modules[name] for name in names]:
            if issubclass(type(module), ModuleType) and is_shared(module):
                _packages.update(str(_module_name(value)).partition(".")[0] for value in [*vars(module).values()])
                yield module


def _module_name(value: Any) -> object:
    """Return a module's name, or the name of the module that defines a class or function."""
    if type(value) is ModuleType:
        return vars(value).get("__name__")
    return value.__module__ if issubclass(type(value), type | FunctionType) else ""


def _instances_of(kinds: dict[int, Any]) -> list[Any]:
    """Return all instances of these classes and their subclasses."""
    class_ids = set()
    pending = [*kinds.values()]
    while pending:
        kind = pending.pop()
        if id(kind) not in class_ids:
            class_ids.add(id(kind))
            pending += type.__subclasses__(kind)
    gc.unfreeze()  # the collector does not list frozen objects
    try:
        return [instance for instance in gc.get_objects() if id(type(instance)) in class_ids]
    finally:
        gc.freeze()


def _new_class(machine: Machine, kind: Any, **options: Any) -> None:
    """As `object.__init_subclass__`. Numbers a class that a function of the program defines.

    A class with a decorator is left alone: `dataclass` would not give it a hash by value any more.
    """
    REAL_INIT_SUBCLASS.__get__(None, kind)(**options)

    # For a class inside a function, find the program's innermost frame, and the class bodies that its code contains.
    frame: Any = sys._getframe() if "<locals>" in kind.__qualname__ else None
    while frame is not None and PROGRAM_MARKER not in frame.f_globals:
        frame = frame.f_back
    bodies = [] if frame is None else [constant for constant in frame.f_code.co_consts if type(constant) is CodeType]
    # That frame is executing the `class` line. A decorated class's body starts at its decorator, so it does not match.
    if any(body.co_qualname == kind.__qualname__ and body.co_firstlineno == frame.f_lineno for body in bodies):
        _number_class(kind)


REAL_INIT_SUBCLASS: Final = vars(object)["__init_subclass__"]
METHODS: Final[dict[tuple[Any, str], Any]] = {(object, "__init_subclass__"): _new_class}
