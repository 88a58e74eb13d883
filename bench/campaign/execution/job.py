"""Defines a job, the unit of work of a worker process, and runs it.

1. Run the test, after its short run if it has one. If it fails (`found_by` names the failed checks), report
   that at once: later steps can take minutes.
2. If a search chose the faults, *localize* the failure: rerun with fewer faults, to find its crash point or race.
3. Shrink the failure, or find the kinds of faults that it needs, if the job asks for that.
4. Summarize the full `RunResult` as a `ResultRow`, which is small enough to send and store.

An `Investigation` performs the reruns of steps 2 and 3, and collects those that fail in a different way.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace as changed
from enum import Enum, auto
from functools import partial
from math import inf
from pathlib import Path
from shutil import copytree, rmtree
from typing import Final

import msgspec
from msgspec.structs import asdict, replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import ContractError
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.fault_kinds import kinds_of
from splitbrain.reports.formatting.labels import verdict_label
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.handlers import HandlerCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.causes import in_cause_wording
from splitbrain.reports.model.failure import (
    cause,
    failure_of_crash,
    failures_of,
    faults_before_failure,
    underlying_failure,
)
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.reports.model.record import Crash
from splitbrain.support.processor_time import processor_time
from splitbrain.support.tracebacks import line_of
from splitbrain.systems.mode_names import to_stored_mode

from ...checking.runs.declarations import excluding_advice
from ...checking.runs.inconclusive import TRY_OTHER_SEEDS
from ...definition.catalogue import caching_compose_files, declared_name
from ...definition.choices import with_choices
from ...definition.input_files import input_hashes
from ...definition.recorded_walk import repeats_walk
from ...definition.test import Test
from ...investigation import Investigation
from ...pipeline.run import Progress, Recording, RunResult, run, store
from ...pipeline.run_settings import Annotations
from ...regression.stored_test import run_controlled
from ...runner.replay_command import command, replay_command
from ...runtimes.crashes.crash import message_with_line, origin_of
from ...runtimes.registry import runtime_kind_for
from ...search.cost_accounting import work_of
from ...search.knob_choice import with_knobs, without_knobs
from ...search.run_coverage import coverage_of
from ...search.search_run import SearchRun
from ...search.strategies import search_run_of
from ...setup.setup import setup_of
from ...storage.run_directory import LOGS, run_path
from ...time_budget import OutOfTime, TimeBudget
from ...verdict_guard import VerdictGuard
from .confirmation import TIME_LIMIT_FACTOR, Confirmation, FailureToConfirm, confirm
from .row import ERROR, NOT_STARTED, Arcs, FailureFields, RerunRow, ResultRow
lazy from ...shrinking.shrinker import shrink_to_required_kinds
lazy from ...shrinking.stored_run import shrink_and_save
lazy from .code_coverage import traced

WARNINGS_FOLDER: Final = "warnings"
OUT_OF_TIME: Final = "the campaign ran out of time"


class JobPurpose(Enum):
    """What a job does beyond running its test."""

    RUN = auto()
    SHRINK = auto()
    FIND_FAULT_KINDS = auto()
    CONFIRM_FIX = auto()


class Job(msgspec.Struct, frozen=True, kw_only=True):
    """A test to run, with its storage settings and limits.

    Attributes:
        number: The job's index in its plan, or a number outside it for a rerun (see `is_planned`).
        directory: Where to save the run. A simulated run that passes is saved only with `keep_valid`.
        keep_data: As for `splitbrain.run`, like `pcap`.
        coverage: Whether to record the branch coverage of the system's code in the result row.
        budget: The checker's limits: seconds, search states and bytes.
        shrink_seconds: The CPU time limit for shrinking a saved failure.
        short_trace: As for `splitbrain.run`. Campaigns leave it unset.
        wall_seconds: The approximate time limit of the job. Localization and shrinking stop early to meet it.
        localizes: Whether to localize the failure of a search run, and replace the run with the simplest failing one.
        skip_localization: The keys of failures for which localization is skipped.
        fixed: The test fields that the user set explicitly.
        effort: The search's cost record for this run.
    """

    number: int = 0
    test: Test
    directory: str | None = None
    keep_valid: bool = False
    keep_data: bool = False
    pcap: bool = False
    coverage: bool = False
    budget: tuple[float | None, int | None, int | None] = (None, None, None)
    shrink_seconds: float = 0.0
    short_trace: bool | msgspec.UnsetType = msgspec.UNSET
    wall_seconds: float | None = None
    localizes: bool = msgspec.field(default=False, name="blames")
    skip_localization: tuple[str, ...] = msgspec.field(default=(), name="unplaced")
    holding_dir: str | None = msgspec.field(default=None, name="held_in")
    """Where a job without a `directory` stores its failure immediately, in case the campaign ends before saving it."""
    fixed: tuple[str, ...] = ()
    effort: SearchCost | None = None
    drawn_knobs: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The names of the test's options that the search has drawn."""
    is_stored: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether it reruns a stored test, which gets the search's control runs."""
    runs_dir: str | msgspec.UnsetType = msgspec.UNSET
    """Where a job without a `directory` saves the control runs that explain a failure."""
    saved_warnings: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The keys of the warnings that have a saved run. If set, a pass with another warning is saved in `runs_dir`."""
    short_test: Test | msgspec.UnsetType = msgspec.UNSET
    """A short run that comes first. It replaces `test` if it fails, and is otherwise only announced."""
    skips_diagnosis: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether a failure of external programs gets only the reruns that decide its verdict and record its trace."""
    kinds_seconds: float | msgspec.UnsetType = msgspec.UNSET
    """The CPU time limit for finding the `required_kinds` of its failure."""
    confirms: FailureToConfirm | msgspec.UnsetType = msgspec.UNSET
    """An earlier failure of `test`. The job then also runs variations, to confirm that it is gone."""

    @property
    def purpose(self) -> JobPurpose:
        """A job has at most one of `shrink_seconds`, `kinds_seconds` and `confirms`."""
        if self.shrink_seconds:
            return JobPurpose.SHRINK
        if self.kinds_seconds:
            return JobPurpose.FIND_FAULT_KINDS
        return JobPurpose.CONFIRM_FIX if self.confirms else JobPurpose.RUN

    def time_limit(self, run_seconds: float) -> float:
        """Return the job's CPU time limit, given that of one run."""
        factor = TIME_LIMIT_FACTOR if self.purpose is JobPurpose.CONFIRM_FIX else 1
        return factor * run_seconds + self.shrink_seconds + (self.kinds_seconds or 0)

    @property
    def diagnoses(self) -> bool:
        return not (self.skips_diagnosis and runtime_kind_for(self.test).is_expensive)

    @property
    def is_real_time(self) -> bool:
        """Whether the job needs the machine to itself. In real time, other load causes timeouts."""
        return not runtime_kind_for(self.test).is_deterministic


