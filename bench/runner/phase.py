"""One phase of a run, such as the fault phase or the final requests."""

from collections.abc import Callable
from enum import StrEnum

from msgspec import Struct

from splitbrain.nemesis.fault import Fault

from ..definition.generators import Generator


class PhaseName(StrEnum):
    WARM_UP = "warm-up"
    FAULTS = "faults"
    PROBES = "probes"
    AWAY = "away"
    FINAL = "final"
    WRITES = "writes"
    LAST_PROBES = "last probes"
    DONE = "done"


class Phase(Struct, frozen=True):
    """A request generator. `deadline(thread, now)` returns the deadline of an operation that is invoked now."""

    name: PhaseName
    generator: Generator
    deadline: Callable[[int, int], int]
    away: Fault | None = None
    """A fault that begins and ends with the phase."""
    follows: int | None = None
    """A fault id. The phase is skipped unless that fault has started."""
    renews_sessions: Callable[[], bool] = lambda: False
    """Returns whether a client that is rejected now retries in a new session."""
