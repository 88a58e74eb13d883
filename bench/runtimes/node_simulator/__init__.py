"""The deterministic simulator: all nodes run in one process, in virtual time, with all randomness from one seed.

`Simulation` is loaded on first use, because processes that do not simulate also import modules of this package.
"""

lazy from ..nodes.links import NetworkProfile
lazy from .runtime import Simulation

__all__ = ["NetworkProfile", "Simulation"]
