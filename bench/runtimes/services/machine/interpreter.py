"""Lets simulated nodes share one Python process, while each has its own modules, environment and event loop.

If the tested program has a global `cache`, s1 and s2 must each see their own. So each node imports *private* copies of
the program's modules, and only libraries are shared. Before another node runs, its `Interpreter.activate` swaps these
copies into `sys.modules` (imported here as `modules`), like a context switch. `bench_interpreter` holds the state of
Splitbrain itself.
"""

import asyncio
import os
from asyncio import _get_running_loop, _set_running_loop
from itertools import filterfalse
from sys import get_asyncgen_hooks, modules, set_asyncgen_hooks
from types import ModuleType
from typing import Any, Final

from .modules import SHARED_MODULES, is_shared

ENVIRONMENT: Final[Any] = os.environ
ASYNCIO_GLOBALS: Final = vars(asyncio.events)


class Interpreter:
    """The state of one process. It starts without private modules, so it imports its own copies."""

    __slots__ = ("_environment", "_loaded", "_modules", "_names", "_policy", "hooks", "loop")

    def __init__(self, environment: dict[Any, Any] | None = None) -> None:
        self._modules: dict[str, ModuleType] = {}
        self._names: tuple[str, ...] = ()
        self._loaded = 0
        """The size of `sys.modules` at the last scan or swap. A different size reveals new imports cheaply."""
        self._environment: dict[Any, Any] = (
            bench_interpreter._environment.copy() if environment is None else environment
        )
        self._policy: Any = None  # asyncio's event loop policy
        self.loop: Any = None
        self.hooks: tuple[Any, ...] = (None, None)
        """The running loop and the async generator hooks of the main thread. For nodes, loop.py records them."""

    def modules(self) -> dict[str, ModuleType]:
        """Return the private modules that this process has imported so far."""
        if _active is self and len(modules) != self._loaded:
            self.find_modules()
        return self._modules

    def find_modules(self) -> None:
        """Rescan `sys.modules` for private modules. This interpreter must be active."""
        candidates = {name: modules[name] for name in [*filterfalse(SHARED_MODULES.__contains__, modules)]}
        SHARED_MODULES.update(name for name, module in candidates.items() if is_shared(module))
        self._modules = {name: module for name, module in candidates.items() if name not in SHARED_MODULES}
        self._names = tuple(self._modules)
        self._loaded = len(modules)

    def activate(self) -> None:
        """Save the active process's state, and swap this one in."""
        global _active
        old = _active
        if old is self:
            return

        if len(modules) != old._loaded:
            old.find_modules()
        # Remove the old private modules. If both have the same names, `update` overwrites them anyway.
        if old._names != self._names:
            for name in old._names:
                modules.pop(name, None)
        modules.update(self._modules)
        self._loaded = len(modules)

        if old is bench_interpreter:
            old.loop = _get_running_loop()
            old.hooks = get_asyncgen_hooks()
        ENVIRONMENT._data = self._environment  # The dict behind `os.environ`.
        old._policy, ASYNCIO_GLOBALS["_event_loop_policy"] = ASYNCIO_GLOBALS["_event_loop_policy"], self._policy
        _set_running_loop(self.loop)
        set_asyncgen_hooks(*self.hooks)
        _active = self


bench_interpreter: Final[Interpreter] = Interpreter(ENVIRONMENT._data)
"""The state of the real process."""
_active = bench_interpreter
