"""Writes the run directory file by file, so that an error in one file does not lose the other files.

The *journal* is the history file, to which events are appended during the run. `write_results` follows after each stage
of the check, and `write_remaining` at the end. `write_finished` instead saves an earlier result in one call.
"""

import shutil
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final

from msgspec.structs import asdict, replace

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.verdict import Verdict
from splitbrain.errors import RunDirectoryError, UsageError
from splitbrain.histories.event import Completion, Event
from splitbrain.histories.formats import jsonl
from splitbrain.histories.history import History
from splitbrain.histories.journal import Journal
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import cause, underlying_failure
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.trace.storage import TRACE, trace_bytes
from splitbrain.support.interrupts import INTERRUPTS
lazy from splitbrain.checkers.consistency.grading import as_data
lazy from splitbrain.reports.html.run_page import render
lazy from splitbrain.reports.html.viewer.redaction import without_solution

from ..checking.runs.finished_run import FinishedRun
from ..checking.stages import Verdicts
from ..definition.catalogue import is_solution
from ..definition.recorded_walk import is_reduced
from ..definition.test import Test, run_id
from ..exit_codes import VALID, exit_code_for
from ..runner.replay_command import replay_command
from ..storage.file_names import CALLS, COMPRESSED_EVENTS, COST, EVENTS, FAULTS, SERVERS
from ..storage.run_directory import HISTORY, REPORT, RESULTS, Cost, Results, RunDirectory, StoredTest, read_record
lazy from ..definition.input_files import input_hashes

FORMAT: Final = 2
"""The format of `results.json`."""


def results_of(record: RunRecord, history: History, verdicts: Sequence[Verdict]) -> Results:
    """Return the content of `results.json`, without the verdicts."""
    run = CheckedRun(record, history, verdicts)
    first_failure = underlying_failure(run)
    return Results(
        format=FORMAT,
        record=record,
        operations=len(history),
        cause=cause(run),
        violation=run.violation,
        origin=first_failure.origin if first_failure else None,
    )


def with_inputs(stored_test: StoredTest, files_read: Sequence[str]) -> StoredTest:
    """Add the project files that the run has read to its `test.json`."""
    inputs = input_hashes(stored_test.test, files_read)
    return replace(stored_test, provenance=replace(stored_test.provenance, inputs=inputs))


def write_finished(
    requested_path: Path,
    stored_test: StoredTest,
    plan: Plan,
    run: CheckedRun,
    checkers: Sequence[Checker],
    logs: Mapping[str, Sequence[str]],
    cpu_seconds: float,
) -> tuple[Path, RunRecord]:
    """Write a finished run, without its events. Return the directory used and the stored record."""
    record, history, verdicts = run.record, run.history, run.verdicts
    run_dir = RunDirectory(requested_path, stored_test, plan)
    if stored_test.test.plan or stored_test.test.requests:  # Command-line options cannot express these.
        record = replace(record, command=replay_command(run_dir.path))
    run_dir.journal.close()
    run_dir.write_bytes(HISTORY, [jsonl.write(history)])
    run_dir.write_json(RESULTS, asdict(results_of(record, history, verdicts)) | {"verdicts": verdicts, "beyond": None})
    run_dir.write(REPORT, report_of(stored_test.test, CheckedRun(record, history, verdicts), checkers))
    run_dir.write_logs(logs)
    if cpu_seconds:
        run_dir.write_json(COST, Cost(round(cpu_seconds, 2)))
    return run_dir.path, record


def report_of(
    test: Test, run: CheckedRun, checkers: Sequence[Checker], smallest: CheckedRun | None = None, name: str = ""
) -> str:
    """Render a run's HTML report. A lab solution is redacted, because students and teachers share reports.

    `name` identifies the run in commands. The default is the id of its test.
    """
    to_shrink = "" if smallest or is_reduced(test) else name or run_id(test)
    redact = without_solution if is_solution(test.system) else None
    return render(
        run.record,
        run.history,
        run.verdicts,
        run.servers,
        smallest,
        to_shrink,
        checkers,
        trace=run.trace,
        redact=redact,
    )


