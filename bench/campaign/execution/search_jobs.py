"""Lets the search choose the faults of each job, based on the results of earlier jobs.

The campaign loop waits until a job `is_ready`, runs `planned(job)`, and passes its row to `on_result`. Each test has
its own `Scheduler` (bench/search/scheduler.py), which numbers its runs from 0: with 3 tests, job 7 is run 2 of test 1.

The scheduler chooses each run's *kind*, such as random faults ("drawn") or crash-point injection. If the test simulates
external programs (`is_traced`), a *coverage table* in the `runs` directory remembers the tried crash points for later
commands.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from copy import deepcopy
from dataclasses import replace as changed
from math import inf
from pathlib import Path
from typing import Final, get_args

from msgspec import UNSET
from msgspec.structs import replace

from splitbrain.errors import ContractError, UsageError
from splitbrain.nemesis.selection import allowed, is_swarm
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import RunKind

from ...definition.choices import with_choices
from ...definition.test import Test, run_id
from ...search.coverage_table import CoverageTable, key_of, read_table, write_tables
from ...search.crash_points.planning import short_run_of
from ...search.knob_choice import draw_knobs, open_knobs, with_knobs
from ...search.scheduler import Scheduler, kinds_of, rotation_of
from ...search.untested import never_tested
from ...search.workload_choice import open_workloads, workload_for
from ...setup.setup import Setup, setup_of
from ...storage.file_names import SITES
from ...walks.abilities import abilities_of
from ...walks.planning import possible_pairs
from .forecast import HORIZON, Forecast, Outlook, forecast
from .job import Job
from .plan import CampaignPlan
from .row import ResultRow

MAX_SAVED_WARNINGS: Final = 20
"""A command saves no further passing runs once this many distinct warnings have one."""


class SearchJobs:
    """Holds a scheduler for each searched test. `tests` run round-robin, as in a `CampaignPlan`.

    The initial coverage tables are copied to the `campaign` directory: a resumed campaign reports all its rows again,
    and the tables in `runs` may already include them. Without `runs`, the tables are empty and not saved.
    With `repeats_failures`, a test that fails keeps its position in the schedule, so the same command fails again.
    Benchmarks use `only` to restrict the run kinds, which also omits the short first run.
    Raises RunDirectoryError if a table cannot be read.
    """

    def __init__(
        self,
        tests: Sequence[Job],
        runs: Path | None,
        campaign: Path | None = None,
        only: Collection[RunKind] = get_args(RunKind),
        *,
        repeats_failures: bool = False,
    ) -> None:
        self._repeats_failures = repeats_failures
        self._failed: set[int] = set()  # the indexes of the tests with a failure, even an unconfirmed one
        self._has_short_runs = {*only} == {*get_args(RunKind)}
        self._saved_warnings: set[str] = set()
        self._tests = tests
        self._runs_dir = runs
        self._test_count = len(tests) or 1
        self.setups = setups = [setup_of(job.test) for job in tests]
        self._rotations = [rotation_of(setup) for setup in setups]
        self._workloads = [open_workloads(setup, job.fixed) for setup, job in zip(setups, tests, strict=True)]
        self._knobs = [open_knobs(setup) for setup in setups]
        # A test that can have only random faults needs no scheduler, and only a traced test has a coverage table.
        kinds = [kinds_of(setup) for setup in setups]
        searched = {index: job for index, job in enumerate(tests) if kinds[index] != ("drawn",)}
        self._table_keys = {index: key_of(job.test) for index, job in searched.items() if setups[index].is_traced}
        if runs and campaign and self._table_keys and not (campaign / SITES).exists():
            write_tables(campaign, {key: read_table(runs, key) for key in self._table_keys.values()})
        self._schedulers: dict[int, Scheduler] = {}
        for index, job in searched.items():
            allowed_kinds = [kind for kind in kinds[index] if kind in only]
            key = self._table_keys.get(index)
            table = read_table(campaign or runs, key) if runs and key else CoverageTable()
            # The search must not change the `fixed` test fields, which the user has set.
            self._schedulers[index] = Scheduler(setups[index], allowed_kinds, table, job.fixed)
        self._initial_schedulers = deepcopy(self._schedulers)

    def is_ready(self, job: Job) -> bool:
        """Return whether all runs that this job depends on have finished."""
        run_number, test_index = divmod(job.number, self._test_count)
        return test_index not in self._schedulers or self._schedulers[test_index].is_ready(run_number)

    def planned(self, job: Job) -> Job:
        """Apply the search's choices to a job, which must be the first ready job of its test."""
        if self._runs_dir and len(self._saved_warnings) < MAX_SAVED_WARNINGS:
            job = replace(job, runs_dir=str(self._runs_dir), saved_warnings=tuple(sorted(self._saved_warnings)))
        if not self.setups:
            return job
        if job.number < self._test_count and self._has_short_runs:
            job = replace(job, short_test=short_run_of(self.setups[job.number].with_test(job.test)) or UNSET)
        return self._planned(job, self._schedulers.get(job.number % self._test_count))

    def outlook(self) -> Outlook:
        """Predict the further runs of each test. This does not affect the search."""
        forecasts: defaultdict[str, list[Forecast]] = defaultdict(list)
        with_default_faults = set()
        for index, setup in enumerate(self.setups):
            test = setup.test
            if not (test.schedule or test.plan or test.probe):
                upcoming = self._forecast(index) if index in self._schedulers else Forecast()
                forecasts[test.system].append(_with_limits(upcoming, setup))
                if _has_default_faults(setup):
                    with_default_faults.add(test.system)
        return Outlook(dict(forecasts), frozenset(with_default_faults))

    def on_result(self, row: ResultRow) -> None:
        """Report a finished job to its scheduler."""
        run_number, test_index = divmod(row.number, self._test_count)
        if row.warning_dir:
            self._saved_warnings.update(row.warnings_of_pass)
        if row.found_by or row.unconfirmed_failure:
            self._failed.add(test_index)
        if test_index in self._schedulers:
            self._schedulers[test_index].learn(
                run_number, row.effort.work if row.effort else 0, row.sites or RunCoverage()
            )

    def save(self, last: float = inf) -> None:
        """Store the coverage of the jobs up to number `last`. Raises RunDirectoryError on failure."""
        if not (self._table_keys and self._runs_dir):
            return
        tables = {}
        for index, key in self._table_keys.items():
            last_run = (last - index) / self._test_count
            finished_runs = len(self._schedulers[index].outcomes)
            advances = not (self._repeats_failures and index in self._failed)
            reached = self._forecast(index, finished_runs).attempted if advances else None
            tables[key] = self._schedulers[index].final_table(last_run, reached)
        write_tables(self._runs_dir, tables)

    def _forecast(self, index: int, horizon: int = HORIZON) -> Forecast:
        scheduler = deepcopy(self._initial_schedulers[index])
        plan = CampaignPlan(tests=tuple(self._tests))

        def planned(run_number: int) -> Job:
            return self._planned(plan.job(run_number * self._test_count + index), scheduler)

        continues = self._runs_dir is not None and index in self._table_keys
        return forecast(scheduler, self._schedulers[index].outcomes, planned, continues=continues, horizon=horizon)

    def _planned(self, job: Job, scheduler: Scheduler | None) -> Job:
        run_number, test_index = divmod(job.number, self._test_count)
        variant = (
            scheduler.variant_of(run_number) if scheduler else self._rotations[test_index].independent_run(run_number)
        )
        if workloads := self._workloads[test_index]:
            job = _with_test(job, replace(job.test, workload=workload_for(variant, job.test.workload, workloads)))
        if knobs := draw_knobs(self._knobs[test_index], job.test.seed, variant.knobs):
            job = replace(_with_test(job, with_knobs(job.test, knobs)), drawn_knobs=tuple(knobs))
        if scheduler is None:
            return job
        try:
            planned_run = scheduler.next_test(run_number, self.setups[test_index].with_test(job.test))
        except ContractError, UsageError:
            if not knobs:
                raise
            return job  # The system cannot be deployed with these values, which the job's row will report.
        return replace(
            _with_test(job, with_choices(planned_run.test, planned_run.effort.sizes)),
            effort=planned_run.effort,
            localizes=planned_run.needs_search_run,
            skip_localization=planned_run.skip_localization,
        )


def _with_limits(upcoming: Forecast, setup: Setup) -> Forecast:
    has_files = setup.is_traced and setup.system.database is not None
    pairs = possible_pairs(abilities_of(setup), has_files=has_files) if "walk" in kinds_of(setup) else ()
    return changed(upcoming, pairs=pairs, never_tested=tuple(never_tested(setup)))


def _has_default_faults(setup: Setup) -> bool:
    """A system that tolerates no faults needs `--faults none`, which then excludes nothing."""
    faults = setup.test.faults
    return not allowed(setup.fault_model) if faults == "none" else is_swarm(faults)


def _with_test(job: Job, test: Test) -> Job:
    """Replace the job's test, and rename its directory, whose name derives from the test."""
    directory = job.directory and str(Path(job.directory).with_name(run_id(test)))
    return replace(job, test=test, directory=directory)
