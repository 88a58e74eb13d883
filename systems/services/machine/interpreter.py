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
EVENTS: Final[Any] = asyncio.events


class Interpreter:
    """The state of one process. It has no modules of its own at first, so that it imports all of them anew."""

    def __init__(self) -> None:
        self._modules: dict[str, ModuleType] = {}
        self._names: tuple[str, ...] = ()
        self._loaded = 0
        """The number of all modules when `_modules` was last known to be complete."""
        self._environment: dict[Any, Any] = _REAL_ENVIRONMENT.copy()
        self._policy: Any = None
        self._loop: Any = None
        self._hooks: tuple[Any, ...] = (None, None)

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
        old._environment, ENVIRONMENT._data = ENVIRONMENT._data, self._environment
        old._policy, EVENTS._event_loop_policy = EVENTS._event_loop_policy, self._policy
        old._loop, old._hooks = _get_running_loop(), get_asyncgen_hooks()
        _set_running_loop(self._loop)
        set_asyncgen_hooks(*self._hooks)
        _active = self


_REAL_ENVIRONMENT: Final = ENVIRONMENT._data
bench: Final = Interpreter()
"""The state of the real process."""
_active = bench
