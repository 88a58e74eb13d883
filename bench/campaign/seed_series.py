"""Runs one test with many seeds, for `run --seeds` and `run --until-failure`.

Starting workers takes time, so seeds run in this process until workers would pay off. Simulations of external programs
(`is_expensive`) use workers from the start.

With `--until-failure`, the search chooses the faults, and the result is the lowest failing seed. If seed 7 fails while
6 and 8 are running, no new seed starts. Once 6 has passed, 8 is interrupted and its files are deleted.

An *early* row reports a failure that its job is still analyzing.
"""

from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import replace as changed
from pathlib import Path
from shutil import rmtree
from typing import Final, Protocol

from msgspec.structs import replace

from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.processor_time import processor_time

from ..definition.catalogue import SYSTEMS
from ..pipeline.run import Progress, RunResult
from ..pipeline.slow_run import explaining_slow_run
from ..runtimes.registry import runtime_kind_for
from ..setup.setup import setup_of
from ..storage.run_directory import run_path
from .execution.early_verdicts import EarlyVerdicts
from .execution.forecast import Outlook
from .execution.in_process import InProcessExecutor
from .execution.job import Job
from .execution.loop import run_jobs
from .execution.plan import CampaignPlan, with_early_heal
from .execution.pool import Pool
from .execution.row import ResultRow
from .execution.search_jobs import SearchJobs
from .grouping.tally import Tally

IMPORT_CPU_SECONDS: Final = 0.5
"""CPU seconds that a process needs to load the modules of a run. Each worker may need them again."""


class SeriesReporter(Protocol):
    """Counts and shows the rows of a series. See `Series` in bench/cli/series.py."""

    runs: Path
    seeds: int | None
    until_failure: bool
    has_failed: bool  # With `until_failure`, true as soon as any seed fails.
    failure: ResultRow | None  # The failure with the lowest seed, set once all earlier seeds have finished.
    tally: Tally

    @property
    def count(self) -> int: ...
    @property
    def is_complete(self) -> bool: ...
    def on_result(self, row: ResultRow) -> None: ...
    def on_early_failure(self, row: ResultRow, *, localizes: bool) -> None: ...


class ProgressLine(Protocol):
    """Displays a run's progress. See `Reporter` in bench/cli/terminal.py."""

    label: str

    def __call__(self, progress: Progress) -> None: ...
    def note(self, text: str) -> None: ...
    def silent(self) -> AbstractContextManager[None]: ...


