"""The course of a fault phase: the part that decides by the state of the run when faults begin and end."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from splitbrain.nemesis.fault import Fault, Unit

from ...runtimes.actions import Action


class FaultController(Protocol):
    """`FaultPhase` begins the faults that have a time, and leaves the others to its course. Times are nanoseconds."""

    @property
    def warnings(self) -> Sequence[str]: ...

    def begin(self, now: int) -> None:
        """The fault phase begins."""

    def end(self) -> None:
        """The fault phase is over."""

    def is_due(self, fault: Fault, now: int) -> None:
        """The time of an outage has come. The course decides when it begins."""

    def actions(self, now: int) -> list[Action]:
        """The actions that are due."""

    def wake(self, now: int, latest: int) -> int:
        """When to call `actions` again, if nothing is reported before, and not after `latest`."""

    def deadline(self, now: int) -> int:
        """When the fault phase ends at the latest, as far as that is known by now."""

    def began(self, unit: Unit, now: int) -> bool:
        """A fault has begun. Returns whether the course decides when it ends."""

    def failed_over(self, unit: int, now: int) -> None:
        """Another server leads in place of the one that this unit has hit."""

    def ended(self, unit: int, now: int) -> None:
        """A fault has ended."""

    def crashed(self, excuse: str) -> None:
        """A server has ended by itself. `excuse` is the family of a fault that allows this, or ""."""


@dataclass(frozen=True)
class Until:
    """The course waits until this time, or until the condition is true."""

    time: int
    condition: Callable[[], object] = lambda: False
