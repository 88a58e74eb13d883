"""The modules of a program: every boot of every node has its own, as processes have.

Python's own modules and installed libraries are shared by all.
"""

import os
import sys
import sysconfig
from collections.abc import Callable
from functools import cache
from itertools import filterfalse
from types import ModuleType
from typing import Any, Final

OURS: Final = __name__.partition(".")[0]
LIBRARIES: Final = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")})

Modules = dict[str, ModuleType]

_services: Final[set[str]] = set()
"""Top-level packages that are services, wherever they are installed."""
_shared: Final[set[str]] = set()
"""The names of the modules that were found to be shared."""


def name_service(module: str) -> None:
    """Each node is to have its own copy of this module, and of all others of its package."""
    package = module.partition(".")[0]
    if package not in _services:
        _services.add(package)
        is_library.cache_clear()
        _shared.clear()
        _present.count = 0


def is_shared(module: ModuleType) -> bool:
    """Whether all nodes have the same one: it is Python's, or belongs to an installed library."""
    space = getattr(module, "__dict__", {})
    places = (space.get("__file__"), *(space.get("__path__") or ()))
    return is_library(str(space.get("__name__")), next((str(place) for place in places if place), ""))


@cache
def is_library(name: str, place: str) -> bool:
    """Whether a module of that name, from that file or folder, is no part of the program."""
    package = name.partition(".")[0]
    if package in _services:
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


class OwnModules:
    """The modules that one boot of a node has to itself; none at first, so that all are imported anew."""

    def __init__(self) -> None:
        self.modules: Modules = {}

    def new(self) -> Modules:
        """Those that are loaded now, while they are Python's."""
        unknown = {name: sys.modules[name] for name in [*filterfalse(_shared.__contains__, sys.modules)]}
        _shared.update(name for name, module in unknown.items() if is_shared(module))
        return {name: module for name, module in unknown.items() if name not in _shared}

    def loaded(self) -> Modules:
        """All that were imported so far."""
        if _present.owner is self and len(sys.modules) != _present.count:
            _present.note()
        return self.modules

    def take_over(self) -> None:
        """Have Python import these from now on, and no other node's."""
        _present.give_way(self)


class _Present:
    """Whose modules Python has at the moment, and how many there are in all."""

    def __init__(self) -> None:
        self.owner = OwnModules()
        self.count = 0

    def note(self) -> None:
        """Note what the owner has imported by now."""
        self.owner.modules = self.owner.new()
        self.count = len(sys.modules)

    def give_way(self, to: OwnModules) -> None:
        owner, loaded = self.owner, sys.modules
        if to is owner:
            return
        if len(loaded) != self.count:
            self.note()
        if to.modules.keys() != owner.modules.keys():
            for name in owner.modules:
                loaded.pop(name, None)
        loaded.update(to.modules)
        self.owner = to
        self.count = len(loaded)


_present: Final = _Present()
bench: Final = _present.owner
"""Those of the process itself."""
