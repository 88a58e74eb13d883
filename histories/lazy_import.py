"""Imports a function of a higher layer on first use, for methods such as `History.plot`.

Its function is found by name when the method is called, so that nothing here imports what stands above.
"""

from collections.abc import Callable
from importlib import import_module
from typing import Any


def above(name: str) -> Callable[..., Any]:
    """Import a function, named as `layer.module.function`."""
    module, _, function = name.rpartition(".")
    found: Callable[..., Any] = getattr(import_module(f"{__package__.rpartition('.')[0]}.{module}"), function)
    return found
