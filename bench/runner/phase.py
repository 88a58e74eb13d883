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
    COMPARE = "compare"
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
    begins: Fault | None = None
    """A fault that is injected before the phase."""
    ends: Fault | None = None
    """A fault that is healed after it."""
    awaits_responses: bool = True
    """Whether it lasts until all operations have completed."""
    renews_sessions: Callable[[], bool] = lambda: False
    """Returns whether a client that is rejected now retries in a new session."""
