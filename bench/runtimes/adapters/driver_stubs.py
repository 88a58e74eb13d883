"""Loads an adapter on a remote host that lacks its driver. The host only starts servers, so it needs no driver.

A *driver* is a database's client library. After `import psycopg` has failed, the adapter is loaded again with a stub
for that package. `except psycopg.Error` then works, but `psycopg.connect()` raises UsageError.
"""

import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Final, NoReturn

from splitbrain.errors import UsageError
from splitbrain.systems.external.catalogue import DRIVER_MODULES
from splitbrain.systems.system import System

from ...definition import catalogue


def system_without_drivers(name: str) -> System:
    """Load a system, substituting a stub for each top-level package that it cannot import. Other errors propagate."""
    if catalogue.bundled(name):  # The host's own drivers may be too old to import the adapter.
        _FINDER.packages.update(DRIVER_MODULES)
    sys.meta_path.insert(0, _FINDER)
    try:
        while True:
            try:
                return catalogue.system(name)
            except UsageError as error:
                missing = error.__cause__.name if isinstance(error.__cause__, ModuleNotFoundError) else None
                # Give up if no import failed, an installed package lacks a submodule, or the stub did not help.
                if not missing or "." in missing or missing in _FINDER.packages:
                    raise
                _FINDER.packages.add(missing)
    finally:
        sys.meta_path.remove(_FINDER)


class _Stub(type):
    """A stub for a name in a missing package. Usable as a base class, annotation or exception, but cannot be called."""

    def __getattr__(cls, name: str) -> _Stub:
        return _new_stub(cls.__module__, name)

    def __getitem__(cls, _: object) -> _Stub:
        return cls

    def __call__(cls, *_: object, **__: object) -> NoReturn:
        raise UsageError(f"the adapter calls {cls.__module__}.{cls.__name__} on this host: install it there")


def _new_stub(module: str, name: str) -> _Stub:
    if name.startswith("__"):
        raise AttributeError(name)
    return _Stub(name, (Exception,), {"__module__": module})


class _StubFinder:
    def __init__(self) -> None:
        self.packages: set[str] = set()

    def find_spec(self, name: str, *_: object, **__: object) -> ModuleSpec | None:
        if name.partition(".")[0] not in self.packages:
            return None
        return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Use the default module creation."""

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = lambda name: _new_stub(module.__name__, name)


_FINDER: Final = _StubFinder()
"""Shared by the whole process, because a stub package stays loaded, and a later adapter may import a submodule of it.
"""
