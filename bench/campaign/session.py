"""Runs a campaign's jobs, stores their results and shows the progress. Each `--resume` starts another such session.

1. Rerun the failures of earlier campaign runs, and confirm the fixes of those that no longer fail.
2. Run the planned tests. The tally puts equal failures in one *bucket*, and keeps the simplest runs as its *examples*.
   Then diagnose the postponed failures, save one passing run of each system that did not fail, and print the table.
3. Save and shrink the examples.

Planned jobs are numbered from 0, and the reruns of step 1 have negative numbers. A job sends an *early* row as
soon as it fails, and a final row after analyzing the failure. If that analysis hits a different failure, this is a
*secondary failure* (`row.others`).
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from math import inf
from pathlib import Path
from shutil import rmtree
from typing import Final

from msgspec import UNSET
from msgspec.structs import asdict, replace

from splitbrain.checkers.anomaly_names import anomaly_name
from splitbrain.errors import RunDirectoryError
from splitbrain.reports.formatting.text import pluralize, printable
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.reason_codes import PARTIAL_WORKLOAD
from splitbrain.reports.terminal.line import Line
from splitbrain.support.interrupts import INTERRUPTS

from ..checking.decision import Explanation, Observed, decide
from ..runtimes.registry import runtime_kind_for
from ..search.search_run import LOCALIZATION_SECONDS
from ..secondary_failures import PARTIAL_WORKLOAD_WARNING
from ..storage.file_names import RERUNS
from ..storage.run_directory import LOGS, run_path
from .execution.early_verdicts import EarlyVerdicts, early_sentence, is_certain, logs_notice
from .execution.job import OUT_OF_TIME, Job, JobPurpose
from .execution.loop import TICK_SECONDS, Executor, run_jobs
from .execution.plan import is_planned
from .execution.postponed_failures import PostponedFailures
from .execution.row import RerunRow, ResultRow
from .execution.search_jobs import SearchJobs
from .execution.store import RowWriter, holding_path, read_rows
from .grouping.examples import ExampleSaver, move_example, remove_replaced_examples
from .grouping.signature import FailureSignature, requirement_of
from .output import terminal
from .screen import ProgressLine, Screen
from .tracking.campaign_run import CampaignRun
from .tracking.reruns import RerunJobs

RERUN_TIME_FRACTION: Final = 0.5
"""The fraction of a campaign's time for the reruns of earlier failures."""
DIAGNOSIS_TIME_FRACTION: Final = 0.25
"""The fraction of the remaining time for one job of a postponed failure."""


