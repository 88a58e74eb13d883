"""One phase of a run, such as the fault phase or the final requests."""

from collections.abc import Callable

from msgspec import Struct

from splitbrain.nemesis.fault import Fault

from ..definition.generators import Generator


class Phase(Struct, frozen=True):
    """A generator, and until when an operation has time that a thread invokes now."""

    name: str
    generator: Generator
    deadline: Callable[[int, int], int]
    away: Fault | None = None
    """A fault that begins and ends with the phase."""
    follows: int | None = None
    """A unit of the plan. The phase is left out unless that unit has begun."""
    renews_sessions: Callable[[], bool] = lambda: False
    """Whether a client that is refused now asks again in a new session."""
