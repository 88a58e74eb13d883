"""Shrinks a stored run, and keeps the smallest run inside its directory."""

import shutil
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import anomaly_of, failure_of
from splitbrain.reports.trace.from_history import summary_of_history
from splitbrain.reports.trace.storage import TRACE, read_trace, trace_bytes
from splitbrain.reports.trace.summarize import summarize_trace
from splitbrain.support import output_file
from splitbrain.support.debugger import breakpoints_disabled
from splitbrain.support.garbage_collection import rare_collections
from splitbrain.support.interrupts import INTERRUPTS

from ..diagnosis.trace_rerun import TraceRerun
from ..investigation import Investigation, NotSaved
from ..pipeline.preparation import prepare
from ..pipeline.run import KEEPS_FAILURE, Recording, RunResult, run, store
from ..pipeline.run_settings import Annotations
from ..pipeline.run_writer import report_of
from ..runner.progress import Progress
from ..runner.replay_command import replay_command
from ..setup.setup import setup_of
from ..storage.file_names import EXTENDED_DIR, REPORT, SHRUNK_DIR
from ..storage.run_directory import read_servers, save_key_events, wrap_os_errors
from ..time_budget import OutOfTime
from .checkpoint import Checkpoint, checkpoint_of
from .client_impact import find_client_impact
from .kind_passes import has_only_required_kinds
from .pass_order import FEW_FAULTS, FEW_REQUESTS
from .shrinker import MAIN_PASSES_TIME_SHARE, ShrinkResult, shrink, size_of

EVENTS_PER_SECOND: Final = 10_000
"""A run with more events per second of the time limit is not shrunk, because even tracing it would take too long."""
EXTENDED_TIME_SHARE: Final = 0.5
"""If an extended run is still large after this share of the time, the rest goes to the original run."""
INTERRUPT_HINT: Final = "Ctrl-C keeps the progress so far"


