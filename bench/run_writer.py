"""Writes the run directory file by file, so that an error in one file does not lose the other files."""

import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final

from msgspec.structs import asdict, replace

from splitbrain.checkers.checker import Checker
from splitbrain.checkers.verdict import Verdict
from splitbrain.errors import RunDirectoryError
from splitbrain.histories.event import Event
from splitbrain.histories.formats import jsonl
from splitbrain.histories.history import History
from splitbrain.histories.journal import Journal
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.events.schema import Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.model.failure import cause, first_sign
from splitbrain.reports.model.record import RunRecord
from splitbrain.reports.model.server_record import ServerRecord
from splitbrain.reports.trace.storage import TRACE, trace_bytes
from splitbrain.support.interrupts import INTERRUPTS

from .checking.finished_run import FinishedRun
from .checking.stages import Verdicts
from .definition.catalogue import is_solution
from .definition.test import Test, run_id
from .exit_codes import exit_code_for
from .runner.replay_command import replay_command
from .storage.file_names import CALLS, COMPRESSED_EVENTS, COST, EVENTS, FAULTS, SERVERS
from .storage.run_directory import HISTORY, REPORT, RESULTS, Cost, Results, RunDirectory, StoredTest, read_record

FORMAT: Final = 2
"""The format of `results.json`."""


def results_of(record: RunRecord, history: History, verdicts: Sequence[Verdict]) -> Results:
    """The results of a run, as they are stored."""
    run = CheckedRun(record, history, verdicts)
    sign = first_sign(run)
    return Results(
        format=FORMAT,
        record=record,
        operations=len(history),
        cause=cause(run),
        violation=run.violation,
        origin=sign.origin if sign else None,
    )


def with_inputs(recorded: StoredTest, files_read: Sequence[str]) -> StoredTest:
    """Add the project files that the run has read to its `test.json`."""
    from .definition.input_files import input_hashes  # A run that is not saved does not need it.

    inputs = input_hashes(recorded.test, files_read)
    return replace(recorded, provenance=replace(recorded.provenance, inputs=inputs))


def write_finished(
    wanted: Path,
    recorded: StoredTest,
    plan: Plan,
    record: RunRecord,
    history: History,
    verdicts: Sequence[Verdict],
    checkers: Sequence[Checker],
) -> tuple[Path, RunRecord]:
    """Write the history, the results and the report of a run that is over. Returns its directory and its record."""
    place = RunDirectory(wanted, recorded, plan)
    if recorded.test.plan or recorded.test.requests:  # No command line can hold these.
        record = replace(record, command=replay_command(place.path))
    place.journal.close()
    place.write_bytes(HISTORY, [jsonl.write(history)])
    place.write_json(RESULTS, asdict(results_of(record, history, verdicts)) | {"verdicts": verdicts, "beyond": None})
    place.write(REPORT, report_of(recorded.test, CheckedRun(record, history, verdicts), checkers))
    return place.path, record


