"""Notices nodes that share memory, which servers on different machines could not.

In the simulator all nodes live in one process. A dict in their class or module would be shared by all servers, and
would survive kills and runs. Constants may be shared, though. So this module records all objects that the nodes' code
can reach, and ends a run with an error if one of them changes.

For example, a handler runs `VOTES[term] = src` on a global dict. At the start, the scan went from the node's class to
that method, found `VOTES` in its bytecode, and recorded the dict as empty. The next `check` sees the new item.
"""

import builtins
import dis
import functools
import gc
import random
import sys
import types
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextvars import ContextVar
from enum import Enum
from queue import Queue
from threading import local
from typing import Any, Final

from splitbrain.errors import ContractError
from splitbrain.support.lazy_names import value_of
from splitbrain.systems.node import Message, Node

from .object_contents import Contents, contents, same

_IMMUTABLE: Final = (type(None), int, float, complex, str, bytes, range, Enum, Message)

_STATEFUL: Final = (Node, Collection, ContextVar, random.Random, types.SimpleNamespace, Queue, local)
"""Types that may hold state even though the user did not define them."""

_WRAPPERS: Final = (staticmethod, classmethod, property, functools.cached_property, functools.partial, types.MethodType)
_WRAPPED: Final = ("__func__", "__self__", "fget", "fset", "func", "args", "keywords")
_CACHED: Final = type(functools.cache(len))  # the type of functions with `@cache` or `@lru_cache`
_CODE: Final = (types.FunctionType, type, _CACHED, *_WRAPPERS)