class StoredRunShrinker:
    """Shrinks the `recorded` run, from the checkpoint in its `directory`.

    If it broke only an invariant, an *extended* run with more faults may show a violation to clients. That run is
    shrunk instead, unless it stays large.
    """

    def __init__(self, recorded: RunResult, directory: Path, investigation: Investigation) -> None:
        setup = setup_of(recorded.test)
        self.checkpoint = checkpoint_of(recorded, setup, directory)
        self._checkpoint_of_smallest = self.checkpoint
        self._attempt_count = len(self.checkpoint.tried)
        self.smallest = self._recorded = recorded
        self._directory = directory
        self._investigation = investigation
        self._is_costly = setup.kind.is_expensive
        self._client_impact = ""  # the report's note on whether an invariant violation can reach clients

    @rare_collections()
    def search(self, processes: int, on_result: Callable[[RunResult], None] = lambda _: None) -> ShrinkResult:
        """Try to make an invariant violation client-visible, then shrink. `on_result` gets each smaller run."""

        def take(smaller: RunResult) -> None:
            self.smallest = smaller
            on_result(smaller)

        shrink_run = partial(shrink, investigation=self._investigation, on_result=take, processes=processes)
        self._report_progress()
        try:
            self.smallest, self._client_impact = find_client_impact(self._recorded, self._investigation)
            if self.smallest is not self._recorded:
                return self._shrink_extended(shrink_run)
            return shrink_run(self._recorded, checkpoint=self.checkpoint, after_attempt=self._after_attempt)
        finally:
            self.checkpoint.save(self._directory)

    def recording(self, destination: Path, *, minimal: bool) -> Recording:
        """Return the settings for the rerun that saves the smallest run."""
        plan, location = self._recorded.plan, self._recorded.record.place
        annotations = Annotations(
            minimal=minimal,
            has_tested_kinds=has_only_required_kinds(self.smallest, self._checkpoint_of_smallest),
            required_fault_count=len(plan.blamed),
            anomaly=anomaly_of(self._recorded),
            location=f"in the original run, {location}" if plan.walk and location else "",
            client_impact=self._client_impact,
        )
        return Recording(
            self.smallest.plan,
            replay_command(destination),
            attempt_log=self.smallest.record.event_log,
            annotations=annotations,
        )

    def store(self, destination: Path) -> RunResult:
        """Save the smallest run without rerunning it, and therefore without logs or messages."""
        small = self.smallest
        key_events = summary_of_history(CheckedRun(small.record, small.history, small.verdicts))
        record = msgspec.structs.replace(small.record, story=key_events, carried_on=self._client_impact)
        stored = store(replace(small, record=record), destination)
        if stored.directory is not None:  # Shrinking can resume from either run.
            msgspec.structs.replace(self._checkpoint_of_smallest, event_log=record.event_log).save(stored.directory)
        return stored

    def _shrink_extended(self, shrink_run: Callable[..., ShrinkResult]) -> ShrinkResult:
        """Shrink the extended run. If it stays large, also shrink the recorded run, and choose the smaller one."""

        def give_up_if_large() -> None:
            self._after_attempt()
            if _is_large(self.smallest) and self._investigation.time_budget.share_after() > EXTENDED_TIME_SHARE:
                raise OutOfTime

        first = shrink_run(self.smallest, checkpoint=self.checkpoint, after_attempt=give_up_if_large)
        extended = self.smallest
        has_grown = size_of(extended) > size_of(self._recorded)
        if first.interrupted and has_grown:
            self.smallest = self._recorded
            return replace(first, result=None)
        if first.interrupted or not (has_grown or _is_large(extended)):
            return first

        # The stored checkpoint stays with the extended run, so that a command with more time continues there.
        checkpoint = Checkpoint(provenance=self.checkpoint.provenance, original=self.checkpoint.original)
        self.smallest = self._recorded
        second = shrink_run(self._recorded, checkpoint=checkpoint, after_attempt=self._after_attempt)
        is_smaller = has_grown or (second.result is not None and _size_order(self.smallest) < _size_order(extended))
        if is_smaller:
            self._checkpoint_of_smallest = checkpoint
            self._client_impact = self._save_extended(extended)
        else:
            self.smallest = extended
        return replace(
            second if is_smaller else first,
            runs=first.runs + second.runs,
            interrupted=second.interrupted,
            finished=first.finished and second.finished,
        )

    def _save_extended(self, extended: RunResult) -> str:
        """Save the extended run without a trace, and return a note that points to it."""
        destination = self._directory / EXTENDED_DIR
        shutil.rmtree(destination, ignore_errors=True)  # An earlier search has left its result there.
        record = msgspec.structs.replace(extended.record, command=replay_command(destination))
        saved = store(replace(extended, record=record), destination)
        note = "A larger run with additional faults has a client-visible violation"
        return f"{note}." if saved.directory is None else f"{note}: {replay_command(saved.directory)}"

    def _after_attempt(self) -> None:
        self._attempt_count += 1
        self._report_progress()
        if self._is_costly:
            self.checkpoint.save(self._directory)

    def _report_progress(self) -> None:
        size = size_of(self.smallest)
        left = f"{pluralize(size.operations, 'operation')} and {pluralize(size.faults, 'fault')} left"
        spent = self._investigation.time_budget.usage_text
        phase = f"shrinking, {left} after {spent}; attempt {self._attempt_count + 1}"
        self._investigation.progress(Progress(phase, 0, 0, INTERRUPT_HINT))


