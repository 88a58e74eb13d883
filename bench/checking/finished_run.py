"""The record of a run that has been driven to its end, and is now to be judged."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect, Fault, Unit
from splitbrain.reports.metrics.churn import Change
from splitbrain.reports.model.record import Crash, Finding, Liveness
from splitbrain.systems.stores.exchange import Exchange

from ..runtimes.runtime import RuntimeRecord


@dataclass(frozen=True, slots=True)
class RunnerSummary:
    """What a run did, apart from its history."""

    operations: int
    healed_at: int | None
    ended_at: int
    units: tuple[Unit, ...]
    findings: tuple[Finding, ...]
    liveness: Liveness
    lost: tuple[str, ...] = ()
    crashes: tuple[Crash, ...] = ()
    waited: int = 0
    """For how long faults waited until clients were served again (nanoseconds)."""
    started_at: int = 0
    warmed_at: int = 0  # the end of the warm-up, if there was one
    due_at: Mapping[int, int] = field(default_factory=dict)
    """When each fault with a time of its own was injected or armed. A warm-up and outages make that later."""
    undone_at: Mapping[int, int] = field(default_factory=dict)
    """When the plan or the course ended each fault. The effect of a kill lasts longer, until its server is ready."""
    left: frozenset[int] = frozenset()
    """The units that it did not come to, or whose moment never came."""
    awaited: Mapping[int, int] = field(default_factory=dict)
    """For each unit of `patient-clients`, the number of operations that outlasted their timeout."""
    warnings: tuple[str, ...] = ()
    first_final: int | None = None
    """The number of the first operation of the final requests, if the run came to them."""
    timeouts: Mapping[int, int] = field(default_factory=dict)
    """For each operation that was given up after a timeout of its own request, that timeout."""
    changes: tuple[Change, ...] = ()
    """The ends of the scenes of a walk."""
    ignored: tuple[str, ...] = ()
    """The reasons why failures of test programs do not count."""
    exchanges: Sequence[Exchange] = ()
    """The raw requests and responses of a declared store."""


@dataclass(frozen=True)
class ResponseQuestion:
    """A response of a declared store that keeps the run from passing. `code` is stored as `RunRecord.reason_code`."""

    code: str
    sentence: str
    exchange: Exchange


@dataclass(frozen=True)
class FinishedRun:
    """The record of a driven run. `interrupted` says why it is incomplete, and is "" if it is complete."""

    history: History
    summary: RunnerSummary
    faults: Sequence[Fault]
    world: RuntimeRecord
    interrupted: str = ""
    is_overloaded: bool = False
    question: ResponseQuestion | None = None
    is_revised: bool = False
    """Whether `history` has unknown outcomes where the journal has guessed ones (responses/review.py)."""

    @property
    def effects(self) -> tuple[Effect, ...]:
        """What each fault of the plan did, those that never fired included."""
        by_unit = {effect.unit: effect for effect in self.world.effects}
        by_unit |= {unit: replace(by_unit[unit], count=count) for unit, count in self.summary.awaited.items()}
        return tuple(by_unit.get(fault.unit) or Effect(unit=fault.unit, family=fault.family) for fault in self.faults)

    @property
    def power_failures(self) -> list[tuple[Effect, int]]:
        """Each fault `power` that began, and the time at which the power failed. The heal may cut its stall short."""
        pairs = (
            (each, fault) for each, fault in zip(self.effects, self.faults, strict=True) if fault.family == "power"
        )
        due = ((each, each.started + fault.disk_stall) for each, fault in pairs if each.started is not None)
        return [(each, min(time, each.stopped or time)) for each, time in due if each.targets]