@caching_compose_files()
def run_job(
    job: Job,
    progress: Callable[[Progress], None] | None = None,
    on_result: Callable[[RunResult], None] | None = None,
    early: Callable[[ResultRow], None] = lambda _: None,
    on_note: Callable[[str], None] = lambda _: None,
) -> ResultRow:
    """Run the job in this process. A system that fails to start, or an interrupted run, also produces a row.

    `on_result` receives the final result, if there is one. `early` receives a failure's row as soon as it is known, and
    again when it changes. `on_note` receives the verdict of a short run that did not fail. Until a failure is known,
    other errors propagate as in `splitbrain.run`.
    """
    runner = _JobRunner(job, progress, early, on_note)
    if not job.coverage:
        return runner.execute(on_result)
    arcs: Arcs = {}
    with traced(job.test, arcs):
        row = runner.execute(on_result)
    return replace(row, arcs=arcs)


class _JobRunner:
    """The state of a running job."""

    def __init__(
        self,
        job: Job,
        progress: Callable[[Progress], None] | None,
        early: Callable[[ResultRow], None],
        on_note: Callable[[str], None],
    ) -> None:
        self._on_note = on_note
        self._short_result: RunResult | None = None
        self._job = job
        self._progress = progress
        self._early = early
        self._started = time.time()
        self._start_monotonic = time.monotonic()
        self._start_cpu = processor_time()
        self._result: RunResult | None = None
        self._handlers: HandlerCoverage | None = None  # of all its runs, including those that the search discards
        self._search_run: SearchRun | None = None
        self._investigation = Investigation(progress=progress, budget=Budget(*job.budget))
        self._confirmation: Confirmation | None = None
        self._warning_dir: str | msgspec.UnsetType = msgspec.UNSET
        self._set_aside: dict[Origin | None, RunResult] = {}  # a confirmation's first run with each other failure

    def execute(self, on_result: Callable[[RunResult], None] | None) -> ResultRow:
        """Run, localize and shrink. Once the run has failed, an error in a later step only adds a note."""
        job = self._job
        shrink_note = ""
        other_failures: list[RunResult] = []
        required_faults = None
        # After a failure, the guard suppresses exceptions and Ctrl-C, and describes them in its `notes`.
        guard = VerdictGuard("locating and tracing the failure", self._has_failed)
        try:
            with guard:
                result = self._run_and_localize()
                self._result = self._save_if_warned(result)
                if job.purpose is JobPurpose.SHRINK:
                    shrink_note = _shrink(job, result, time.monotonic() - self._start_monotonic, self._investigation)
                elif job.purpose is JobPurpose.FIND_FAULT_KINDS and result.found_by:
                    required_faults = _required_faults(job, result, self._investigation)
        except ContractError as error:
            return self._timed(_startup_error_row(self._job_as_run(), error))
        assert self._result is not None
        with guard:
            other_failures = self._investigation.other_failures(self._result, self._result.directory)
        if self._search_run is not None:
            other_failures += self._search_run.unconfirmed
        other_failures += self._set_aside.values()

        result = changed(
            self._result,
            unwritten=(*self._result.unwritten, *guard.notes),  # These become the row's warnings.
            interrupted=self._result.interrupted or guard.interrupted,
        )
        if on_result is not None:
            on_result(result)
        row = replace(
            self._row(result),
            warning_dir=self._warning_dir,
            others=tuple(_secondary_failure_row(self._job_as_run(), other) for other in other_failures)
            or msgspec.UNSET,
        )
        if required_faults is not None:
            exclusion = excluding_advice(setup_of(result.test), required_faults)
            row = replace(row, required_kinds=kinds_of(required_faults), exclusion=exclusion or msgspec.UNSET)
        if job.purpose is JobPurpose.SHRINK:
            row = replace(row, shrinking="; ".join(guard.notes) or shrink_note)
        return row

    def _run_and_localize(self) -> RunResult:
        if isinstance(self._job.short_test, Test):
            self._run_short_test(self._job.short_test)
        job = self._job
        runs_dir = Path(job.runs_dir) if job.runs_dir else None
        if isinstance(job.confirms, FailureToConfirm):
            return self._confirm(job.confirms, runs_dir)
        if not job.localizes:
            run_test = partial(self._run, directory=job.directory, on_result=self._on_verdict)
            return run_controlled(job.test, run_test, runs_dir) if job.is_stored else run_test(job.test)
        search_run_type = search_run_of(job.test, job.effort)
        folder = None if job.directory is None else Path(job.directory).parent
        search = search_run_type(self._run_unsaved, self._investigation, self._on_verdict, folder, runs_dir)
        self._search_run = search
        search.effort = job.effort or search.effort
        search.knobs = {name: value for name, value in job.test.options if name in (job.drawn_knobs or ())}
        search.execute(with_choices(job.test, search.effort.sizes))
        if job.diagnoses:
            search.wall_seconds = job.wall_seconds or inf
            search.localize(job.skip_localization)
        else:
            search.guess_location()
        search.save(self._rerun_and_save)
        return search.result

    def _save_if_warned(self, result: RunResult) -> RunResult:
        """Save a passing run with a new warning. A search's run depends on earlier ones, so no seed reproduces it."""
        job = self._job
        if job.saved_warnings is msgspec.UNSET or not (job.runs_dir and result.record.warnings):
            return result
        if _row(job, result, None).warnings_of_pass.keys() <= {*job.saved_warnings}:
            return result
        saved = store(result, run_path(Path(job.runs_dir), WARNINGS_FOLDER, result.test))
        if result.directory and saved.directory:  # A real-time run has written its logs itself.
            with suppress(OSError):
                copytree(result.directory / LOGS, saved.directory / LOGS, dirs_exist_ok=True)
        self._warning_dir = str(saved.directory) if saved.directory else msgspec.UNSET
        return changed(result, unwritten=saved.unwritten, interrupted=saved.interrupted)

    def _confirm(self, failure: FailureToConfirm, runs_dir: Path | None) -> RunResult:
        """Return the test's run, or else the variation that still has the failure."""
        test = self._job.test
        time_budget = TimeBudget(wall_seconds=self._job.wall_seconds or inf)
        recorded: list[RunResult] = []

        def run_first(test: Test) -> RunResult:
            recorded.append(self._run(test, None))
            return recorded[-1]

        def on_variation(number: int, total: int) -> Callable[[Progress], None] | None:
            time_budget.require(0)
            show = self._progress
            return show and (lambda update: show(update.within(f"variation {number} of {total}")))

        def set_aside(result: RunResult) -> None:
            other = underlying_failure(result)
            self._set_aside.setdefault(other.origin if other else None, result)

        try:
            assessment = confirm(test, failure, run_first, runs_dir, on_variation, set_aside)
        except OutOfTime:
            self._confirmation = Confirmation("out of time")
            return recorded[0]
        self._confirmation = Confirmation.of(assessment, failure)
        return assessment.result

    def _run_short_test(self, test: Test) -> None:
        """Announce the run's verdict, or else make it the job's run."""
        planned = self._job
        # Replace the job first, so that an error at the start is not blamed on the planned run's knobs.
        self._job = replace(planned, test=test, localizes=True, effort=SearchCost("aimed"), drawn_knobs=msgspec.UNSET)
        result = self._run_unsaved(test)
        if permits_pass(result.record):
            verdict = f"{verdict_label(result.grade)}, {result.record.summary if result else result.record.sentence}"
            self._on_note(f"short first run of {declared_name(test.system)}: {verdict}")
            self._job = planned
        else:
            self._short_result = result

    def _run_unsaved(self, test: Test) -> RunResult:
        """Run a test for the search. After a failure, this is a control run without the search's risky settings."""
        if self._short_result is not None and self._short_result.test == test:  # It has run already.
            return self._short_result
        result = run(test, None, self._progress_of("with default sizes"), Budget(*self._job.budget))
        self._add_handlers(result.handlers)
        return result

    def _add_handlers(self, handlers: HandlerCoverage | None) -> None:
        if handlers is not None:
            self._handlers = handlers | (self._handlers or HandlerCoverage())

    def _rerun_and_save(self, result: RunResult, directory: Path) -> RunResult:
        record = result.record
        recording = Recording(
            result.test.plan,
            record.command if result.test.plan is None else replay_command(directory),
            attempt_log=record.event_log,
            annotations=Annotations(warnings=record.warnings, ignored=record.ignored),
        )
        return self._run(result.test, str(directory), recording)

    def _run(
        self,
        test: Test,
        directory: str | None,
        recording: Recording | None = None,
        on_result: Callable[[RunResult], None] | None = None,
    ) -> RunResult:
        job = self._job
        return run(
            test,
            directory,
            self._progress_of("to record logs and the trace"),
            Budget(*job.budget),
            job.pcap,
            tell=on_result,
            keep_valid=job.keep_valid,
            keep_data=job.keep_data,
            recording=recording,
            short_trace=job.short_trace is True,
            diagnose=job.diagnoses,
        )

    def _progress_of(self, purpose: str) -> Callable[[Progress], None] | None:
        """Return the progress callback. After a failure, it labels the run as a rerun."""
        return self._investigation.progress_of_rerun(purpose) if self._has_failed() else self._progress

    def _on_verdict(self, result: RunResult) -> None:
        """Record a preliminary result. Store and report a failure now, because the job may never finish."""
        was_reported = self._result is not None and _shows_failure(self._result)
        self._result = result
        try:
            # Store it only once its analysis is complete. Until then, `next` names the pending stage.
            if (holding_dir := self._job.holding_dir) and _shows_failure(result) and not result.next:
                rmtree(holding_dir, ignore_errors=True)
                store(result, Path(holding_dir))
        finally:
            if was_reported or _shows_failure(result):  # A result that withdraws an earlier failure is reported too.
                self._early(self._row(result))

    def _has_failed(self) -> bool:
        return self._result is not None and bool(self._result.found_by)

    def _row(self, result: RunResult) -> ResultRow:
        job, search = self._job_as_run(), self._search_run
        row = _row(job, result, search.coverage if search else coverage_of(result))
        row = replace(row, inputs=input_hashes(result.test, result.files_read) or msgspec.UNSET)
        self._add_handlers(result.handlers)
        self._add_handlers(search.handlers if search else None)
        row = replace(row, handlers=self._handlers or msgspec.UNSET)
        if self._confirmation:
            row = replace(row, confirmation=self._confirmation, variation=result.test)
        if job.effort:
            row = replace(row, effort=search.effort if search else replace(job.effort, work=work_of(result)))
        return self._timed(row)

    def _job_as_run(self) -> Job:
        """Return the job with the knobs that its search run has chosen."""
        job, search = self._job, self._search_run
        if search is None:
            return job
        test = with_knobs(without_knobs(job.test, job.drawn_knobs or ()), search.knobs)
        return replace(job, test=test, drawn_knobs=tuple(search.knobs) or msgspec.UNSET)

    def _timed(self, row: ResultRow) -> ResultRow:
        return replace(
            row,
            started=round(self._started, 3),
            seconds=round(time.monotonic() - self._start_monotonic, 4),
            cpu=round(processor_time() - self._start_cpu, 4),
        )


