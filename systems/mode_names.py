"""The names of the modes, so that options and messages can list them without importing a runtime."""

from typing import Final

STORED_MODES: Final = ("simulated", "local", "remote")
RUNNING: Final = "running"
"""The mode for a cluster that is already running. It is implied by the system name and cannot be selected."""

MODES: Final = ("simulated", "real", "remote")
"""The public names of the modes. Stored tests use `local` for `real`."""


def to_stored_mode(mode: str) -> str:
    """The stored value for a mode."""
    return "local" if mode == "real" else mode


def to_public_mode(stored_mode: str) -> str:
    """Return the public name for a stored mode."""
    return "real" if stored_mode == "local" else stored_mode