class RunWriter:
    """A context manager that saves a run. It writes nothing if `requested_path` is None.

    With `deferred`, the directory is created only once the run is known not to pass.

    Attributes:
        unwritten: The reasons why files could not be written.
        interrupted: Whether Ctrl-C stopped `write_remaining`.
    """

    def __init__(
        self, requested_path: Path | None, stored_test: Callable[[], StoredTest], plan: Plan, *, deferred: bool
    ) -> None:
        self.unwritten: tuple[str, ...] = ()
        self.interrupted = False
        self._requested_path = requested_path
        self._stored_test = stored_test
        self._plan = plan
        self._is_deferred = deferred
        self._journal_error = ""
        self._has_success = False
        self._run_dir = (
            None if requested_path is None or deferred else RunDirectory(requested_path, stored_test(), plan)
        )

    def __enter__(self) -> RunWriter:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._run_dir is not None:
            self.close()
            self._run_dir.mask_direct_output()
            if error is not None:
                self._run_dir.remove_if_empty()
                is_misconfigured = isinstance(error, UsageError) and not self._has_success
                if self._run_dir.has_events() and not is_misconfigured:
                    history = self._run_dir.path / HISTORY
                    error.add_note(f"the recorded history is saved; check it with: {replay_command(history, 'check')}")

    @property
    def path(self) -> Path | None:
        """The run directory, if it exists. It may be a sibling of the requested one."""
        return None if self._run_dir is None else self._run_dir.path

    @property
    def is_enabled(self) -> bool:
        """Whether a directory was requested, even if its creation is deferred."""
        return self._requested_path is not None

    @property
    def journal(self) -> Journal | None:
        """The journal for live events. The run continues if it cannot be written."""
        return None if self._run_dir is None else self

    def write(self, event: Event) -> None:
        """Append an event to the journal, unless an earlier write failed."""
        self._has_success = self._has_success or (isinstance(event, Completion) and event.outcome == "ok")
        if self._run_dir is not None and not self._journal_error:
            try:
                self._run_dir.journal.write(event)
            except RunDirectoryError as error:
                self._journal_error = str(error)

    def close(self) -> None:
        """Close the journal."""
        if self._run_dir is not None:
            self._run_dir.journal.close()

    def discard(self) -> None:
        """Remove the directory, and write nothing more."""
        if self._run_dir is not None:
            self.close()
            shutil.rmtree(self._run_dir.path, ignore_errors=True)
            self._run_dir = None

    def logs(self) -> Path | None:
        """Return the log directory, for runtimes that write node logs themselves."""
        return None if self._run_dir is None else self._run_dir.logs()

    def write_cost(self, cpu_seconds: float) -> None:
        """Store the run's CPU time, as an estimate for reruns."""
        self._write(lambda run_dir: run_dir.write_json(COST, Cost(round(cpu_seconds, 2))))

    def with_own_command(self, record: RunRecord) -> RunRecord:
        """Point the replay command at this directory if the requested one has a different or incomplete run."""
        requested_path, path = self._requested_path, self.path
        if requested_path is None or path is None or path == requested_path:
            return record
        if record.command != replay_command(requested_path):
            return record
        existing = read_record(requested_path)
        is_same = existing is not None and existing.event_log == record.event_log and (requested_path / FAULTS).exists()
        return record if is_same else replace(record, command=replay_command(path))

    def write_results(self, record: RunRecord, checked: Verdicts, history: History, events: Sequence[Event]) -> None:
        """Write or update `results.json`. If the run does not pass, first create a deferred directory."""
        needs_directory = self._is_deferred and self._run_dir is None and exit_code_for(record.grade) != VALID
        if needs_directory and self._requested_path is not None:
            self._is_deferred = False
            try:
                self._run_dir = RunDirectory(self._requested_path, self._stored_test(), self._plan)
            except RunDirectoryError as error:
                self.unwritten += (str(error),)
            for event in events:
                self.write(event)
        data: dict[str, object] = {"verdicts": checked.verdicts, "beyond": None}
        if checked.graded:  # "beyond" lists the weaker guarantees that the history still satisfies.
            data["beyond"] = as_data(checked.graded)
        self._write(
            lambda run_dir: run_dir.write_json(RESULTS, asdict(results_of(record, history, checked.verdicts)) | data)
        )

    def write_remaining(
        self,
        record: RunRecord,
        checked: Verdicts,
        finished: FinishedRun,
        servers: ServerRecord | None,
        checkers: Sequence[Checker],
        trace: Trace | None,
    ) -> None:
        """Write the remaining files, the most important first. Ctrl-C skips those not yet written."""
        if self._run_dir is None:
            return
        runtime_record = finished.runtime
        effects = {effect.unit: effect for effect in finished.effects}
        units = {unit.fault.unit: unit for unit in finished.summary.units}
        fault_rows = [
            {"fault": fault, "unit": units.get(fault.unit), "effect": effects[fault.unit]} for fault in finished.faults
        ]
        try:
            INTERRUPTS.raise_if_pending()
            self._complete_journal(finished.history)
            if files_read := finished.files_read:
                self._write(lambda run_dir: run_dir.update_test(with_inputs(run_dir.recorded, files_read)))
            if runtime_record.spans:  # The history has more exact times than the journal.
                self._write(lambda run_dir: run_dir.write(HISTORY, jsonl.write(finished.history).decode()))
            compressed = runtime_record.trace.compressed
            run = CheckedRun(record, finished.history, checked.verdicts, servers, trace)
            page = report_of(self._stored_test().test, run, checkers)
            self._write(lambda run_dir: run_dir.write(REPORT, page))
            self._write(lambda run_dir: run_dir.write_lines(FAULTS, fault_rows))
            if trace is not None:
                self._write(lambda run_dir: run_dir.write_bytes(TRACE, [trace_bytes(trace)]))
            if servers is not None:
                self._write(lambda run_dir: run_dir.write_lines(SERVERS, [servers]))
            self._write(lambda run_dir: run_dir.write_logs(runtime_record.logs))
            if calls := runtime_record.trace.calls():
                self._write(lambda run_dir: run_dir.write_bytes(CALLS, [calls]))
            if compressed:
                self._write(lambda run_dir: run_dir.write_bytes(COMPRESSED_EVENTS, compressed))
            else:
                self._write(lambda run_dir: run_dir.write_lines(EVENTS, runtime_record.trace.events()))
        except KeyboardInterrupt:
            self.interrupted = True
            self.unwritten += ("interrupted before all files were written",)
        # A deterministic run has an event hash. If it was written beside an identical run, merge the two directories.
        if record.event_log and not self.unwritten:
            self._run_dir.journal.close()
            with INTERRUPTS.deferred():
                self._run_dir.merge()

    def _complete_journal(self, history: History) -> None:
        """Write the whole history if the journal failed, because disk space may be available again."""
        if self._run_dir is None or not self._journal_error:
            return
        try:
            self._run_dir.write(HISTORY, jsonl.write(history).decode())
        except RunDirectoryError:
            self.unwritten += (self._journal_error,)

    def _write(self, write: Callable[[RunDirectory], None]) -> None:
        if self._run_dir is None:
            return
        try:
            write(self._run_dir)
        except RunDirectoryError as error:
            if str(error) not in self.unwritten:
                self.unwritten += (str(error),)
