"""Raises an error when a handler in the simulator uses the machine's clock, randomness or threads.

While handlers run, the modules of such functions get another class, which gives the handlers' thread functions that
raise ContractError. Other threads and the content of the modules are not affected. An inspection of the handlers' code
finds references that were taken earlier (`from time import time`) and functions that cannot be replaced
(`datetime.now`).
"""

import datetime
import dis
import os
import random
import secrets
import sys
import threading
import time
import types
import uuid
from _thread import get_ident
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final

from splitbrain.errors import ContractError
from splitbrain.systems.node import Node

_CLOCK = "use ctx.now, which is in nanoseconds"
_RANDOM = "use ctx.random, which is seeded"
_NAME = "build a name from ctx.id, ctx.epoch and a counter"
_LATER = "use ctx.set_timer; a node is single-threaded"

_FORBIDDEN: Final[dict[types.ModuleType, dict[str, str]]] = {
    time: {
        **dict.fromkeys(("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"), _CLOCK),
        "sleep": _LATER,
    },
    random: {name: _RANDOM for name in random.__all__ if name not in ("Random", "getstate", "setstate")},
    secrets: {name: _RANDOM for name in secrets.__all__ if name != "compare_digest"},
    os: {"urandom": _RANDOM},
    uuid: {"uuid1": _NAME, "uuid4": _NAME},
    threading: {"Thread": _LATER, "Timer": _LATER},
}
"""What handlers may not use, by module, with what there is instead."""

_MODULES: Final = tuple(module for module in _FORBIDDEN if type(module) is types.ModuleType)

_handling: Final[set[int]] = set()
"""The threads in which handlers run just now."""

_holders: Final[set[object]] = set()
"""For whom the modules are guarded: simulations, and steps of one."""


class Guard:
    """Raises ContractError for what handlers may not call, in this thread, while the context lasts."""

    def __init__(self) -> None:
        self._within = False
        self.lasting = False
        """Whether its owner holds the modules all the time, so that each step need not."""

    def __enter__(self) -> None:
        thread = get_ident()
        self._within = thread in _handling  # what runs this simulation is itself simulated
        try:
            if not self.lasting:
                hold(self)
            _handling.add(thread)
        except KeyboardInterrupt:
            self.__exit__()
            raise

    def __exit__(self, *_: object) -> None:
        try:
            self._leave()
        except KeyboardInterrupt:
            self._leave()
            raise

    def _leave(self) -> None:
        if not self._within:
            _handling.discard(get_ident())
        if not self.lasting:
            release(self)


def hold(holder: object) -> None:
    """Guard the modules until the holder releases them. A simulation that does so spares it each of its steps."""
    _holders.add(holder)
    if type(time) is not _Guarded:
        _settle()


def release(holder: object) -> None:
    """Leave the modules as they were, once all have released them."""
    _holders.discard(holder)
    if not _holders:
        _settle()


def _settle() -> None:
    """Give the modules the class that they need now.

    Without a lock, which would take longer than all of the rest: whoever has changed a class looks again afterwards,
    so that the last one to do so leaves what is right.
    """
    while True:
        guarded = bool(_holders)
        kind = _Guarded if guarded else types.ModuleType
        for module in _MODULES:
            module.__class__ = kind
        if guarded == bool(_holders):
            return


class _Guarded(types.ModuleType):
    """A module whose forbidden functions raise where handlers run."""

    def __getattribute__(self, name: str) -> Any:
        value = _attribute(self, name)
        if get_ident() not in _handling or name not in _FORBIDDEN[self] or _harmless(sys._getframe(1)):
            return value
        title, way = _title(self, name), _FORBIDDEN[self][name]

        def refuse(*args: Any, **kwargs: Any) -> Any:
            if get_ident() in _handling:
                raise ContractError(f"{title} would make the run nondeterministic: {way}")
            return value(*args, **kwargs)  # somebody kept it who is no handler

        return refuse


_attribute: Final = types.ModuleType.__getattribute__


def _harmless(caller: types.FrameType) -> bool:
    """Whether who asks is a module that is just being imported, and would keep the answer, or writes a log, or is in
    this file."""
    return caller.f_code.co_name == "<module>" or caller.f_globals.get("__name__") in ("logging", __name__)


def check_code(node: type[Node]) -> None:
    """Raise ContractError if a method of the node, or a function of its module that it calls, refers to something that
    handlers may not call."""
    for function, references in _functions(node):
        for value in references:
            thread = isinstance(value, type) and issubclass(value, threading.Thread)
            found = _NAMED.get(threading.Thread if thread else value) if isinstance(value, _CALLABLE) else None
            if found:
                raise ContractError(f"{function.__qualname__} calls {found[0]}, which is nondeterministic: {found[1]}")


def _functions(node: type[Node]) -> Iterator[tuple[types.FunctionType, list[object]]]:
    """The methods of a class, and the functions of the same modules that they refer to, each with its references."""
    methods = [value for base in node.__mro__ if issubclass(base, Node) for value in vars(base).values()]
    waiting = [value for value in methods if isinstance(value, types.FunctionType)]
    seen: set[types.FunctionType] = set()
    while waiting:
        function = waiting.pop()
        if function in seen:
            continue
        seen.add(function)
        references = list(_references(function))
        yield function, references
        waiting += [
            value
            for value in references
            if isinstance(value, types.FunctionType) and value.__module__ == function.__module__
        ]


def _references(function: types.FunctionType) -> Iterator[object]:
    """What the names and dotted names in the code stand for, as far as they lead through modules and classes."""
    for first, *attributes in dotted_names(function.__code__):
        value = function.__globals__.get(first)
        for attribute in attributes:
            yield value
            value = getattr(value, attribute, None) if isinstance(value, (types.ModuleType, type)) else None
        yield value


@lru_cache(4096)
def dotted_names(code: types.CodeType) -> tuple[tuple[str, ...], ...]:
    """The global names in some code and in the code inside it, each with the attributes that follow it."""
    names: list[tuple[str, ...]] = []
    within = False
    for instruction in dis.get_instructions(code):
        if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
            names.append((instruction.argval,))
            within = True
        elif within := within and instruction.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            names[-1] += (instruction.argval,)
    inner = (name for each in code.co_consts if isinstance(each, types.CodeType) for name in dotted_names(each))
    return tuple(dict.fromkeys((*names, *inner)))


def _title(module: types.ModuleType, name: str) -> str:
    return "starting a thread" if module is threading else f"{module.__name__}.{name}"


_CALLABLE = (types.FunctionType, types.BuiltinFunctionType, types.MethodType, type)

_NAMED: dict[object, tuple[str, str]] = {
    **{
        vars(module)[name]: (_title(module, name), way)
        for module, names in _FORBIDDEN.items()
        for name, way in names.items()
    },
    datetime.datetime.now: ("datetime.now", _CLOCK),
    datetime.datetime.utcnow: ("datetime.utcnow", _CLOCK),
    datetime.datetime.today: ("datetime.today", _CLOCK),
    datetime.date.today: ("date.today", _CLOCK),
}
"""What the code of a handler may not refer to: its name, and what to use instead."""