@rare_collections()
def shrink_and_save(
    result: RunResult, directory: Path, investigation: Investigation, processes: int = 1
) -> tuple[RunResult | None, bool]:
    """Return the smallest run found within the time limit, and whether shrinking finished.

    The run is saved in `smallest/`, and the report in `directory` is rewritten to show it. Raises RunDirectoryError if
    the report cannot be written.
    """
    shrinker = StoredRunShrinker(result, directory, investigation)
    time_budget = investigation.time_budget
    shrunk = ShrinkResult(None, 0) if _is_too_long(result, time_budget.seconds) else shrinker.search(processes)
    small = None
    if shrunk.result is not None and (shrunk.finished or size_of(shrunk.result) != size_of(result)):
        investigation.progress(Progress("rerunning the shrunk run to record its logs and trace", 0, 0, INTERRUPT_HINT))
        small = _save_smallest(shrinker, shrunk, directory / SHRUNK_DIR, investigation)
        if small is None:
            _complete_trace(result, directory, investigation)
            return None, False
        _write_report(result, directory, _stored(small, directory / SHRUNK_DIR))
    elif not shrunk.interrupted:
        _complete_trace(result, directory, investigation)
    checkpoint = shrinker.checkpoint
    # After Ctrl-C the shrunk run has no trace, so leave the remaining time to `explain`, which records one.
    is_interrupted = shrunk.interrupted or (small is not None and small.interrupted)
    checkpoint.seconds = max(checkpoint.seconds, time_budget.spent if is_interrupted else time_budget.seconds)
    checkpoint.finished = shrunk.finished and not is_interrupted
    checkpoint.save(directory)
    return small, shrunk.finished


def _is_too_long(result: RunResult, seconds: float) -> bool:
    """Liveness failures are exempt. Their events are often retries, which an attempt with few requests avoids."""
    failure = failure_of(result)
    is_liveness = failure is not None and failure.kind == "liveness"
    return not is_liveness and result.events > seconds * EVENTS_PER_SECOND


def _is_large(result: RunResult) -> bool:
    size = size_of(result)
    return size.faults > FEW_FAULTS or size.operations > 2 * FEW_REQUESTS


def _size_order(result: RunResult) -> tuple[bool, int]:
    size = size_of(result)
    return _is_large(result), size.faults + size.operations


def _save_smallest(
    shrinker: StoredRunShrinker, shrunk: ShrinkResult, destination: Path, investigation: Investigation
) -> RunResult | None:
    """Save and return the smallest run. Return None if its rerun differed or it cannot be written."""
    shutil.rmtree(destination, ignore_errors=True)  # An earlier search has left its result there.
    if not shrunk.interrupted:
        small = shrinker.smallest
        recording = shrinker.recording(destination, minimal=shrunk.minimal)
        # With `trials`, further reruns find the faults that the failure requires.
        has_time = shrunk.finished and investigation.time_budget.share_after() < MAIN_PASSES_TIME_SHARE
        saved = investigation.save(small, lambda: run(small.test, destination, recording=recording, trials=has_time))
        if not isinstance(saved, NotSaved):
            return saved
        shutil.rmtree(destination, ignore_errors=True)
        if not saved.interrupted:
            return None
    stored = shrinker.store(destination)
    return None if stored.unwritten else replace(stored, interrupted=True)


@breakpoints_disabled()
def _complete_trace(result: RunResult, directory: Path, investigation: Investigation) -> None:
    """Replace a short trace with a full one, unless a shrunk run explains the failure."""
    saved = _stored(result, directory)
    if saved.trace is None or not saved.trace.is_short or (directory / SHRUNK_DIR).exists():
        return
    investigation.progress(Progress("rerunning to record the full trace", 0, 0, KEEPS_FAILURE))
    failed = CheckedRun(result.record, result.history, result.verdicts)
    rerun = TraceRerun(prepare(result.test, result.plan), failed, None, result.events)
    trace = rerun.trace(with_counterfactuals=False)
    if not rerun.is_identical:
        return
    record = msgspec.structs.replace(result.record, story=summarize_trace(trace))
    with INTERRUPTS.deferred(), wrap_os_errors(directory / TRACE):
        output_file.write(directory / TRACE, [trace_bytes(trace)])
        save_key_events(record, directory)
    _write_report(replace(result, record=record), directory)


def _write_report(result: RunResult, directory: Path, smallest: CheckedRun | None = None) -> None:
    checkers = setup_of(result.test).workload.checkers
    page = report_of(result.test, _stored(result, directory), checkers, smallest)
    with wrap_os_errors(directory / REPORT):
        output_file.write(directory / REPORT, [page.encode("utf-8", "backslashreplace")])


def _stored(result: RunResult, directory: Path) -> CheckedRun:
    return CheckedRun(result.record, result.history, result.verdicts, read_servers(directory), read_trace(directory))
