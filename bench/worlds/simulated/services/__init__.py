"""Runs the part of the simulated kernel that every message of a service passes in native code."""

from functools import cache
from typing import Any, Final

from .....systems.services import scheduler
from .....systems.services.machine import interpreter
from .....systems.services.network import endpoints
from .....systems.services.network.network import Network
from .....systems.services.network.selector import Selector
from .....systems.services.network.sockets import Socket

TWINNED: Final = {
    "run": scheduler.Scheduler,
    "time": scheduler.Scheduler,
    "select": Selector,
    "recv": Socket,
    "send": Socket,
    "receive": Network,
}
"""The methods that have a twin in _native/binding.cpp, with their classes."""
PYTHON: Final = {name: vars(kind)[name] for name, kind in TWINNED.items()}


def use_twins(native: bool) -> None:
    """Put the native methods into their classes, if they were built, or else those in Python."""
    methods = _native_methods() if native else PYTHON
    for name, kind in TWINNED.items():
        if vars(kind)[name] is not methods[name]:
            setattr(kind, name, methods[name])


@cache
def _native_methods() -> dict[str, Any]:
    try:
        from ._native import _services
    except ImportError:
        return PYTHON
    return _services.twins(TWINNED, PYTHON, vars(scheduler), vars(interpreter), vars(endpoints))
