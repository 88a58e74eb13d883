"""The interface between the runner and a fault injector."""

from collections.abc import Mapping
from typing import Protocol

from ..fault import Effect, Fault, Unit


class Listener(Protocol):
    """Is notified when a fault starts or ends, and when a new leader replaces the one that a fault targeted."""

    def began(self, unit: Unit) -> None: ...
    def failed_over(self, unit: int) -> None: ...
    def ended(self, unit: int) -> None: ...


class Injector(Protocol):
    """Begins and ends faults for the runner."""

    @property
    def effects(self) -> Mapping[int, Effect]:
        """The effect of each fault that has started, by id."""

    def inject(self, fault: Fault) -> None:
        """Choose the fault's targets, and begin it."""

    def arm(self, fault: Fault) -> None:
        """Inject the fault when its trigger fires."""

    def undo(self, unit: int) -> None:
        """End the fault with this id."""

    def heal(self) -> None:
        """End all faults, and disarm all triggers."""

    def record_client_timeout(self) -> None:
        """Record that a client's operation has timed out."""
