"""Patches Python's functions, so that a simulated node calls their replacements.

A patch module lists its replacements in two tables. Each receives the node's machine, then the usual arguments:

    FUNCTIONS = {os: {"getpid": lambda machine: machine.pid}}
    METHODS = {(threading.Thread, "start"): _start}

The installed *wrapper* calls the replacement inside a node, and the real function elsewhere.

Functions that were imported by name, as in `from time import monotonic`, are patched in the importing modules too. So
are default arguments and class attributes, as in `def __init__(self, timer=time.monotonic)`.
"""

import functools
import os
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from importlib.machinery import SourceFileLoader
from types import ClassMethodDescriptorType, FunctionType, LazyImportType, ModuleType
from typing import Any, Final

from .. import loop
from ..machine import hashes
from ..machine.attributes import set_attribute
from ..machine.machine import Machine, here
from ..machine.modules import SPLITBRAIN_PACKAGE, is_shared
from ..network import descriptors, polling
from ..network import functions as network
from ..network.sockets import Socket
from . import disk, libraries, loggers, memory_map, signals, stdio, system_info, threads, time_and_random
from .time_and_random import Replacement

PATCH_MODULES: Final[tuple[Any, ...]] = (
    time_and_random,
    descriptors,
    disk,
    system_info,
    hashes,
    libraries,
    loggers,
    loop,
    network,
    stdio,
    signals,
    threads,
)

Function = Callable[..., Any]


class Patches:
    """Installs and removes all wrappers."""

    def __init__(self) -> None:
        self._wrappers_by_id: dict[int, Any] = {
            id(memory_map.REAL): memory_map.MemoryMap,
            id(polling.REAL_EPOLL): polling.Epoll,
        }
        """Keyed by the id of the real function."""
        self._attributes: list[tuple[Any, str, Any, Any]] = []
        """(object, attribute name, real value, wrapper) for each patch. `_dict_entries` has the same form."""
        self._dict_entries: list[tuple[dict[str, Any], str, Any, Function]] = []
        self._searched: set[str] = set()  # module names
        self._lazy_imports: list[tuple[dict[str, Any], str]] = []
        """The namespace and name of each unresolved lazy import. It may become a real function between two runs."""
        for patch_module in PATCH_MODULES:
            for module, functions in getattr(patch_module, "FUNCTIONS", {}).items():
                self._add_functions(module, functions)
            for (cls, name), replacement in getattr(patch_module, "METHODS", {}).items():
                self._add_method(cls, name, replacement)
        self._add_method(SourceFileLoader, "exec_module", self._execute)
        # Code such as `shutil` tests `os.stat in os.supports_fd`, which must hold for the wrapper too.
        for functions in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks):
            functions.update([self._wrappers_by_id[id(real)] for real in functions if id(real) in self._wrappers_by_id])

    def install(self) -> None:
        """Patch the modules that all nodes share: the standard library and installed packages."""
        self._search(sys.modules.keys() - self._searched)
        pending, self._lazy_imports = self._lazy_imports, []
        for namespace, name in pending:
            self._search_entry(namespace, name)
        self._replace()
        socket.socket.__new__ = _new_socket  # type: ignore[method-assign,assignment]

    def remove(self) -> None:
        """Put the real functions back."""
        for namespace, name, real, _ in self._dict_entries:
            namespace[name] = real
        for holder, name, real, _ in self._attributes:
            set_attribute(holder, name, real)
        del socket.socket.__new__

    def _replace(self) -> None:
        for namespace, name, _, wrapper in self._dict_entries:
            namespace[name] = wrapper
        for holder, name, _, wrapper in self._attributes:
            set_attribute(holder, name, wrapper)

    def _add_functions(self, module: ModuleType, functions: dict[str, Replacement]) -> None:
        """Create the wrappers. `_search` later finds where to put them, including in `module` itself."""
        for path, simulated in functions.items():
            name, _, method = path.partition(".")  # "run", or "Loop.__init__"
            real = vars(module).get(name)
            if real is not None and method:
                self._add_method(real, method, simulated)
            elif real is not None:
                wrapper = _wrap(real, simulated)
                self._wrappers_by_id[id(real)] = wrapper if isinstance(real, FunctionType) else _Builtin(wrapper)

    def _add_method(self, cls: type, name: str, simulated: Replacement) -> None:
        real = next(vars(base)[name] for base in cls.__mro__ if name in vars(base))
        wrap = _wrap_class_method if isinstance(real, ClassMethodDescriptorType) else _wrap
        # For an inherited method, the real value is None, which makes `remove` delete the wrapper.
        self._attributes.append((cls, name, vars(cls).get(name), wrap(real, simulated)))

    def _search(self, names: set[str]) -> None:
        """Record each reference to a real function in these modules, except in the program's and Splitbrain's own."""
        self._searched |= names
        for name in names & libraries.LIBRARIES.keys():
            self._add_functions(sys.modules[name], libraries.LIBRARIES[name])
        for module in [sys.modules[name] for name in names]:
            namespace = getattr(module, "__dict__", {})
            if is_shared(module) and str(namespace.get("__name__")).partition(".")[0] != SPLITBRAIN_PACKAGE:
                self._search_namespace(namespace)
                for value in _defined_in(namespace):
                    self._search_holder(value)

    def _search_namespace(self, namespace: dict[str, Any]) -> None:
        for name, value in namespace.items():
            if id(value) in self._wrappers_by_id or type(value) is LazyImportType:
                self._search_entry(namespace, name)

    def _search_entry(self, namespace: dict[str, Any], name: str) -> None:
        value = namespace.get(name)
        if type(value) is LazyImportType:
            self._lazy_imports.append((namespace, name))
        elif id(value) in self._wrappers_by_id:
            self._dict_entries.append((namespace, name, value, self._wrappers_by_id[id(value)]))

    def _search_holder(self, holder: Any) -> None:
        """Find the real functions among the attributes of a class, or the defaults and the closure of a function."""
        by_id = self._wrappers_by_id
        if type(holder) is not FunctionType:
            matches = [(holder, name, value) for name, value in vars(holder).items() if id(value) in by_id]
        else:
            matches = []
            for cell in holder.__closure__ or ():  # the default factories of dataclasses are there
                with suppress(ValueError):  # it is empty
                    if id(cell.cell_contents) in by_id:
                        matches.append((cell, "cell_contents", cell.cell_contents))
            if holder.__kwdefaults__:
                self._search_namespace(holder.__kwdefaults__)
            defaults = holder.__defaults__
            if defaults and not by_id.keys().isdisjoint(map(id, defaults)):
                replaced = tuple(by_id.get(id(value), value) for value in defaults)
                self._attributes.append((holder, "__defaults__", defaults, replaced))
        self._attributes += [(owner, name, value, by_id[id(value)]) for owner, name, value in matches]

    def _execute(self, machine: Machine, loader: Any, module: ModuleType) -> None:
        """Run a module that a node imports, and patch it if it is a known library."""
        libraries.execute(machine, loader, module)
        if module.__name__ in libraries.LIBRARIES:
            self._search({module.__name__})
            self._replace()


