"""The global state of Python that each simulated process has for itself: modules, environment and event loop.

It is exchanged only when another node runs, or when the simulator returns to the bench.
"""

import asyncio
import os
from asyncio import _get_running_loop, _set_running_loop
from itertools import filterfalse
from sys import get_asyncgen_hooks, modules, set_asyncgen_hooks
from types import ModuleType
from typing import Any, Final

from .modules import SHARED, is_shared

ENVIRONMENT: Final[Any] = os.environ
EVENTS: Final = vars(asyncio.events)


class Interpreter:
    """The state of one process. It has no modules of its own at first, so that it imports all of them anew."""

    __slots__ = ("_environment", "_loaded", "_modules", "_names", "_policy", "hooks", "loop")

    def __init__(self, environment: dict[Any, Any] | None = None) -> None:
        self._modules: dict[str, ModuleType] = {}
        self._names: tuple[str, ...] = ()
        self._loaded = 0
        """The number of all modules when `_modules` was last known to be complete."""
        self._environment: dict[Any, Any] = bench._environment.copy() if environment is None else environment
        self._policy: Any = None
        self.loop: Any = None
        self.hooks: tuple[Any, ...] = (None, None)
        """The running loop and the generator hooks of the main thread. For nodes, stand-ins record them (loop.py)."""

    def modules(self) -> dict[str, ModuleType]:
        """The modules that it has imported so far, without the shared ones."""
        if _active is self and len(modules) != self._loaded:
            self.find_modules()
        return self._modules

    def find_modules(self) -> None:
        """Look for its modules among the loaded ones. It must be active."""
        unknown = {name: modules[name] for name in [*filterfalse(SHARED.__contains__, modules)]}
        SHARED.update(name for name, module in unknown.items() if is_shared(module))
        self._modules = {name: module for name, module in unknown.items() if name not in SHARED}
        self._names, self._loaded = tuple(self._modules), len(modules)

    def activate(self) -> None:
        """Save the state of the active process, and put this one in its place."""
        global _active
        old = _active
        if old is self:
            return
        if len(modules) != old._loaded:
            old.find_modules()
        if old._names != self._names:
            for name in old._names:
                modules.pop(name, None)
        modules.update(self._modules)
        self._loaded = len(modules)
        if old is bench:
            old.loop, old.hooks = _get_running_loop(), get_asyncgen_hooks()
        ENVIRONMENT._data = self._environment
        old._policy, EVENTS["_event_loop_policy"] = EVENTS["_event_loop_policy"], self._policy
        _set_running_loop(self.loop)
        set_asyncgen_hooks(*self.hooks)
        _active = self


bench: Final[Interpreter] = Interpreter(ENVIRONMENT._data)
"""The state of the real process."""
_active = bench
