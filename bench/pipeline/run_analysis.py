"""Steps 4 to 6 of a run: check the history, trace a failure, and save the results.

run.py calls `check`, `build_trace` and `save`, in this order. If the run reproduces an earlier one, it has a
`Recording`, whose *annotations* are the conclusions about that run. In a record, `event_log` is the hash of all events,
and `again` states how exactly the printed command reproduces the run. `result.found_by` names the failed checks.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace as replace_data
from functools import cached_property, partial
from time import monotonic
from typing import Final

import msgspec

from splitbrain.checkers.checker import Budget, budget_of
from splitbrain.nemesis.fault_kinds import kinds_of
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import faults_before_failure
from splitbrain.reports.model.record import NO_PROMISE, RunRecord
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.model.trace_summary import TraceSummary
from splitbrain.reports.trace.steps import Step
from splitbrain.reports.trace.summarize import summarize_trace
from splitbrain.support.debugger import breakpoints_disabled
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.systems.stores.exchange import rejected_operations
from splitbrain.systems.traits import has_compound_operations
lazy from splitbrain.reports.trace.from_programs import Explained

from ..checking.grades import CHECK_INTERRUPTED
from ..checking.guarded_checker import GuardedChecker
from ..checking.runs.declarations import excluding_advice
from ..checking.runs.finished_run import FinishedRun
from ..checking.runs.live_check import violations_so_far
from ..checking.runs.replica_reads import workload_with_servers
from ..checking.runs.run_metrics import RunMetrics
from ..checking.stages import Verdicts, check_in_stages
from ..definition.workload import Workload
from ..diagnosis.servers import servers_of
from ..runner.main_loop import INTERRUPTED_BY_USER
from ..runner.prepared_run import PreparedRun
from ..runner.progress import Progress
from ..runner.replay_command import replay_guarantee
from ..runner.run_record import record_of, with_location
from .execution import ExecutedRun
from .run_result import RunResult, summarize_history
from .run_settings import Annotations, Recording, RunSettings
from .run_writer import RunWriter
lazy from ..checking.runs.lost_writes import reclassify_as, reclassify_by_final_reads, reclassify_for_single_server
lazy from ..checking.runs.responses.review import undecided
lazy from ..diagnosis.failed_run import FailedRun
lazy from ..diagnosis.maelstrom_trace import trace_of_maelstrom
lazy from ..diagnosis.source_lines import with_source_lines  # Its libraries exist only where the tracer does.
lazy from ..diagnosis.trace_rerun import TraceRerun
lazy from .replay_check import needs_rerun, verified_guarantee

KEEPS_FAILURE: Final = "Ctrl-C keeps the failure"


class RunAnalysis:
    """Analyzes an executed run. Each stage updates `result` and `results.json`, so an interrupt loses no verdict."""

    result: RunResult
    _checked: Verdicts

    def __init__(self, prepared: PreparedRun, executed: ExecutedRun, settings: RunSettings, writer: RunWriter) -> None:
        self.has_failed = False
        self._prepared = prepared
        self._executed = executed
        self._finished = executed.finished
        self._settings = settings
        self._writer = writer
        self._on_progress = settings.progress or (lambda _: None)
        self._recording = settings.recording
        self._annotations = settings.recording.annotations if settings.recording else Annotations()
        self._remaining_seconds: float | None = None
        self._servers = executed.finished.runtime.servers
        self._trace: Trace | None = None

    def check(self) -> None:
        """Run the workload's checkers, and report the result of each stage. Tracing gets the rest of their budget."""
        prepared = self._prepared
        executed = self._executed
        summary = self._finished.summary
        budget = budget_of(self._settings.budget)
        self._on_progress(Progress("judging", summary.ended_at, summary.operations))
        with INTERRUPTS.deferred():
            server_count = len(prepared.deployment.servers) or prepared.test.servers  # A system may choose its own.
            metrics = RunMetrics(prepared, self._finished)
        started_at = monotonic()
        for checked, interruption in _check_stages(self._finished, workload_with_servers(metrics), budget):
            with INTERRUPTS.deferred():
                checked = self._refine_anomalies(checked)
                warnings = (*executed.warnings, *checked.notes)
                record = record_of(metrics, checked, interruption, warnings, executed.live_checker, server_count)
                record = with_location(record, self._required_fault_count(record))
                if self._recording is not None:
                    record = _with_annotations(record, self._recording)
                if self._annotations.has_tested_kinds:
                    record = self._with_required_kinds(record, checked)
                self._update_result(record, checked)
                if self._settings.on_result is not None:
                    self._settings.on_result(self.result)
                next_stage = checked.next or "analyzing the trace"
                self._on_progress(Progress(next_stage, summary.ended_at, summary.operations))
        if budget.seconds is not None:
            self._remaining_seconds = max(0.0, started_at + budget.seconds - monotonic())

    @breakpoints_disabled()
    def build_trace(self, cpu_seconds: float) -> None:
        """Trace a failure, and complete the server record. `cpu_seconds` is the cost of the run up to its verdict."""
        prepared = self._prepared
        finished = self._finished
        verdicts = self._checked.verdicts
        log, servers = finished.runtime.trace, self._servers
        key_events, is_interrupted = None, False
        try:
            if self._checked.interrupted or finished.interrupted:
                return
            INTERRUPTS.raise_if_pending()
            if prepared.kind.inspect is not None:  # The nodes are Python objects in the simulator.
                key_events, steps = self._trace_python() if self.result.found_by else (None, ())
                events = () if log.compressed else log.events()
                servers = servers_of(prepared.deployment, events, steps, finished.runtime.roles)
            elif self.result.found_by:
                key_events, servers = self._trace_programs()
                with_source, is_verified = self._with_source_lines(cpu_seconds)
                if with_source is not None:
                    key_events, servers = self._use_trace(with_source)
                if prepared.kind.is_deterministic:
                    self._check_determinism(is_verified=is_verified)
            if key_events is None and self.result.found_by:
                key_events = summarize_history(CheckedRun(self.result.record, finished.history, verdicts, servers))
        except KeyboardInterrupt:
            is_interrupted = True
        if key_events is not None:
            with INTERRUPTS.deferred():
                self._update_result(msgspec.structs.replace(self.result.record, story=key_events), self._checked)
        if is_interrupted:  # This comes last, because `_update_result` replaces the result.
            self.result = replace_data(self.result, interrupted=True)
        self._servers = servers

    def save(self) -> None:
        """Write the report, the trace and the logs."""
        finished = self._finished
        record = self.result.record
        checkers = self._prepared.workload.checkers
        servers = self._servers and msgspec.structs.replace(self._servers, events=finished.runtime.events)
        self._on_progress(Progress("writing the report", record.ended_at, finished.summary.operations))
        self._writer.write_remaining(record, self._checked, finished, servers, checkers, self._trace)

    def _refine_anomalies(self, checked: Verdicts) -> Verdicts:
        """Refine the anomaly names from the number of servers, the final reads and the original run."""
        if not any(verdict.evidence for verdict in checked.verdicts):
            return checked
        prepared = self._prepared
        finished = self._finished
        live_checker = self._executed.live_checker
        servers = prepared.deployment.servers
        if len(servers) == 1:
            checked = reclassify_for_single_server(
                checked, finished.history, is_stopped=bool(live_checker and live_checker.stopped)
            )
        server_by_operation = finished.runtime.servers.asked if finished.runtime.servers else {}
        if servers:
            checked = reclassify_by_final_reads(
                checked, finished.history, prepared.workload.checkers, servers, server_by_operation
            )
        return reclassify_as(checked, self._annotations.anomaly) if self._recording else checked

    def _with_required_kinds(self, record: RunRecord, checked: Verdicts) -> RunRecord:
        faults = faults_before_failure(CheckedRun(record, self._finished.history, checked.verdicts))
        exclusion = excluding_advice(self._prepared, faults)
        return msgspec.structs.replace(record, required_kinds=kinds_of(faults), exclusion=exclusion)

    def _required_fault_count(self, record: RunRecord) -> int:
        """Return how many of the last faults at crash or suspension points the failure is known to require."""
        if self._annotations.minimal:
            return len(record.effects)
        return len(self._prepared.plan.blamed) or self._annotations.required_fault_count

    def _trace_python(self) -> tuple[TraceSummary | None, Sequence[Step]]:
        """Rerun a failure of simulated Python code. Return its key events and the observed steps."""
        servers = servers_of(self._prepared.deployment)
        failed = CheckedRun(self.result.record, self._finished.history, self._checked.verdicts, servers)
        rerun = TraceRerun(self._prepared, failed, self._remaining_seconds, self.result.events)
        # Campaign runs have no `keep_valid` by default, and so skip the reruns that test each fault.
        with_counterfactuals = self._settings.keep_valid and self._settings.find_required_faults
        self._trace = rerun.trace(
            with_counterfactuals=with_counterfactuals,
            minimal=self._annotations.minimal,
            short=self._settings.short_trace,
        )
        guarantee = replay_guarantee(self._prepared.test, self._finished.runtime.trace, rerun.is_identical)
        with INTERRUPTS.deferred():
            self._update_result(msgspec.structs.replace(self.result.record, again=guarantee), self._checked)
        return summarize_trace(self._trace), rerun.steps

    @cached_property
    def _failed_run(self) -> FailedRun:
        return FailedRun(
            finished=self._finished,
            record=self.result.record,
            verdicts=self._checked.verdicts,
            has_compound_operations=has_compound_operations(self._prepared.system.fault_model),
            minimal=self._annotations.minimal,
            required_fault_count=self._required_fault_count(self.result.record),
        )

    def _trace_programs(self) -> tuple[TraceSummary | None, ServerRecord | None]:
        """Trace a failure of nodes whose state cannot be inspected. Return its key events and the server record."""
        self._trace = trace_of_maelstrom(self._failed_run)
        if self._trace is not None:
            return summarize_trace(self._trace), self._finished.runtime.servers
        return self._use_trace(self._failed_run.build_trace())

    def _use_trace(self, explained: Explained) -> tuple[TraceSummary | None, ServerRecord | None]:
        self._trace, servers = explained.trace, self._finished.runtime.servers
        return explained.summary, servers and msgspec.structs.replace(servers, excerpt=explained.excerpt)

    def _with_source_lines(self, cpu_seconds: float) -> tuple[Explained | None, bool]:
        """The replay that records source lines also serves as the determinism check, if it is identical."""
        if not self._settings.diagnose or self._trace is None or not self._finished.runtime.trace.server_files():
            return None, False
        announce = partial(self._on_progress, Progress("rerunning to record source lines", 0, 0, KEEPS_FAILURE))
        # The time that a separate check would take.
        free_seconds = cpu_seconds if needs_rerun(self._finished, self._recording) else 0.0
        return with_source_lines(self._prepared, self._failed_run, self._trace, free_seconds, announce)

    def _check_determinism(self, *, is_verified: bool) -> None:
        """Record how exactly a failure of external programs replays, and how a rerun differed."""
        record = self.result.record
        if not self._settings.diagnose and needs_rerun(self._finished, self._recording):
            return
        announce = partial(self._on_progress, Progress("rerunning to check determinism", 0, 0, KEEPS_FAILURE))
        guarantee, differences = verified_guarantee(
            self._prepared, self._finished, self._recording, announce, is_verified=is_verified
        )
        with INTERRUPTS.deferred():
            warnings = (*record.warnings, *differences)
            self._update_result(msgspec.structs.replace(record, again=guarantee, warnings=warnings), self._checked)

    def _update_result(self, record: RunRecord, checked: Verdicts) -> None:
        """Write `results.json`, and replace `result`."""
        writer, finished = self._writer, self._finished
        if self._recording is not None and self._recording.event_log not in ("", record.event_log):
            record = msgspec.structs.replace(record, again=NO_PROMISE)  # The replay differed from the saved run.
        record = writer.with_own_command(record)
        writer.write_results(record, checked, finished.history, self._executed.events)
        history = record.with_fault_ends(finished.history).with_source(began=record.started_at)
        self._checked = checked
        self.result = RunResult(
            test=self._prepared.test,
            record=record,
            history=history,
            verdicts=tuple(verdict.of(history) for verdict in checked.verdicts),
            directory=writer.path,
            unwritten=writer.unwritten,
            next=checked.next,
            # This flag is for a Ctrl-C that the verdict does not show, as when the run had already failed.
            interrupted=checked.interrupted
            or (finished.interrupted == INTERRUPTED_BY_USER and record.grade != "interrupted"),
            events=finished.runtime.trace.count,
            timing=self._executed.timing,
            plan=self._prepared.plan,
            moments=finished.runtime.moments,
            file_operations=finished.runtime.file_operations,
            handlers=finished.runtime.handlers,
            files_read=finished.files_read,
            rejected=rejected_operations(finished.summary.exchanges),
            logs={} if (record.grade == "valid" and not record.warnings) or writer.path else finished.runtime.logs,
        )
        self.has_failed = bool(self.result.found_by)


