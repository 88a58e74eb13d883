"""A failed run whose nodes were observed only from the outside.

Unlike Python nodes, external programs expose no state. Their trace is built from the history, the faults, and the
recorded network traffic and file calls.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from msgspec.structs import replace

from splitbrain.checkers.verdict import Verdict
from splitbrain.reports.metrics.crash_points import last_faults_at_points
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.trace.external.faults import injected_faults
from splitbrain.reports.trace.external.observed import ExternalTimeline
from splitbrain.reports.trace.from_programs import Explained, trace_of_programs
from splitbrain.reports.traffic.execution import Execution
from splitbrain.reports.traffic.observations import Traffic
from splitbrain.reports.traffic.reassembly import Messages

from ..checking.runs.finished_run import FinishedRun


@dataclass(frozen=True, kw_only=True)
class FailedRun:
    """The input for tracing a failure of external programs.

    Attributes:
        minimal: Whether shrinking has shown all faults to be required.
        required_fault_count: Applies to *point faults*, which crash a server or suspend a thread at a specific place in
            its code. A count of 2 means that reruns traced the failure to the last two of them.
    """

    finished: FinishedRun
    record: RunRecord
    verdicts: Sequence[Verdict]
    # Whether the system is a compose file that runs in the simulator.
    has_compound_operations: bool = False
    minimal: bool = False
    required_fault_count: int = 0

    @cached_property
    def checked(self) -> CheckedRun:
        runtime = self.finished.runtime
        history = self.finished.history.with_source(began=self.record.started_at)
        servers = runtime.servers and replace(runtime.servers, events=runtime.events)
        return CheckedRun(self.record, history, self.verdicts, servers)

    def build_trace(self, execution: Execution | None = None) -> Explained:
        """Build the trace. `execution` adds the source lines that the programs ran, if a rerun recorded them."""
        run = self.finished
        # The trace marks the required point faults as the cause only if the run has no other point faults.
        required, has_no_others = last_faults_at_points(self.record.effects, self.required_fault_count)
        faults = injected_faults(
            self.checked.history,
            run.effects,
            power_failures={effect.unit: time for effect, time in run.power_failures},
            localized_ids=[effect.unit for effect in required if has_no_others],
        )
        timeline = ExternalTimeline(
            self.checked,
            faults,
            self._traffic,
            self.minimal,
            is_scripted=run.summary.walk is not None or run.summary.repeats_walk,
            messages=self._messages,
            execution=execution or Execution(),
            exchanges=run.summary.exchanges,
        )
        return trace_of_programs(timeline, has_compound_operations=self.has_compound_operations)

    @cached_property
    def _traffic(self) -> Traffic:
        recorded = self.finished.runtime.trace
        return Traffic(
            recorded.transfers,
            recorded.undelivered,
            recorded.file_calls,
            self.finished.files_read,
            recorded.disconnects,
        )

    @cached_property
    def _messages(self) -> Messages:
        return Messages(self._traffic)
