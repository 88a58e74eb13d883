"""A failed run whose nodes were observed only from the outside."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.reports.metrics.crash_points import faults_at_place
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.trace.external.faults import injected_faults
from splitbrain.reports.trace.external.observed import ExternalTimeline
from splitbrain.reports.trace.from_programs import Explained, trace_of_programs
from splitbrain.reports.traffic.execution import Execution
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.reassembly import Messages

from ..checking.finished_run import FinishedRun


@dataclass(frozen=True, kw_only=True)
class FailedRun:
    """The input for tracing a failure of external programs.

    Attributes:
        minimal: Whether shrinking has shown all faults to be required.
        required_fault_count: How many of the last faults at crash or suspension points the failure is known to require.
    """

    played: FinishedRun
    record: RunRecord
    verdicts: Sequence[Verdict]
    groups: Mapping[str, str] = field(default_factory=dict)
    is_application: bool = False
    minimal: bool = False
    blamed: int = 0

    @cached_property
    def judged(self) -> CheckedRun:
        runtime = self.played.world
        history = self.played.history.with_source(began=self.record.started_at)
        servers = runtime.servers and replace(runtime.servers, events=runtime.events)
        return CheckedRun(self.record, history, self.verdicts, servers)

    def explained(self, execution: Execution | None = None) -> Explained:
        run = self.played
        required, are_sufficient = faults_at_place(self.record.effects, self.blamed)
        faults = injected_faults(
            run.history,
            run.effects,
            power_failures={effect.unit: time for effect, time in run.power_failures},
            blamed=[effect.unit for effect in required if are_sufficient],
        )
        observed = ExternalTimeline(
            self.judged,
            faults,
            self._traffic,
            self.groups,
            self.minimal,
            is_scripted=bool(run.summary.changes),
            messages=self._messages,
            execution=execution or Execution(),
        )
        return trace_of_programs(
            observed,
            {unit.fault.unit: unit.grudge for unit in run.summary.units},
            is_application=self.is_application,
        )

    @cached_property
    def _traffic(self) -> Traffic:
        recorded = self.played.world.trace
        return Traffic(recorded.transfers, recorded.undelivered, recorded.file_calls, self.played.files_read)

    @cached_property
    def _messages(self) -> Messages:
        return Messages(self._traffic)
