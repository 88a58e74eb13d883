"""The base of all worlds: carries out the runner's actions (bench/worlds/actions.py) on nodes and faults."""

from collections.abc import Sequence
from typing import Any, Generic, Protocol, TypeVar

from ...nemesis.fault import Effect
from ...nemesis.injector import Controls, Faults
from .actions import Action, Arm, Discard, Heal, Inject, Injected, Invoke, Report, Reports, Undo, Undone


class _Reporting(Controls[Any], Protocol):
    @property
    def reports(self) -> Reports: ...


C = TypeVar("C", bound=_Reporting)


class BaseWorld(Generic[C]):
    """Carries out the runner's actions. Each world derives from it, and adds how its nodes are started and watched.

    A derived class sets `_controls`, `_faults`, and `_clients`, one for each of the runner's threads.
    """

    _controls: C
    _faults: Faults[Any]
    _clients: Sequence[Any]

    @property
    def now(self) -> int:
        """Time since the start of the run, nanoseconds."""
        return self._controls.now

    def perform(self, action: Action) -> None:
        """Do what the runner decided, now; whatever there is to report comes with the next `advance`."""
        match action:
            case Invoke():
                self._controls.invoke(self._clients[action.thread], action.op)
            case Discard(thread):
                self._faults.given_up()
                self._controls.discard(self._clients[thread])
            case Inject(fault):
                self._controls.reports.append(Injected(self._faults.inject(fault)))
            case Arm(fault):
                self._faults.arm(fault)
            case Undo(unit):
                if self._faults.undo(unit):
                    self._controls.reports.append(Undone(unit))
            case Heal():
                self._heal()

    def _heal(self) -> None:
        """End all faults. `Healed` is reported once every node is back, which is the world's to see."""
        self._faults.heal()

    def _taken(self) -> list[Report]:
        """Take all reports for the runner, each of which is given once."""
        reports = self._controls.reports[:]
        self._controls.reports.clear()
        return reports

    @property
    def effects(self) -> tuple[Effect, ...]:
        """What each unit that was injected did, by unit."""
        return tuple(effect for _, effect in sorted(self._faults.effects.items()))
