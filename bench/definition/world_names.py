"""The names of the worlds, which options and messages list without loading a world."""

from typing import Final

WORLDS: Final = ("simulated", "local", "remote")
RUNNING: Final = "running"
"""The world of a cluster that already runs. It follows from the system's name, and is never chosen."""
