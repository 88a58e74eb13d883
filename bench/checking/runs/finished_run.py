"""The data of a finished run, which is the input for checking it.

Times are in nanoseconds. A `Fault` is planned, a `Unit` is a fault as injected with its targets, and an `Effect` is its
observed result. A field named `unit` is a fault id. A *declared store* is a system defined with `store()`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.nemesis.fault import Effect, Fault, Unit
from splitbrain.reports.model.record import Crash, Finding, Liveness
from splitbrain.systems.stores.exchange import Exchange

from ...definition.recorded_walk import WalkRecord
from ...runtimes.runtime import RuntimeRecord


@dataclass(frozen=True, slots=True)
class RunnerSummary:
    """The runner's observations, apart from the history."""

    operations: int
    healed_at: int | None  # the end of fault injection; None if the run did not get that far
    ended_at: int
    units: tuple[Unit, ...]
    findings: tuple[Finding, ...]  # violated invariants, assertions and final checks
    liveness: Liveness
    liveness_clients: tuple[int, ...] = ()
    """The threads that a recovered system must serve."""
    lost: tuple[str, ...] = ()  # a message for each server whose host was lost
    crashes: tuple[Crash, ...] = ()
    waited: int = 0
    """For how long faults waited until clients were served again (nanoseconds)."""
    slow_starts: tuple[tuple[int, int], ...] = ()
    """The periods in which the run waited for its servers to start. Errors in them are expected."""
    started_at: int = 0
    warmed_at: int = 0  # the end of the warm-up, if there was one
    has_extra_warm_up: bool = False
    """Whether the warm-up had its own requests. Otherwise they were the first ones of the user's workload."""
    due_at: Mapping[int, int] = field(default_factory=dict)
    """When each timed fault was injected or armed. The warm-up and outages delay this."""
    undone_at: Mapping[int, int] = field(default_factory=dict)
    """When the schedule or a controller ended each fault. A kill's effect lasts longer, until its server is ready."""
    unreached_faults: frozenset[int] = frozenset()
    """The ids of faults that the run did not reach, or whose trigger never occurred."""
    overdue_counts: Mapping[int, int] = field(default_factory=dict)
    """For each unit of `patient-clients`, the number of operations that outlasted their timeout."""
    warnings: tuple[str, ...] = ()
    first_final: int | None = None
    """The operation index of the first final request, if the run got that far."""
    first_final_write: int | None = None
    """The operation index of the first liveness probe after the final requests."""
    timeouts: Mapping[int, int] = field(default_factory=dict)
    """The per-request timeout of each operation that exceeded it or the test's timeout."""
    walk: WalkRecord | None = None
    repeats_walk: bool = False
    exchanges: Sequence[Exchange] = ()
    """The raw requests and responses of a declared store."""


@dataclass(frozen=True)
class AmbiguousResponse:
    """A response of a declared store that keeps the run from passing. `code` is stored as `RunRecord.reason_code`."""

    code: str
    sentence: str
    exchange: Exchange
    explains_violation: bool = False
    """Whether the recorded history is invalid, but only if the client has guessed this response's meaning right."""


@dataclass(frozen=True)
class FinishedRun:
    """`interrupted` is the reason why the run is incomplete, or ""."""

    history: History
    summary: RunnerSummary
    faults: Sequence[Fault]
    runtime: RuntimeRecord
    interrupted: str = ""
    is_overloaded: bool = False  # whether overload ended the run, which makes it unknown instead of interrupted
    ambiguous_response: AmbiguousResponse | None = None

    @cached_property
    def files_read(self) -> tuple[str, ...]:
        """The input files of simulated programs. Finding them takes a `stat` call for each opened file."""
        return self.runtime.trace.files_read()

    @property
    def effects(self) -> tuple[Effect, ...]:
        """The effect of each scheduled fault, including faults that never fired."""
        by_unit = {effect.unit: effect for effect in self.runtime.effects}
        # The runner extends client timeouts itself (`patient-clients`), so the runtime cannot count that effect.
        by_unit |= {unit: replace(by_unit[unit], count=count) for unit, count in self.summary.overdue_counts.items()}
        return tuple(by_unit.get(fault.unit) or Effect(unit=fault.unit, family=fault.family) for fault in self.faults)

    @property
    def power_failures(self) -> list[tuple[Effect, int]]:
        """Each `power` fault that began, with its power loss time. Ending the fault may shorten its disk stall."""
        failures = []
        for effect, fault in zip(self.effects, self.faults, strict=True):
            if fault.family == "power" and effect.started is not None and effect.targets:
                stall_end = effect.started + fault.disk_stall
                failures.append((effect, min(stall_end, effect.stopped or stall_end)))
        return failures