class CampaignSession:
    """Runs, stores and reports a campaign's jobs. `campaign_run` must already have counted the stored results."""

    def __init__(
        self,
        campaign_run: CampaignRun,
        store: RowWriter,
        saver: ExampleSaver,
        search: SearchJobs,
        max_failures: int | None,
        early: EarlyVerdicts,
        screen: Screen,
    ) -> None:
        self._campaign_run = campaign_run
        self._early = early
        early.show = self._show_early
        self._announced: set[tuple[str, Origin | str | None, bool]] = set()
        """The (system, origin, is certain) of each failure that was printed before it was counted."""
        self._plan = campaign_run.plan
        self._store = store
        self._tally = tally = campaign_run.tally
        self._reruns = RerunJobs(campaign_run)
        self._postponed = PostponedFailures()
        self._may_postpone = True
        self._has_requirements = any(map(requirement_of, campaign_run.metadata.known))
        """Whether the required faults of a violation can decide the exit code."""
        self._shown_logs: set[int] = set()
        self._done = set[int]()
        self.inputs: dict[str, str] = {}  # the hashes of the project files that runs have read
        for row in read_rows(campaign_run.directory):  # Catch up with earlier sessions.
            self.inputs |= row.inputs or {}
            search.on_result(row)
            self._done.add(row.number)

        self._jobs: dict[int, Job] = {}
        """The jobs as the search planned them, by number: those still running, and those of passing examples."""
        self._shrink_notes: dict[int, str] = {}
        """The reason why each example was not fully shrunk, by job number."""
        self._max_failures = max_failures
        self._saver = saver
        self._search = search
        self._tests_ended: float | None = None
        self._has_shown_table = False
        self.problem = ""
        self._earlier_seconds = tally.elapsed_seconds
        self._earlier_runs = tally.count
        self._started_at = time.monotonic()
        self._screen = screen

    def plan_line(self, where: str) -> str:
        """Return the line that announces the campaign plan."""
        done = len(self._done)
        size = self._plan.size
        tests = len(self._plan.tests)
        extent = (
            f"{size:,} run{'' if size == 1 else 's'}"
            if size is not None
            else f"seeds from {self._plan.tests[0].test.seed} for {terminal.rounded_duration(self._plan.seconds or 0)}"
        )
        resumed = f", {done:,} already done" if done else ""
        configurations = f", {tests} configurations" if tests > 1 else ""
        return f"campaign {self._campaign_run.metadata.name}: {extent}{resumed}{configurations}, {where}"

    def run(self, executor: Executor) -> bool:
        """Run the remaining jobs, and save examples. Return True after Ctrl-C or a lost cluster.

        If results can no longer be written, stop and set `problem`.
        """
        self._progress_line = ProgressLine(self._screen, executor, self._tally)
        try:
            # Defer Ctrl-C to the polling callbacks, so that every stored row is also counted.
            with INTERRUPTS.deferred():
                self._run_reruns("rerunning earlier failures", executor, self._reruns.examples())
                self._run_reruns("confirming fixes", executor, self._reruns.confirmations())
                run_jobs(self._tests(), executor, self._on_result, self._may_start_test, self._planned, self._is_ready)
                self._search.save()
                self._tests_ended = self.seconds
                self._diagnose_postponed(executor)
                self._may_postpone = False
                self._save_passing_examples(executor)
                with suppress(OSError):  # A closed pipe must not keep the failures from being saved.
                    self.show_table()
                if self._saver.examples:
                    self._save_examples(executor)
                self._saver.remove_held_runs()
        except KeyboardInterrupt:
            self._count_unfinished()
            return True
        except ConnectionError as error:
            self._screen.warn(str(error))
            self._count_unfinished()
            return True
        except RunDirectoryError as error:
            self.problem = str(error)
        finally:
            self._count_postponed()  # No error may turn a failure into a pass.
        return False

    def show_table(self) -> None:
        """Print the counts of the planned runs, unless they have been printed."""
        if not self._has_shown_table:
            self._screen.show_table(self._tally)
            self._has_shown_table = True

    def shrink_note(self, example: ResultRow) -> str:
        """Return the reason why an example was not fully shrunk, or ""."""
        return self._shrink_notes.get(example.number, "") if self._saver.shrink_seconds else "shrinking was turned off"

    @contextmanager
    def showing_progress(self) -> Iterator[None]:
        """Clear the progress line when the block exits."""
        try:
            yield
        finally:
            self._screen.clear()

    def _tests(self) -> Iterator[Job]:
        for job in self._plan.remaining_jobs(self._done):
            yield from self._postponed.due_jobs()
            yield replace(self._with_storage(job), skips_diagnosis=True)

    def _is_ready(self, job: Job) -> bool:
        return job.number in self._postponed or self._search.is_ready(job)

    def _with_storage(self, job: Job) -> Job:
        """Choose the job's storage. A real-time run cannot be reproduced, so it is saved as it runs."""
        if not job.is_real_time:
            # Simulated runs are saved later, by rerunning them. That is slow for external programs, so their failures
            # are also held in a temporary directory, in case the campaign ends first.
            campaign_dir = self._campaign_run.directory
            job = replace(job, runs_dir=str(campaign_dir.parent))
            is_held = runtime_kind_for(job.test).is_expensive and is_planned(job.number)
            return replace(job, holding_dir=str(holding_path(campaign_dir, job.number))) if is_held else job
        directory = run_path(self._campaign_run.directory.parent, self._campaign_run.directory.name, job.test)
        return replace(job, directory=str(directory))

    def _planned(self, job: Job) -> Job:
        if job.number in self._postponed:
            return self._with_time_limit(job)
        job = self._search.planned(job)
        if self._campaign_run.metadata.known:  # A pattern may quote log lines, which differ in a short run.
            job = replace(job, short_test=UNSET)
        self._jobs[job.number] = job
        return job

    def _with_time_limit(self, job: Job) -> Job:
        left = self._seconds_left()
        if left is None or (job.purpose is JobPurpose.FIND_FAULT_KINDS and self._has_requirements):
            return job
        return replace(job, wall_seconds=DIAGNOSIS_TIME_FRACTION * max(1, left))

    def _diagnose_postponed(self, executor: Executor, deadline: float = inf) -> None:
        """Run the jobs of the postponed failures as far as the time allows, and count all of them."""
        total = len(self._postponed.rows)

        def progress() -> str:
            done = total - len(self._postponed.rows)
            return terminal.step_progress("diagnosing failures", done, total, self.seconds, self._seconds_left())

        def has_time() -> bool:
            self._poll(progress)
            left = self._seconds_left()
            # The job first repeats its run, and the failure must still be saved afterwards.
            needed = 3 * min((row.seconds for row in self._postponed.rows), default=0)
            fits = self.seconds < deadline and (left is None or left > needed)
            return self._has_requirements or (self._postponed.has_time and fits)

        while (jobs := self._postponed.remaining_jobs()) and has_time():  # A localization may lead to a second job.
            run_jobs(jobs, executor, self._on_result, has_time, self._with_time_limit)
        self._count_postponed()

    def _count_postponed(self) -> None:
        with INTERRUPTS.deferred():
            while rows := self._postponed.abandon():  # Counting a row may postpone its secondary failures.
                for row in rows:
                    try:
                        self._count_run(row)
                    except RunDirectoryError as error:
                        self.problem = str(error)

    def _run_reruns(self, step: str, executor: Executor, jobs: Sequence[Job]) -> None:
        """Run the jobs until the campaign has used `RERUN_TIME_FRACTION` of its time."""
        if not jobs:
            return
        deadline = inf if self._plan.seconds is None else RERUN_TIME_FRACTION * self._plan.seconds
        finished: list[int] = []

        def progress() -> str:
            return terminal.step_progress(step, len(finished), len(jobs), self.seconds, self._seconds_left())

        def has_time() -> bool:
            self._poll(progress)
            return self.seconds < deadline

        def with_deadline(job: Job) -> Job:
            return job if deadline == inf else replace(job, wall_seconds=max(TICK_SECONDS, deadline - self.seconds))

        def on_result(row: ResultRow) -> None:
            finished.append(row.number)
            self._count_unless_postponed(self._reruns.as_rerun_row(row))

        run_jobs(map(self._with_storage, jobs), executor, on_result, has_time, with_deadline)
        self._diagnose_postponed(executor, deadline)

    def _show_early(self, row: ResultRow) -> None:
        """Report a search run's failure immediately, because its reruns can take minutes."""
        is_first_run = is_planned(row.number) and row.number not in self._done  # Saving an example repeats its number.
        if is_first_run and row.plan and not row.requests:  # A walk is not localized.
            self._announce(row)

    def _announce(self, row: ResultRow) -> None:
        """Print a failure that is not counted yet, unless a similar one has been printed."""
        announcement = row.system, row.origin or row.unconfirmed_failure, is_certain(row)
        if not self._is_counted(row) and announcement not in self._announced:
            self._announced.add(announcement)
            self._screen.announce(f"{self._tally.name_of(row.system)}: {early_sentence(row)}")
            self._show_logs(row)

    def _show_logs(self, row: ResultRow) -> None:
        held = holding_path(self._campaign_run.directory, row.number)
        if (held / LOGS).is_dir():
            self._shown_logs.add(row.number)
            self._screen.announce(logs_notice(held))

    def _is_counted(self, row: ResultRow) -> bool:
        """Return whether the tally already has a failure with this system and origin."""
        failure = row.system, FailureSignature.of(row).origin
        return any((signature.system, signature.origin) == failure for signature, _ in self._tally.buckets)

    def _count_unfinished(self) -> None:
        """Count the early failures of the jobs that Ctrl-C or a lost cluster aborted."""
        with INTERRUPTS.deferred():
            self._count_postponed()
            for row in self._early.unfinished():
                if is_planned(row.number) and row.number not in self._done:
                    self._count_run(row)

    def _on_result(self, row: ResultRow) -> None:
        if row.number in self._postponed:
            self._on_diagnosis(row)
            return
        self._search.on_result(row)
        job = self._jobs[row.number]
        localizes = self._saver.has_optional_reruns(job) or self._campaign_run.needs_localization(row)
        if localizes and self._postponed.postpone(job, row):
            self._early.discard(row)
        else:
            self._count_unless_postponed(row)

    def _on_diagnosis(self, result: ResultRow) -> None:
        if self._postponed.purpose_of(result.number) is JobPurpose.FIND_FAULT_KINDS:
            row = self._postponed.finish(result)
            self._count_run(row)
            self._handle_secondary_failures(result.others or (), must_count=self._tally.is_known(row))
        else:
            self._count_unless_postponed(self._postponed.finish(result))

    def _count_unless_postponed(self, row: ResultRow) -> None:
        """Count a run, unless a job should first find the kinds of faults that its consistency violation needs."""
        if not self._needs_kinds(row):
            self._count_run(row)
            return
        seconds = LOCALIZATION_SECONDS if self._has_requirements else self._saver.shrink_seconds
        job = replace(self._plan.job_of(row), coverage=False, kinds_seconds=min(LOCALIZATION_SECONDS, seconds))
        if not self._postponed.postpone_for_kinds(job, row, is_needed=self._has_requirements):
            self._count_run(row)
            return
        self._early.discard(row)
        if runtime_kind_for(job.test).is_expensive:
            self._announce(row)

    def _needs_kinds(self, row: ResultRow) -> bool:
        if row.fault_kinds is UNSET or not self._may_postpone or "partial-workload" in row.doubts:
            return False
        if self._tally.is_known(row) or self._plan.job_of(row).is_real_time:
            return False
        is_optional_work = self._saver.shrink_seconds > 0 and not self._campaign_run.repeats_example(row)
        return self._has_requirements or is_optional_work

    def _count_run(self, row: ResultRow) -> None:
        if isinstance(row, RerunRow):
            with RowWriter(self._campaign_run.directory, RERUNS) as store:
                self._count(store, row)
        else:
            self._count_test(row)
        self._count_secondary_failures(row.others or ())

    def _count_test(self, row: ResultRow) -> None:
        self._done.add(row.number)
        # To keep the results file small, a row stores only the inputs and coverage that no earlier row has.
        new_inputs = {path: digest for path, digest in (row.inputs or {}).items() if path not in self.inputs}
        self.inputs |= new_inputs
        row = replace(row, inputs=new_inputs or UNSET, handlers=self._tally.new_handlers(row))
        self._count(self._store, replace(row, sites=self._tally.new_sites(row), arcs=self._tally.new_arcs(row)))
        if all(example.number != row.number for example in self._tally.passing_examples.values()):
            self._jobs.pop(row.number, None)
        examples = (example.number for bucket in self._tally.buckets.values() for example in bucket.examples)
        if row.number not in examples:
            rmtree(holding_path(self._campaign_run.directory, row.number), ignore_errors=True)

    def _handle_secondary_failures(self, reruns: Iterable[RerunRow], *, must_count: bool) -> None:
        """Count or print the different failures in a run's reruns. They are usually the run's own bug again.

        A shrink attempt that had only some of the requests ("partial-workload") counts as an unconfirmed failure.
        """
        for row in reruns:
            announcement = row.system, row.origin, True  # True: the failure is certain.
            is_partial = "partial-workload" in row.doubts
            if must_count and self._is_new_failure(row):
                self._count_secondary_failures([_with_partial_workload(row) if is_partial else row])
            elif row.found_by and self._is_new_failure(row) and announcement not in self._announced:
                self._announced.add(announcement)
                name = self._tally.name_of(row.system)
                doubt = f" ({PARTIAL_WORKLOAD_WARNING})" if is_partial else ""
                self._screen.show([Line(f"Not counted: a rerun of {name} also found: {anomaly_name(row.name)}{doubt}")])

    def _lets_campaign_pass(self, example_number: int) -> bool:
        """Return whether an example is known or has no definite failure. Other failures of its reruns must count."""
        buckets = self._tally.buckets.values()
        own_buckets = [bucket for bucket in buckets if example_number in (run.number for run in bucket.examples)]
        return any(bucket.known or not bucket.failed for bucket in own_buckets)

    def _is_new_failure(self, row: ResultRow) -> bool:
        return not (row.is_discardable or self._is_counted(row))

    def _count_secondary_failures(self, rows: Iterable[RerunRow]) -> None:
        for row in rows:
            self._count_unless_postponed(self._reruns.as_secondary_failure(replace(row, others=UNSET)))

    def _count(self, store: RowWriter, row: ResultRow) -> None:
        """Count and store a row, and announce it if it is the first of its bucket. Delete files that are not kept."""
        is_kept = self._saver.keeps_files_of(row)
        if row.directory and not is_kept:
            rmtree(row.directory, ignore_errors=True)
        saved_name = Path(row.directory).name if row.directory and is_kept else ""
        row = self._campaign_run.with_assumed_kinds(self._tally.with_new_failure_first(row))
        row = replace(row, at=round(self.seconds, 3), directory=saved_name, others=UNSET, further_failures=UNSET)
        self._early.discard(row)
        new_bucket = self._campaign_run.add(row)
        store.write(row)  # The row is counted first, in case the disk is full.
        if new_bucket is not None:
            self._screen.show(terminal.first_occurrence_lines(new_bucket))
            if row.number not in self._shown_logs:
                self._show_logs(row)

    def _save_passing_examples(self, executor: Executor) -> None:
        """Rerun the passing examples to save them. If the system is not deterministic, they may fail, which counts."""
        jobs = {job.number: job for job in self._saver.passing_jobs(self._jobs)}
        finished: set[int] = set()

        def on_result(row: ResultRow) -> None:
            job = jobs[row.number]
            finished.add(row.number)
            self._early.discard(row)
            if row.passed:
                move_example(row, Path(str(job.directory)))
                return
            self._screen.warn(f"seed {row.seed} of {row.system} passed, but its rerun did not: {row.sentence}")
            if not row.is_discardable:
                self._count_secondary_failures([RerunRow(**asdict(row), of="", purpose="second", test=job.test)])
            elif row.directory:
                rmtree(row.directory, ignore_errors=True)

        def progress() -> str:
            step = "rerunning passing examples to save them"
            return terminal.step_progress(step, len(finished), len(jobs), self.seconds, self._seconds_left())

        def poll() -> bool:
            self._poll(progress)
            return True

        run_jobs(jobs.values(), executor, on_result, poll)

    def _save_examples(self, executor: Executor) -> None:
        """Always save one run per anomaly. Shrink it and save more examples as time allows."""
        directory = self._campaign_run.directory
        saver = self._saver
        required, optional = saver.pending_jobs()
        had_results = {row.number for bucket in self._tally.buckets.values() for row in bucket.examples if row.tested}
        durations: list[float] = []
        directories = {job.number: Path(str(job.directory)) for job in (*required, *optional)}
        tests = {job.number: job.test for job in (*required, *optional)}
        to_shrink = {job.number for job in (*required, *optional) if job.purpose is JobPurpose.SHRINK}
        # Each note is replaced when its job ends or time runs out, so this one remains only after an interruption.
        self._shrink_notes = dict.fromkeys(to_shrink, "the campaign was interrupted")

        def on_result(row: ResultRow) -> None:
            # Saving reruns the example, so this run may itself have failed in a different way.
            rerun = RerunRow(**asdict(row), of="", purpose="second", test=tests[row.number])
            must_count = self._lets_campaign_pass(row.number)
            if not (must_count and self._is_new_failure(rerun)):
                move_example(row, directories[row.number])
            self._handle_secondary_failures([rerun, *(row.others or ())], must_count=must_count)
            if row.number in to_shrink:
                to_shrink.remove(row.number)
                # `shrinking` is unset if the job was aborted. Its sentence then says why.
                self._shrink_notes[row.number] = row.shrinking if isinstance(row.shrinking, str) else row.sentence
            durations.append(row.seconds)
            if row.tested is None and row.number in had_results:  # Unlike the original run, the rerun has no result.
                self._screen.show(
                    [Line(printable(f"note: seed {row.seed} of {row.system}, rerun: {row.sentence}"), "unsure")]
                )

        def progress() -> str:
            step = "shrinking and saving examples" if to_shrink else "tracing and saving examples"
            return terminal.step_progress(step, len(durations), len(directories), self.seconds, self._seconds_left())

        def poll() -> bool:
            self._poll(progress)
            return True

        def has_time() -> bool:
            """Return whether there is time for another job as fast as the fastest so far."""
            left = self._seconds_left()
            return poll() and (left is None or left > min(durations, default=0))

        if to_shrink or (directories and self._tally.failures):
            self._screen.set_progress(progress())
        run_jobs(required, executor, on_result, poll, lambda job: saver.with_share(job, required, self._seconds_left()))
        run_jobs(
            optional, executor, on_result, has_time, lambda job: saver.with_share(job, optional, self._seconds_left())
        )
        self._shrink_notes |= dict.fromkeys(to_shrink, OUT_OF_TIME)
        remove_replaced_examples(directory, self._plan, self._tally)

    def _may_start_test(self) -> bool:
        self._poll(self._progress)
        postponed = self._postponed.rows
        if self._max_failures is not None and self._tally.failures + len(postponed) >= self._max_failures:
            return False
        left = self._seconds_left()
        return left is None or left > self._saver.reserved_seconds(postponed) + self._tally.slowest_test_seconds

    def _poll(self, describe_step: Callable[[], str]) -> None:
        """Raise a deferred Ctrl-C, and update the progress line."""
        INTERRUPTS.raise_if_pending()
        self._progress_line.update(describe_step)

    def _seconds_left(self) -> float | None:
        """Return the seconds until the time limit, or None if there is no limit."""
        return None if self._plan.seconds is None else self._plan.seconds - self.seconds

    def _progress(self) -> str:
        seconds = time.monotonic() - self._started_at
        text = terminal.progress(
            self._tally, self._tally.count - self._earlier_runs, self._plan.size, seconds, self._seconds_left()
        )
        failed = {row.number for row in (*self._early.unfinished(), *self._postponed.rows) if row.found_by}
        return f"{text}; {pluralize(len(failed), 'more run')} failed and will be rerun" if failed else text

    @property
    def saving_seconds(self) -> float:
        """The part of `seconds` spent after the tests, on diagnosing, saving and shrinking examples."""
        return 0.0 if self._tests_ended is None else self.seconds - self._tests_ended

    @property
    def seconds(self) -> float:
        """The campaign's elapsed time, including earlier sessions."""
        return self._earlier_seconds + time.monotonic() - self._started_at


def _with_partial_workload(attempt: RerunRow) -> RerunRow:
    """Decide on the failure of a shrink attempt, which its missing requests may explain."""
    advice = "if so, list this failure under `known`, or pass --no-shrink"
    limit = Explanation(PARTIAL_WORKLOAD, f"{attempt.sentence}; {PARTIAL_WORKLOAD_WARNING}: {advice}")
    decision = decide([Observed(attempt.sentence, attempt.name, explanations=(limit,))])
    return replace(
        attempt,
        grade=decision.grade,
        sentence=decision.sentence,
        reason_code=decision.code,
        unconfirmed_failure=decision.unconfirmed_failure,
        found_by=(),
    )