def _with_annotations(record: RunRecord, recording: Recording) -> RunRecord:
    annotations = recording.annotations
    return msgspec.structs.replace(
        record,
        place=record.place or annotations.location,
        command=recording.command,
        warnings=tuple(dict.fromkeys((*annotations.warnings, *record.warnings))),
        ignored=tuple(dict.fromkeys((*annotations.ignored, *record.ignored))),
        carried_on=annotations.client_impact,
    )


def _check_stages(finished: FinishedRun, workload: Workload, budget: Budget) -> Iterator[tuple[Verdicts, str]]:
    """Yield increasingly detailed verdicts, each with the reason why the run or check was interrupted, if any."""
    if finished.ambiguous_response and finished.ambiguous_response.explains_violation:
        yield undecided(workload.checkers), finished.interrupted
        return
    if finished.interrupted:
        yield violations_so_far(finished.history, workload.checkers), finished.interrupted
        return
    has_verdict = False
    checkers = [GuardedChecker(checker) for checker in workload.checkers]
    try:
        INTERRUPTS.raise_if_pending()
        for checked in check_in_stages(finished.history, checkers, budget, requested=True):
            has_verdict = True
            yield checked, ""
    except KeyboardInterrupt:
        if has_verdict:
            raise
        yield Verdicts(()), CHECK_INTERRUPTED
