"""The deterministic simulator: all nodes run in one process, in virtual time, with all randomness from one seed.

`Simulation` is loaded on first use, because processes that do not simulate also import modules of this package.
"""

from typing import TYPE_CHECKING

from splitbrain.support.loading import resolve

if TYPE_CHECKING:
    from ..nodes.links import NetworkProfile as NetworkProfile
    from .runtime import Simulation as Simulation

_HOME = {"NetworkProfile": "..nodes.links", "Simulation": ".runtime"}

__all__ = ["NetworkProfile", "Simulation"]


def __getattr__(name: str) -> object:
    if name not in _HOME:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    value: object = resolve(f"{_HOME[name]}:{name}", __name__)
    globals()[name] = value
    return value