def _shows_failure(result: RunResult) -> bool:
    return bool(result.found_by or result.record.unconfirmed_failure)


def _startup_error_row(job: Job, error: ContractError) -> ResultRow:
    """A failed start is a setup error, unless a drawn knob causes it."""
    if not (job.drawn_knobs and _starts(without_knobs(job.test, job.drawn_knobs))):
        return row_without_result(job, NOT_STARTED, str(error))
    sentence = f"it did not start: {message_with_line(error)}"
    failure = failure_of_crash(Crash(node="", sentence=str(error), time=0, origin=origin_of(error)))
    return replace(
        row_without_result(job, "crashed", sentence).named_after(FailureFields.of(failure)),
        found_by=(failure.finder,),
        command=command(replace(job.test, plan=None, faults="none")),
    )


def _starts(test: Test) -> bool:
    try:
        return not run(replace(test, plan=None, faults="none", operations=1)).was_stopped
    except ContractError:
        return False


def _secondary_failure_row(job: Job, result: RunResult) -> RerunRow:
    """Build the row of a rerun that failed differently from the original run."""
    row = replace(_row(job, result, None), directory="", effort=msgspec.UNSET)
    return RerunRow(**asdict(row), of=str(job.number), purpose="second", test=result.test)


def _shrink(job: Job, result: RunResult, elapsed_seconds: float, investigation: Investigation) -> str:
    """Shrink a failed run. Return the reason why shrinking was incomplete, or "".

    Time is reserved for tracing and saving the shrunk run, which is faster than it was for the original.
    """
    if not result.found_by or result.directory is None or result.unwritten:
        return "the run could not be saved"
    # Subtract the time already spent, and reserve half as much again.
    seconds_left = inf if job.wall_seconds is None else job.wall_seconds - 1.5 * elapsed_seconds
    if seconds_left <= 0:
        return OUT_OF_TIME
    investigation.time_budget = TimeBudget(job.shrink_seconds, seconds_left)
    smallest, finished = shrink_and_save(result, result.directory, investigation)
    if finished:
        return "" if smallest is not None else "no shrink attempt failed in the same way"
    return OUT_OF_TIME if seconds_left < job.shrink_seconds else f"--shrink-time {job.shrink_seconds:g}s is too short"


