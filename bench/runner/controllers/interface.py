"""The interface of a controller, which starts and ends faults depending on the state of the run.

An *outage* is a fault that lasts until a failover (outage.py). A `Unit` is a started fault with its resolved targets,
whereas `unit: int` is a fault's id. The implementations are in outage.py, scenario.py and stepped.py.
"""

from collections.abc import Callable, Sequence
from typing import Protocol

from msgspec import Struct

from splitbrain.nemesis.fault import Fault, Unit

from ...runtimes.actions import Action


class FaultController(Protocol):
    """`FaultPhase` starts timed faults, and delegates the others to its controller. Times are in nanoseconds."""

    @property
    def warnings(self) -> Sequence[str]: ...

    def begin(self, now: int) -> None:
        """Called when the fault phase begins."""

    def end(self) -> None:
        """Called when the fault phase ends."""

    def on_outage_due(self, fault: Fault, now: int) -> None:
        """Called at an outage's scheduled time. The controller decides when it actually starts."""

    def actions(self, now: int) -> list[Action]:
        """Return the actions that are due."""

    def wake(self, now: int, latest: int) -> int:
        """Return when to call `actions` again if no event arrives first. The result is at most `latest`."""

    def deadline(self, now: int) -> int:
        """Return the latest end of the fault phase, as currently known."""

    def began(self, unit: Unit, now: int) -> bool:
        """Called when a fault has started. Return whether the controller decides when it ends."""

    def failed_over(self, unit: int, now: int) -> None:
        """Called when a new leader has replaced the one that this fault hit."""

    def ended(self, unit: int, now: int) -> None:
        """Called when a fault has ended."""


class Until(Struct, frozen=True):
    """Yielded by a controller to wait until `time`, or until `condition` holds."""

    time: int
    condition: Callable[[], object] = lambda: False
