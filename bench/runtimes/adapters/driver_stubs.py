"""Loads an adapter on a remote host that lacks its driver. A host only starts servers, and never calls it."""

import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Final, NoReturn, TypeVar

from splitbrain.errors import UsageError

T = TypeVar("T")


def without_drivers(load: Callable[[], T]) -> T:
    """The result of `load`, with a stand-in for each package that it cannot import. Raises its other errors."""
    sys.meta_path.append(_FINDER)
    try:
        while True:
            try:
                return load()
            except UsageError as error:
                missing = error.__cause__.name if isinstance(error.__cause__, ModuleNotFoundError) else None
                if not missing or "." in missing or missing in _FINDER.packages:
                    raise
                _FINDER.packages.add(missing)
    finally:
        sys.meta_path.remove(_FINDER)


class _StandIn(type):
    """A name of a missing package. It may be subclassed, and named in an annotation or among errors, but not called."""

    def __getattr__(cls, name: str) -> "_StandIn":
        return _stand_in(cls.__module__, name)

    def __getitem__(cls, _: object) -> "_StandIn":
        return cls

    def __call__(cls, *_: object, **__: object) -> NoReturn:
        raise UsageError(f"the adapter calls {cls.__module__}.{cls.__name__} on this host: install it there")


def _stand_in(module: str, name: str) -> _StandIn:
    if name.startswith("__"):
        raise AttributeError(name)
    return _StandIn(name, (Exception,), {"__module__": module})


class _Finder:
    def __init__(self) -> None:
        self.packages: set[str] = set()

    def find_spec(self, name: str, *_: object, **__: object) -> ModuleSpec | None:
        if name.partition(".")[0] not in self.packages:
            return None
        return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """The usual kind of module."""

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = lambda name: _stand_in(module.__name__, name)


_FINDER: Final = _Finder()
"""One for the process, because a stand-in stays loaded, and a later adapter may import another part of it."""
