"""The base of all worlds: carries out the runner's actions (bench/worlds/actions.py) on nodes and faults."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Generic, Protocol, TypeVar

from ...nemesis.fault import Effect
from ...nemesis.injector import Controls, Faults
from ...reports.record import Finding, Grade
from ...reports.server_record import ServerRecord
from .actions import Action, Arm, Discard, Heal, Inject, Injected, Invoke, Report, Reports, Undo, Undone


class _Reporting(Controls[Any], Protocol):
    @property
    def reports(self) -> Reports: ...


C = TypeVar("C", bound=_Reporting)


class BaseWorld(Generic[C]):
    """Carries out the runner's actions. Each world derives from it, and adds how its nodes are started and watched.

    What a world may tell beside effects (logs, a trace, …) is empty here, for worlds that have nothing of the kind.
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
    def restart(self) -> int:
        """How long servers may take to start again, nanoseconds; 0 if their first start does not tell."""
        return 0

    @property
    def effects(self) -> tuple[Effect, ...]:
        """What each unit that was injected did, by unit."""
        return tuple(effect for _, effect in sorted(self._faults.effects.items()))

    @property
    def logs(self) -> Mapping[str, list[str]]:
        """The lines that nodes logged, where they do not write them to files themselves."""
        return {}

    @property
    def events(self) -> int:
        """How many events there were up to now; 0 in a world that does not count them."""
        return 0

    @property
    def trace(self) -> Iterable[dict[str, Any]]:
        """The events in order; always empty in a world that keeps no log of them."""
        return ()

    @property
    def compressed_trace(self) -> Sequence[bytes]:
        """The events as parts of a gzip file; empty unless there are so many that they were compressed."""
        return ()

    @property
    def facts(self) -> Sequence[tuple[str, str]]:
        """Figures of the run, with their names."""
        return ()

    @property
    def warnings(self) -> Sequence[str]:
        """What happened that nobody asked for."""
        return ()

    @property
    def objection(self) -> tuple[Grade, str] | None:
        """The grade and its reason if the run cannot pass although its answers are correct, as when a command fails."""
        return None

    @property
    def unseeded(self) -> Sequence[str]:
        """The libraries in a simulated run whose random numbers the seed does not control."""
        return ()

    def findings(self) -> Sequence[Finding]:
        """What is wrong in the end, when nothing is asked any more."""
        return ()

    def server_record(self) -> ServerRecord | None:
        """The server of each operation, and the servers' roles and logs; None if the world does not record them."""
        return None

    def event_log_hash(self) -> str:
        """A hash of all events, equal for equal runs; "" where two runs differ in time."""
        return ""
