"""The names of the worlds, which options and messages list without loading a world."""

from typing import Final

WORLDS: Final = ("simulated", "local", "remote")
RUNNING: Final = "running"
"""The world of a cluster that already runs. It follows from the system's name, and is never chosen."""

MODES: Final = ("simulated", "real", "remote")
"""The public names of the worlds. Stored tests keep `local` for `real`."""


def world_of(mode: str) -> str:
    """The stored value for a mode."""
    return "local" if mode == "real" else mode


def mode_of(world: str) -> str:
    """The name under which a world is displayed."""
    return "real" if world == "local" else world
