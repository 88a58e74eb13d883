"""Distinguishes the program's modules, which each node imports separately, from the shared libraries."""

import os
import sysconfig
from collections.abc import Callable
from functools import cache
from types import ModuleType
from typing import Any, Final

SPLITBRAIN_PACKAGE: Final = __name__.partition(".")[0]
SDK_PACKAGE: Final = "antithesis"
"""This library keeps a file and the results of assertions for its process, so each node needs its own copy."""
LIBRARY_FOLDERS: Final = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")})

_services: Final[set[str]] = set()
"""Top-level packages that are services, wherever they are installed."""
SHARED_MODULES: Final[set[str]] = set()
"""The names of the modules that were found to be shared."""


def register_service(module: str) -> None:
    """Give each node its own copy of this module's whole top-level package."""
    package = module.partition(".")[0]
    if package not in _services:
        _services.add(package)
        is_library.cache_clear()
        SHARED_MODULES.clear()


def registered_services() -> frozenset[str]:
    """Return the top-level packages that were passed to `register_service`."""
    return frozenset(_services)


def is_shared(module: ModuleType) -> bool:
    """Return whether all nodes share the module, as they do the standard library and installed packages."""
    namespace = getattr(module, "__dict__", {})
    paths = (namespace.get("__file__"), *(namespace.get("__path__") or ()))
    return is_library(str(namespace.get("__name__")), next((str(path) for path in paths if path), ""))


@cache
def is_library(name: str, path: str) -> bool:
    """Return whether a module is outside the program. `path` is its file or folder."""
    package = name.partition(".")[0]
    if package in _services or package == SDK_PACKAGE:
        return False
    return (
        not path  # a built-in module
        or package in (SPLITBRAIN_PACKAGE, "__main__", "__mp_main__", "conftest")
        or path.startswith(LIBRARY_FOLDERS)
        or "site-packages" in path
        or "dist-packages" in path
    )


def code_of(get_code: Callable[[Any, str], Any], loader: Any, name: str) -> Any:
    """Return a module's code object, which is cached for all nodes."""
    key = loader.path, os.stat(loader.path).st_mtime_ns
    if key not in _codes:
        _codes[key] = get_code(loader, name)
    return _codes[key]


_codes: Final[dict[tuple[str, int], Any]] = {}