def _required_faults(job: Job, result: RunResult, investigation: Investigation) -> list[Effect] | None:
    """Return the faults of a run with only the kinds that the failure needs, or None if none was found."""
    investigation.time_budget = TimeBudget(job.kinds_seconds or inf, job.wall_seconds or inf)
    smallest = shrink_to_required_kinds(result, investigation)
    return None if smallest is None else faults_before_failure(smallest)


def row_without_result(job: Job, grade: str, sentence: str) -> ResultRow:
    """Build the row of a job that produced no run result."""
    test = job.test
    return ResultRow(
        number=job.number,
        system=test.system,
        workload=test.workload,
        faults=test.faults,
        bug=test.bug,
        options=test.options,
        drawn_knobs=job.drawn_knobs,
        world=to_stored_mode(test.mode),
        servers=test.servers,
        seed=test.seed,
        grade=grade,
        cause=f"{grade}: {normalize_message(in_cause_wording(sentence))}",
        sentence=sentence,
        command=command(test),
        plan=test.plan,
        effort=job.effort or msgspec.UNSET,
    )


def internal_error_row(job: Job, error: Exception) -> ResultRow:
    """Build the row for an internal error in Splitbrain."""
    return row_without_result(job, ERROR, f"{type(error).__name__}: {error} ({line_of(error)})")