def _defined_in(namespace: dict[str, Any]) -> Iterator[Any]:
    """Yield the functions and classes that a module defines, and the methods of those classes."""
    for value in [*namespace.values()]:
        if type(value) is FunctionType and value.__globals__ is namespace:
            yield value
        elif issubclass(type(value), type) and vars(value).get("__module__") == namespace.get("__name__"):
            yield value
            yield from (
                member
                for member in vars(value).values()
                if type(member) is FunctionType and member.__globals__ is namespace
            )


class _Builtin(staticmethod):  # type: ignore[type-arg]
    """The wrapper of a C function. Like the original, it does not bind as a method, and is pickled by name."""

    def __get__(self, *_: Any) -> Any:
        return self

    def __reduce__(self) -> str:
        return self.__func__.__name__


def _new_socket(kind: type, *args: Any, **kwargs: Any) -> Any:
    """Allocate a simulated socket inside a node, and a real one elsewhere."""
    if here.machine is not None and not issubclass(kind, Socket):
        # A subclass of `socket.socket` keeps its own methods, with the simulated socket as a further base.
        kind = Socket if kind is socket.socket else type(kind.__name__, (kind, Socket), {})
    return REAL_SOCKET.__new__(kind)


REAL_SOCKET: Final[Any] = socket.socket.__base__


def _wrap_class_method(real: Any, replacement: Replacement) -> Any:
    def method(kind: Any, *args: Any, **kwargs: Any) -> Any:
        machine = here.machine
        return (
            real.__get__(None, kind)(*args, **kwargs)
            if machine is None
            else replacement(machine, kind, *args, **kwargs)
        )

    return classmethod(method)


def _wrap(real: Any, replacement: Replacement) -> Function:
    """Return a wrapper that calls `replacement` with the machine inside a node, and `real` elsewhere."""

    def function(*args: Any, **kwargs: Any) -> Any:
        machine = here.machine
        return real(*args, **kwargs) if machine is None else replacement(machine, *args, **kwargs)

    return functools.update_wrapper(function, real)
