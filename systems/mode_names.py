"""The names of the modes, so that options and messages can list them without importing a runtime."""

from typing import Final

MODES: Final = ("simulated", "real", "remote")
RUNNING: Final = "running"
"""The mode for a cluster that is already running. It is implied by the system name and cannot be selected."""


def to_stored_mode(mode: str) -> str:
    """Return the value of the key `world` in stored files and JSON output."""
    return "local" if mode == "real" else mode


def from_stored_mode(world: str) -> str:
    return "real" if world == "local" else world