class SeriesRunner:
    """Runs `first` with each seed of the series, and saves runs that do not pass in `series.runs / campaign`.

    The reported results and the saved runs do not depend on the number of processes.
    """

    def __init__(
        self, first: Job, series: SeriesReporter, campaign: str, progress: ProgressLine, processes: int
    ) -> None:
        self._first = first
        self._series = series
        self._campaign = campaign
        self._progress = progress
        self._early = EarlyVerdicts()
        self._early.show = self._show_early
        self._in_process = InProcessExecutor(progress, self._early, progress.note)
        self._processes = 1 if first.is_real_time else processes
        self._has_slow_run = False
        self._start_cpu = processor_time()
        self._search = SearchJobs([first] if series.until_failure else [], series.runs, repeats_failures=True)

    def run(self) -> None:
        """Run the seeds. After Ctrl-C, report the runs that had started before KeyboardInterrupt propagates."""
        try:
            self._run()
        finally:
            for row in self._early.unfinished():
                self._on_result(row)
            self._search.save(last=self._series.count - 1)
            if self._series.count:
                self._series.tally.outlook = self._outlook()

    @property
    def last_failure(self) -> RunResult | None:
        """The result of the last run in this process, if it has failed. Workers send only rows."""
        return self._in_process.last_failure

    def _outlook(self) -> Outlook:
        if self._series.until_failure:
            return self._search.outlook()
        return changed(SearchJobs([self._first], None).outlook(), is_search=False)

    def _run(self) -> None:
        remaining = self._jobs()
        if self._processes > 1 and self._series.seeds != 1 and runtime_kind_for(self._first.test).is_expensive:
            setup_of(self._first.test).provenance()  # Raises for missing programs, as a first run would.
            self._run_in_workers(remaining)
            return
        for job in remaining:
            with explaining_slow_run(self._on_slow_run):
                run_jobs([job], self._in_process, self._on_result, self._may_start, self._search.planned)
            if not self._may_start():
                return
            if self._workers_pay_off():
                self._run_in_workers(remaining)
                return

    def _jobs(self) -> Iterator[Job]:
        for job in CampaignPlan(tests=(self._first,), seeds=self._series.seeds).remaining_jobs(()):
            yield replace(job, directory=str(run_path(self._series.runs, self._campaign, job.test)))

    def _workers_pay_off(self) -> bool:
        """Estimate from the seeds so far whether workers would save more than their startup time."""
        if self._series.seeds is None:
            return self._processes > 1
        done = self._series.count
        left = self._series.seeds - self._series.count
        if min(self._processes, left) < 2:
            return False
        seconds_per_seed = (processor_time() - self._start_cpu - IMPORT_CPU_SECONDS) / done
        # With 4 workers, 20 seeds take the time of 5, which saves 15.
        saved_seeds = left - left / min(self._processes, left)
        return saved_seeds * seconds_per_seed > IMPORT_CPU_SECONDS

    def _run_in_workers(self, jobs: Iterator[Job]) -> None:
        test = self._first.test
        series = self._series
        # Fork the workers only for bundled code. A user's code may have threads or connections.
        is_bundled = test.system in SYSTEMS and ":" not in test.workload
        earlier_runs = set((series.runs / self._campaign).glob("*"))
        unpassed: list[ResultRow] = []

        def on_result(row: ResultRow) -> None:
            had_failure = series.failure is not None
            if not row.passed:
                unpassed.append(row)
            self._on_result(row)
            if series.failure is not None and not had_failure:
                pool.interrupt()  # Only later seeds still run.

        def may_start() -> bool:
            _, progress = pool.oldest_progress or (None, Progress("running", 0, 0))
            self._progress(progress)
            return self._may_start()

        pool = Pool(
            self._processes,
            forking=self._progress.silent if is_bundled else None,
            early=self._early,
            on_slow_run=self._on_slow_run,
            on_note=self._progress.note,
        )
        try:
            with pool:
                try:
                    # Defer Ctrl-C until `_may_start`, where the pool is consistent and can still be used.
                    with INTERRUPTS.deferred():
                        search = self._search
                        # Without look-ahead, seeds start in order, so none is skipped before the first failure.
                        run_jobs(jobs, pool, on_result, may_start, search.planned, search.is_ready, look_ahead=0)
                except KeyboardInterrupt:
                    pool.interrupt()
                    run_jobs((), pool, on_result, self._may_start)  # Collect the results of the running jobs.
        finally:
            self._remove_surplus(unpassed, earlier_runs)

    def _remove_surplus(self, rows: list[ResultRow], earlier_runs: set[Path]) -> None:
        """Delete the runs of seeds after the first failure, which a sequential search would not have started.

        A directory that existed before stays, because the run may have replaced an identical one of an earlier command.
        """
        failure = self._series.failure
        surplus = (row for row in rows if failure is not None and row.number > failure.number)
        with INTERRUPTS.deferred():
            directories = {directory for row in surplus for directory in self._directories_of(row)}
            for directory in directories - earlier_runs:
                rmtree(directory, ignore_errors=True)

    def _directories_of(self, row: ResultRow) -> list[Path]:
        """Return a run's possible directories. A run interrupted before its result cannot report the name it chose."""
        if row.directory:
            return [Path(row.directory)]
        test = row.as_run(replace(with_early_heal(self._first.test), seed=row.seed))
        requested_dir = run_path(self._series.runs, self._campaign, test)
        return list(requested_dir.parent.glob(f"{requested_dir.name}*"))

    def _show_early(self, row: ResultRow) -> None:
        """Report a failure of external servers immediately, because its reruns can take minutes."""
        if row.found_by and runtime_kind_for(self._first.test).is_expensive:
            with INTERRUPTS.deferred(), self._progress.silent():
                self._series.on_early_failure(row, localizes=self._first.diagnoses)

    def _on_slow_run(self, note: str) -> None:
        if not self._has_slow_run:
            self._has_slow_run = True
            self._progress.note(note)

    def _on_result(self, row: ResultRow) -> None:
        with INTERRUPTS.deferred(), self._progress.silent():
            self._search.on_result(row)
            self._early.discard(row)
            self._series.on_result(row)

    def _may_start(self) -> bool:
        """Update the progress label, and return whether another seed may start. Raises a deferred KeyboardInterrupt."""
        INTERRUPTS.raise_if_pending()
        test = self._first.test
        series = self._series
        if self._in_process.interrupted or series.has_failed or series.is_complete:
            return False
        name = series.tally.name_of(test.system)
        position = f"{series.count + 1} of {series.seeds}" if series.seeds else f"run {series.count + 1}"
        self._progress.label = f"{name}, seed {test.seed + series.count} ({position})"
        return True
