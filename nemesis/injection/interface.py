"""The contract of an injector of faults: what the runner asks of it, and what it reports."""

from collections.abc import Mapping
from typing import Protocol

from ..fault import Effect, Fault, Unit


class Listener(Protocol):
    """Is told when a unit has begun or ended, and when another server leads in place of one that it has hit."""

    def began(self, unit: Unit) -> None: ...
    def failed_over(self, unit: int) -> None: ...
    def ended(self, unit: int) -> None: ...


class Injector(Protocol):
    """Begins and ends faults for the runner."""

    @property
    def effects(self) -> Mapping[int, Effect]:
        """The effect of each unit that has begun, by its number."""

    def inject(self, fault: Fault) -> None:
        """Choose the fault's targets, and begin it."""

    def arm(self, fault: Fault) -> None:
        """Inject the fault when its trigger fires."""

    def undo(self, unit: int) -> None:
        """End a unit."""

    def heal(self) -> None:
        """End all units, and disarm all triggers."""

    def given_up(self) -> None:
        """A client has given up on an operation."""
