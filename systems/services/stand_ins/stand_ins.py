"""Installs the stand-ins for Python's functions. They answer the code of simulated nodes, and no other code.

Functions that were imported by name, as in `from time import monotonic`, are replaced in the importing modules too.
"""

import ctypes
import functools
import gc
import socket
import sys
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from types import ClassMethodDescriptorType, ModuleType
from typing import Any, Final

from .. import loop
from ..machine.machine import Machine, here
from ..machine.modules import OURS, is_shared
from ..network import functions as network
from ..network.sockets import Socket
from . import answers, disk, facts, libraries, memory_map, printed, signals, threads
from .answers import Answer

TABLES: Final[tuple[Any, ...]] = (answers, disk, facts, libraries, loop, network, printed, signals, threads)
"""The modules with stand-ins. `FUNCTIONS` has them by module and name, `METHODS` by class and name."""
IMMUTABLE: Final = 1 << 8
"""The flag of classes whose attributes cannot be set, as those written in C."""

Function = Callable[..., Any]


class StandIns:
    """Installs all stand-ins, and removes them."""

    def __init__(self) -> None:
        self._by_id: dict[int, Any] = {id(memory_map.REAL): memory_map.MemoryMap}
        """The stand-ins for functions, by the ids of the real ones."""
        self._methods: list[tuple[type, str, Any, Any]] = []
        self._places: list[tuple[dict[str, Any], str, Any, Function]] = []
        self._searched: set[str] = set()
        for table in TABLES:
            for module, functions in getattr(table, "FUNCTIONS", {}).items():
                self._add_functions(module, functions)
            for (kind, name), answer in getattr(table, "METHODS", {}).items():
                self._add_method(kind, name, answer)
        self._add_method(SourceFileLoader, "exec_module", self._execute)

    def install(self) -> None:
        """Install the stand-ins in all shared modules and classes."""
        self._search(sys.modules.keys() - self._searched)
        self._replace()
        socket.socket.__new__ = _new_socket  # type: ignore[method-assign,assignment]

    def remove(self) -> None:
        """Put the real functions back."""
        for space, name, real, _ in self._places:
            space[name] = real
        for kind, name, real, _ in self._methods:
            _set(kind, name, real)
        del socket.socket.__new__

    def _replace(self) -> None:
        for space, name, _, stand_in in self._places:
            space[name] = stand_in
        for kind, name, _, stand_in in self._methods:
            _set(kind, name, stand_in)

    def _add_functions(self, module: ModuleType, functions: dict[str, Answer]) -> None:
        for path, answer in functions.items():
            name, _, method = path.partition(".")
            real = vars(module).get(name)
            if real is not None and method:
                self._add_method(real, method, answer)
            elif real is not None:
                self._by_id[id(real)] = _stand_in(real, answer)

    def _add_method(self, kind: type, name: str, answer: Answer) -> None:
        real = next(vars(base)[name] for base in kind.__mro__ if name in vars(base))
        make = _class_method if isinstance(real, ClassMethodDescriptorType) else _stand_in
        self._methods.append((kind, name, vars(kind).get(name), make(real, answer)))

    def _search(self, names: set[str]) -> None:
        """Find the real functions in these modules."""
        self._searched |= names
        for name in names & libraries.LIBRARIES.keys():
            self._add_functions(sys.modules[name], libraries.LIBRARIES[name])
        for module in [sys.modules[name] for name in names]:
            space = getattr(module, "__dict__", {})
            if is_shared(module) and str(space.get("__name__")).partition(".")[0] != OURS:
                self._places += [
                    (space, name, value, self._by_id[id(value)])
                    for name, value in space.items()
                    if id(value) in self._by_id
                ]

    def _execute(self, machine: Machine, loader: Any, module: ModuleType) -> None:
        """Run a module that a node imports, and install the stand-ins that there are for it."""
        libraries.execute(machine, loader, module)
        if module.__name__ in libraries.LIBRARIES:
            self._search({module.__name__})
            self._replace()


def _new_socket(kind: type, *args: Any, **kwargs: Any) -> Any:
    """A simulated socket in a node, and a real one elsewhere."""
    if here.machine is not None and not issubclass(kind, Socket):
        kind = Socket if kind is socket.socket else type(kind.__name__, (kind, Socket), {})
    return REAL_SOCKET.__new__(kind)


REAL_SOCKET: Final[Any] = socket.socket.__base__


def _class_method(real: Any, answer: Answer) -> Any:
    def method(kind: Any, *args: Any, **kwargs: Any) -> Any:
        machine = here.machine
        return real.__get__(None, kind)(*args, **kwargs) if machine is None else answer(machine, kind, *args, **kwargs)

    return classmethod(method)


def _set(kind: type, name: str, value: Any) -> None:
    """Replace an attribute of a class, also of one that is written in C. None deletes the attribute."""
    if kind.__flags__ & IMMUTABLE:
        [space] = gc.get_referents(vars(kind))
        space[name] = value
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(kind))
    elif value is None:
        delattr(kind, name)
    else:
        setattr(kind, name, value)


def _stand_in(real: Any, answer: Answer) -> Function:
    """A function that asks `answer` where a node's code runs, and the real one elsewhere."""

    def function(*args: Any, **kwargs: Any) -> Any:
        machine = here.machine
        return real(*args, **kwargs) if machine is None else answer(machine, *args, **kwargs)

    return functools.update_wrapper(function, real)