class SharedState:
    """A snapshot of the state that nodes can reach outside their own instances.

    The code of the top-level packages in `trusted` is not inspected.
    """

    def __init__(self, makers: Iterable[Callable[[], Node]], nodes: Iterable[Node], trusted: Iterable[str]) -> None:
        roots = (*makers, *map(type, nodes))
        root_packages = (str(getattr(root, "__module__", "")).partition(".")[0] for root in roots)
        self._is_user_package = dict.fromkeys(root_packages, True)
        self._is_user_package |= dict.fromkeys(trusted, False)
        self._snapshots: list[tuple[str, Callable[[], Contents], Contents]] = []
        """For each piece of state: its description, a function that reads it, and its initial contents."""
        self._caches: list[tuple[str, Any]] = []
        self._seen: dict[object, object] = {}
        self._queue: list[tuple[str, Any]] = [("a node's constructor", root) for root in roots]
        self._scan()
        self.size = sum(len(before) for _, _, before in self._snapshots)
        """The number of objects that `check` compares."""

    def check(self) -> None:
        """Raise a ContractError that names the shared state, if any has changed."""
        # A cache may grow, but all nodes get the same result objects, so those must not change.
        for name, cache in self._caches:
            self._queue += [(f"the cache of {name}", result) for result in _cached_results(cache)]
        self._scan()
        for name, read, before in self._snapshots:
            if not same(before, read()):
                raise ContractError(
                    f"{name} was changed by a node, but all servers, restarts and runs share it: store it on self, "
                    "and set it in __init__ or start"
                )

    def _scan(self) -> None:
        """Search depth-first from the queued (description, object) pairs, and snapshot all mutable state found."""
        while self._queue:
            name, value = self._queue.pop()
            if isinstance(value, _IMMUTABLE) or id(value) in self._seen:
                continue
            self._seen[id(value)] = value  # Keep it alive, so that its ID is not reused.
            if isinstance(value, types.FunctionType):
                self._scan_function(value)
            elif isinstance(value, type):
                self._scan_class(value)
            elif isinstance(value, _CACHED):
                self._caches.append((name, value))
                self._queue.append((name, value.__wrapped__))
            elif isinstance(value, _WRAPPERS):
                self._queue += [(name, getattr(value, part, None)) for part in _WRAPPED]
            elif type(value) in (tuple, frozenset):
                self._queue += [(name, item) for item in value]
            elif isinstance(value, random.SystemRandom):
                raise ContractError(f"{name} would make the run nondeterministic: use ctx.random, which is seeded")
            elif isinstance(value, Iterator) and type(value).__module__ in ("builtins", "itertools"):
                raise ContractError(f"{name} changes when it is read, and all nodes would share it: store it on self")
            elif isinstance(value, _STATEFUL) or self._is_user_code(type(value).__module__):
                self._snapshot(name, functools.partial(contents, value))

    def _snapshot(self, name: str, read: Callable[[], Contents]) -> None:
        snapshot = read()
        self._snapshots.append((name, read, snapshot))
        self._queue += [(name, item) for item in snapshot]

    def _scan_function(self, function: types.FunctionType) -> None:
        """Track the globals that a function uses, and its defaults, attributes and closure."""
        # Python generates this function. It captures the namespace of its class, in which Python keeps caches.
        if function.__name__ == "__annotate__":
            return
        name = function.__qualname__
        namespace = function.__globals__
        if namespace.get("__name__") in sys.stdlib_module_names and hasattr(function, "__wrapped__"):
            self._queue.append((name, function.__wrapped__))  # Skip the internal state of a stdlib wrapper.
            return
        if self._is_user_code(function.__module__):
            for dotted in _global_names(function.__code__):
                self._follow(namespace, dotted)
        defaults = (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
        self._queue += [(f"a default argument of {name}", default) for default in defaults]
        if vars(function):
            self._queue.append((f"an attribute of {name}", vars(function)))
        for variable, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            self._snapshot(f"{variable} (captured by {name})", functools.partial(_in_cell, cell))

    def _scan_class(self, cls: type) -> None:
        self._queue += [(base.__qualname__, base) for base in cls.__bases__]
        if self._is_user_code(cls.__module__) and not issubclass(cls, Enum):
            self._snapshot(f"an attribute of {cls.__qualname__}", functools.partial(_declared, cls))
            for attribute in vars(cls):
                self._track_variable(f"{cls.__qualname__}.{attribute}", vars(cls), attribute)

    def _follow(self, namespace: dict[str, Any], dotted: tuple[str, ...]) -> None:
        """Resolve a dotted name through the user's modules, and track the first part that is not a module."""
        for part in dotted:
            value = value_of(namespace, part)
            if not isinstance(value, types.ModuleType):
                if (id(namespace), part) not in self._seen:
                    self._seen[id(namespace), part] = namespace
                    self._track_variable(f"{namespace.get('__name__')}.{part}", namespace, part)
                return
            if not self._is_user_code(value.__name__):
                return
            namespace = vars(value)

    def _track_variable(self, name: str, namespace: Mapping[str, Any], key: str) -> None:
        """Track a variable, which a node could rebind. Code is scanned instead; dunders and builtins are skipped."""
        value = namespace.get(key)
        if isinstance(value, _CODE):
            self._queue.append((name, value))
        elif not key.startswith("__") and (key in namespace or not hasattr(builtins, key)):
            self._snapshot(name, lambda: (namespace.get(key),))

    def _is_user_code(self, module: str | None) -> bool:
        """Return whether a module is user code, rather than the standard library or an installed package."""
        package = str(module).partition(".")[0]
        if package not in self._is_user_package:
            path = str(getattr(sys.modules.get(package), "__file__", None))
            library = "site-packages" in path or "dist-packages" in path
            self._is_user_package[package] = not library and package not in sys.stdlib_module_names
        return self._is_user_package[package]


def _declared(kind: type) -> Contents:
    """Return a class's attribute names, to notice when a node adds one."""
    return tuple(name for name in vars(kind) if not name.startswith("__"))


def _in_cell(cell: types.CellType) -> Contents:
    try:
        return (cell.cell_contents,)
    except ValueError:  # not set yet
        return ()


def _cached_results(function: Any) -> Iterator[object]:
    """Yield a function's cached results. Only `gc.get_referents` exposes them: LRU entries, then the cache dict."""
    referents = [part for part in gc.get_referents(function) if part is not vars(function)]
    cache_index = max(index for index, part in enumerate(referents) if type(part) is dict)
    key_ids = {id(key) for key in referents[cache_index]}
    yield from (part for part in referents[:cache_index] if id(part) not in key_ids)
    yield from referents[cache_index].values()


@functools.cache
def _global_names(code: types.CodeType) -> tuple[tuple[str, ...], ...]:
    """Return the global names in code, with their attribute chains: `TABLE`, `config.TABLE`."""
    names: set[tuple[str, ...]] = set()
    dotted: tuple[str, ...] = ()
    for instruction in dis.get_instructions(code):
        if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME", "STORE_GLOBAL"):
            dotted = (instruction.argval,)
        elif instruction.opname in ("LOAD_ATTR", "LOAD_METHOD", "STORE_ATTR") and dotted:
            dotted = (*dotted, instruction.argval)
        else:
            dotted = ()
        if dotted:
            names.add(dotted)
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            names.update(_global_names(constant))
    return tuple(sorted(names))
