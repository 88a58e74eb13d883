"""Stops simulated nodes from using the real clock, randomness or threads, with which a run could not be replayed.

For example, a node's handler that calls `time.time()` gets a ContractError that recommends `ctx.now`. There are two
independent checks:

- At run time, `hold` changes the class of modules such as `time` to `_Guarded`, which intercepts attribute lookups. In
  a thread that is inside `with Guard()`, `time.time` is then a stub that raises. Other threads get the real function.
- Before a node runs, `check_code` scans its bytecode. This finds uses that the first check cannot see: names that were
  imported earlier (`from time import time`), and methods of C classes (`datetime.now`).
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
from splitbrain.support.lazy_names import value_of
from splitbrain.systems.node import Node

_CLOCK_ADVICE = "use ctx.now, which is in nanoseconds"
_RANDOM_ADVICE = "use ctx.random, which is seeded"
_UUID_ADVICE = "build a name from ctx.id, ctx.epoch and a counter"
_TIMER_ADVICE = "use ctx.set_timer; a node is single-threaded"

_FORBIDDEN: Final[dict[types.ModuleType, dict[str, str]]] = {
    time: {
        **dict.fromkeys(
            ("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"), _CLOCK_ADVICE
        ),
        "sleep": _TIMER_ADVICE,
    },
    random: {name: _RANDOM_ADVICE for name in random.__all__ if name not in ("Random", "getstate", "setstate")},
    secrets: {name: _RANDOM_ADVICE for name in secrets.__all__ if name != "compare_digest"},
    os: {"urandom": _RANDOM_ADVICE},
    uuid: {"uuid1": _UUID_ADVICE, "uuid4": _UUID_ADVICE},
    threading: {"Thread": _TIMER_ADVICE, "Timer": _TIMER_ADVICE},
}
"""The forbidden names of each module, with the alternative to suggest."""

_MODULES: Final = tuple(module for module in _FORBIDDEN if type(module) is types.ModuleType)

_handling: Final[set[int]] = set()
"""The IDs of the threads that are currently running handlers."""

_holders: Final[set[object]] = set()
"""The callers of `hold` that have not called `release` yet. The modules stay `_Guarded` while there are any."""


class Guard:
    """A context in which forbidden calls from this thread raise ContractError."""

    def __init__(self) -> None:
        self._is_nested = False
        self.lasting = False
        """Set by a simulation that calls `hold` once for its whole run. Otherwise each `with` block does so."""

    def __enter__(self) -> None:
        thread = get_ident()
        self._is_nested = thread in _handling  # True if this simulation is nested in another.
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
        except KeyboardInterrupt:  # Finish the interrupted cleanup, or the thread would stay guarded.
            self._leave()
            raise

    def _leave(self) -> None:
        if not self._is_nested:
            _handling.discard(get_ident())
        if not self.lasting:
            release(self)


def hold(holder: object) -> None:
    """Guard the modules until `release(holder)`. Holding them for a whole run avoids the cost at each step."""
    _holders.add(holder)
    if type(time) is not _Guarded:
        _update_module_classes()


def release(holder: object) -> None:
    """Drop a holder, and restore the modules if it was the last."""
    _holders.discard(holder)
    if not _holders:
        _update_module_classes()


def _update_module_classes() -> None:
    """Set the modules' class according to whether there are holders.

    A lock would cost more than the work itself. Instead, each thread checks again after changing the classes, so the
    last one to finish leaves them correct.
    """
    while True:
        guarded = bool(_holders)
        kind = _Guarded if guarded else types.ModuleType
        for module in _MODULES:
            module.__class__ = kind
        if guarded == bool(_holders):
            return


class _Guarded(types.ModuleType):
    """A module whose forbidden functions raise in a thread that is running handlers."""

    def __getattribute__(self, name: str) -> Any:
        value = _attribute(self, name)
        if get_ident() not in _handling or name not in _FORBIDDEN[self] or _is_exempt(sys._getframe(1)):
            return value
        title = _display_name(self, name)
        advice = _FORBIDDEN[self][name]

        def refuse(*args: Any, **kwargs: Any) -> Any:
            if get_ident() in _handling:
                raise ContractError(f"{title} would make the run nondeterministic: {advice}")
            return value(*args, **kwargs)  # The stub was saved, and is now called outside a handler.

        return refuse


_attribute: Final = types.ModuleType.__getattribute__


def _is_exempt(caller: types.FrameType) -> bool:
    """Return whether the caller is `logging`, this module, or a module being imported, which would keep the stub."""
    return caller.f_code.co_name == "<module>" or caller.f_globals.get("__name__") in ("logging", __name__)


def check_code(node: type[Node]) -> None:
    """Raise ContractError if a node's method, or a same-module function that it uses, refers to a forbidden name."""
    for function, references in _functions(node):
        for value in references:
            is_thread = isinstance(value, type) and issubclass(value, threading.Thread)
            forbidden = (
                _FORBIDDEN_CALLABLES.get(threading.Thread if is_thread else value)
                if isinstance(value, _CALLABLE)
                else None
            )
            if forbidden:
                name, advice = forbidden
                raise ContractError(f"{function.__qualname__} calls {name}, which is nondeterministic: {advice}")


def _functions(node: type[Node]) -> Iterator[tuple[types.FunctionType, list[object]]]:
    """Yield a class's methods and the same-module functions that they refer to, each with its references."""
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
    """Yield the objects that a function's global names resolve to, following attributes of modules and classes."""
    for first, *attributes in dotted_names(function.__code__):
        value = value_of(function.__globals__, first)
        for attribute in attributes:
            yield value
            value = getattr(value, attribute, None) if isinstance(value, (types.ModuleType, type)) else None
        yield value


@lru_cache(4096)
def dotted_names(code: types.CodeType) -> tuple[tuple[str, ...], ...]:
    """Return the global names in code and its nested code, with their attributes, such as `("time", "sleep")`."""
    names: list[tuple[str, ...]] = []
    in_chain = False
    for instruction in dis.get_instructions(code):
        if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
            names.append((instruction.argval,))
            in_chain = True
        elif in_chain and instruction.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            names[-1] += (instruction.argval,)
        else:
            in_chain = False
    inner = (name for const in code.co_consts if isinstance(const, types.CodeType) for name in dotted_names(const))
    return tuple(dict.fromkeys((*names, *inner)))


def _display_name(module: types.ModuleType, name: str) -> str:
    return "starting a thread" if module is threading else f"{module.__name__}.{name}"


_CALLABLE = (types.FunctionType, types.BuiltinFunctionType, types.MethodType, type)

_FORBIDDEN_CALLABLES: dict[object, tuple[str, str]] = {
    **{
        vars(module)[name]: (_display_name(module, name), advice)
        for module, names in _FORBIDDEN.items()
        for name, advice in names.items()
    },
    datetime.datetime.now: ("datetime.now", _CLOCK_ADVICE),
    datetime.datetime.utcnow: ("datetime.utcnow", _CLOCK_ADVICE),
    datetime.datetime.today: ("datetime.today", _CLOCK_ADVICE),
    datetime.date.today: ("date.today", _CLOCK_ADVICE),
}
"""Each forbidden callable, with its display name and the alternative to suggest."""