def _further_failures(result: RunResult) -> tuple[FailureFields, ...]:
    """A crash may explain why its run did not recover, but not a wrong response or a different crash."""
    crash = underlying_failure(result)
    if crash is None or crash.kind != "crash":
        return ()
    independent = (failure for failure in failures_of(result) if failure.kind in ("answer", "crash"))
    return tuple(FailureFields.of(failure) for failure in independent if failure.origin != crash.origin)


def _row(job: Job, result: RunResult, sites: RunCoverage | None) -> ResultRow:
    record = result.record
    passed = record.grade == "valid"
    row = row_without_result(job, record.grade, record.sentence.replace(TRY_OTHER_SEEDS, ""))
    if failure := underlying_failure(result):
        row = row.named_after(FailureFields.of(failure))
        if failure.kind == "answer":
            row = replace(row, fault_kinds=kinds_of(faults_before_failure(result)))
    return replace(
        row,
        options=result.test.options,
        servers=result.test.servers,
        seed=result.test.seed,
        cause=cause(result),
        found_by=result.found_by,
        operations=len(result.history.operations),
        faults_hit=sum(effect.count > 0 for effect in record.effects),
        command="" if passed and result.test.plan else record.command,
        directory="" if result.directory is None else str(result.directory),
        warnings=result.unwritten,
        tested=record.tested,
        assertions=record.assertions,
        run_warnings=record.warnings,
        doubts=record.doubts,
        caveats=record.caveats,
        reason_code=record.reason_code,
        ignored=record.ignored,
        unconfirmed_failure=record.unconfirmed_failure,
        traceback=record.traceback or msgspec.UNSET,
        further_failures=_further_failures(result) or msgspec.UNSET,
        sites=sites,
        plan=None if passed else result.test.plan,
        requests=result.test.requests if repeats_walk(result.test) and not passed else msgspec.UNSET,
    )
