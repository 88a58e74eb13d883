"""Tells the program's modules, of which each node has a copy, from Python and the libraries, which all share."""

import os
import sysconfig
from collections.abc import Callable
from functools import cache
from types import ModuleType
from typing import Any, Final

OURS: Final = __name__.partition(".")[0]
SDK: Final = "antithesis"
"""This library keeps a file and the results of assertions for its process, so each node needs its own copy."""
LIBRARIES: Final = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")})

_services: Final[set[str]] = set()
"""Top-level packages that are services, wherever they are installed."""
SHARED: Final[set[str]] = set()
"""The names of the modules that were found to be shared."""


def name_service(module: str) -> None:
    """Each node is to have its own copy of this module, and of all others of its package."""
    package = module.partition(".")[0]
    if package not in _services:
        _services.add(package)
        is_library.cache_clear()
        SHARED.clear()


def named_services() -> frozenset[str]:
    """The top-level packages that `name_service` was given."""
    return frozenset(_services)


def is_shared(module: ModuleType) -> bool:
    """Whether all nodes have the same one: it is Python's, or belongs to an installed library."""
    space = getattr(module, "__dict__", {})
    places = (space.get("__file__"), *(space.get("__path__") or ()))
    return is_library(str(space.get("__name__")), next((str(place) for place in places if place), ""))


@cache
def is_library(name: str, place: str) -> bool:
    """Whether a module of that name, from that file or folder, is no part of the program."""
    package = name.partition(".")[0]
    if package in _services or package == SDK:
        return False
    return (
        not place
        or package in (OURS, "__main__", "__mp_main__", "conftest")
        or place.startswith(LIBRARIES)
        or "site-packages" in place
        or "dist-packages" in place
    )


def code_of(get_code: Callable[[Any, str], Any], loader: Any, name: str) -> Any:
    """The code of a module, which is the same for all nodes."""
    key = loader.path, os.stat(loader.path).st_mtime_ns
    if key not in _codes:
        _codes[key] = get_code(loader, name)
    return _codes[key]


_codes: Final[dict[tuple[str, int], Any]] = {}