def report_of(test: Test, run: CheckedRun, checkers: Sequence[Checker], smallest: CheckedRun | None = None) -> str:
    """The page of a run. That of a lab solution is redacted, because students and teachers pass such pages around."""
    from splitbrain.reports.html.run_page import render  # Most runs of a series are not kept, and do without Jinja.
    from splitbrain.reports.html.viewer.redaction import without_solution

    to_shrink = "" if smallest or test.requests else run_id(test)  # Only a shrunk run has fixed requests.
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
    """Keeps a run in a directory of its own; nothing if none is `wanted`. With `late`, only what does not pass is kept.

    To be used in a `with` statement. `unwritten` says which files could not be written, and why.
    """

    def __init__(self, wanted: Path | None, recorded: Callable[[], StoredTest], plan: Plan, *, late: bool) -> None:
        self.unwritten: tuple[str, ...] = ()
        self.interrupted = False
        self._wanted = wanted
        self._recorded = recorded
        self._plan = plan
        self._late = late
        self._unrecorded = ""
        self._place = None if wanted is None or late else RunDirectory(wanted, recorded(), plan)

    def __enter__(self) -> "RunWriter":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._place is not None:
            self.close()
            if error is not None:
                self._place.remove_if_empty()
                if self._place.has_events():
                    history = self._place.path / HISTORY
                    error.add_note(f"the recorded history is saved; check it with: {replay_command(history, 'check')}")

    @property
    def path(self) -> Path | None:
        """The directory."""
        return None if self._place is None else self._place.path

    @property
    def keeps(self) -> bool:
        """Whether the run is to be kept, if not already now."""
        return self._wanted is not None

    @property
    def journal(self) -> Journal | None:
        """Where events are written while they happen. Where that fails, the run goes on without."""
        return None if self._place is None else self

    def write(self, event: Event) -> None:
        """Write the event to the journal, as long as it can be written."""
        if self._place is not None and not self._unrecorded:
            try:
                self._place.journal.write(event)
            except RunDirectoryError as error:
                self._unrecorded = str(error)

    def close(self) -> None:
        """Nothing more happens."""
        if self._place is not None:
            self._place.journal.close()

    def discard(self) -> None:
        """Remove the directory, and write nothing more."""
        if self._place is not None:
            self.close()
            shutil.rmtree(self._place.path, ignore_errors=True)
            self._place = None

    def logs(self) -> Path | None:
        """The directory for what nodes log, for worlds that write it themselves."""
        return None if self._place is None else self._place.logs()

    def cost(self, cpu_seconds: float) -> None:
        """Write what a repeat will cost."""
        self._write(lambda place: place.write_json(COST, Cost(round(cpu_seconds, 2))))

    def with_own_command(self, record: RunRecord) -> RunRecord:
        """The record with the command for this directory, if the wanted one has another run or an incomplete one."""
        wanted, path = self._wanted, self.path
        if wanted is None or path is None or path == wanted or record.command != replay_command(wanted):
            return record
        there = read_record(wanted)
        is_same = there is not None and there.event_log == record.event_log and (wanted / FAULTS).exists()
        return record if is_same else replace(record, command=replay_command(path))

    def results(self, record: RunRecord, judged: Verdicts, history: History, events: Sequence[Event]) -> None:
        """Write what is known by now; again when more is."""
        if self._late and self._wanted is not None and self._place is None and exit_code_for(record.grade):
            self._late = False
            try:
                self._place = RunDirectory(self._wanted, self._recorded(), self._plan)
            except RunDirectoryError as error:
                self.unwritten += (str(error),)
            for event in events:
                self.write(event)
        data: dict[str, object] = {"verdicts": judged.verdicts, "beyond": None}
        if judged.graded:
            from splitbrain.checkers.consistency.grading import as_data  # Only an invalid history is graded.

            data["beyond"] = as_data(judged.graded)
        self._write(
            lambda place: place.write_json(RESULTS, asdict(results_of(record, history, judged.verdicts)) | data)
        )

    def rest(
        self,
        record: RunRecord,
        judged: Verdicts,
        played: FinishedRun,
        servers: ServerRecord | None,
        checkers: Sequence[Checker],
        trace: Trace | None,
    ) -> None:
        """Write everything else, what matters most first. Ctrl-C ends that."""
        if self._place is None:
            return
        world, effects = played.world, {effect.unit: effect for effect in played.effects}
        units = {unit.fault.unit: unit for unit in played.summary.units}
        rows = [
            {"fault": fault, "unit": units.get(fault.unit), "effect": effects[fault.unit]} for fault in played.faults
        ]
        try:
            INTERRUPTS.hear()
            self._complete_journal(played.history)
            if files_read := world.trace.files_read():
                self._write(lambda place: place.update_test(with_inputs(place.recorded, files_read)))
            if world.spans or played.is_revised:  # The checked history has other times or outcomes than the journal.
                self._write(lambda place: place.write(HISTORY, jsonl.write(played.history).decode()))
            compressed = world.trace.compressed
            run = CheckedRun(record, played.history, judged.verdicts, servers, trace)
            page = report_of(self._recorded().test, run, checkers)
            self._write(lambda place: place.write(REPORT, page))
            self._write(lambda place: place.write_lines(FAULTS, rows))
            if trace is not None:
                self._write(lambda place: place.write_bytes(TRACE, [trace_bytes(trace)]))
            if servers is not None:
                self._write(lambda place: place.write_lines(SERVERS, [servers]))
            self._write(lambda place: place.write_logs(world.logs))
            if calls := world.trace.calls():
                self._write(lambda place: place.write_bytes(CALLS, [calls]))
            if compressed:
                self._write(lambda place: place.write_bytes(COMPRESSED_EVENTS, compressed))
            else:
                self._write(lambda place: place.write_lines(EVENTS, world.trace.events()))
        except KeyboardInterrupt:
            self.interrupted = True
            self.unwritten += ("interrupted before all files were written",)
        if record.event_log and not self.unwritten:
            self._place.journal.close()
            with INTERRUPTS.held():
                self._place.merge()

    def _complete_journal(self, history: History) -> None:
        """Write the whole history if its journal could not be: there may be space again."""
        if self._place is None or not self._unrecorded:
            return
        try:
            self._place.write(HISTORY, jsonl.write(history).decode())
        except RunDirectoryError:
            self.unwritten += (self._unrecorded,)

    def _write(self, write: Callable[[RunDirectory], None]) -> None:
        if self._place is None:
            return
        try:
            write(self._place)
        except RunDirectoryError as error:
            if str(error) not in self.unwritten:
                self.unwritten += (str(error),)
