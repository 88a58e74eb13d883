"""Lets the search (bench/search/scheduler.py) plan the jobs of simulated systems, and tells it of their rows."""

from collections.abc import Collection, Sequence
from math import inf
from pathlib import Path
from typing import get_args

from msgspec.structs import replace

from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import RunKind

from ...definition.test import Test, run_id
from ...search.coverage_table import CoverageTable, key_of, read_table, write_tables
from ...search.crash_points.planning import is_traced
from ...search.scheduler import Scheduler, kinds_of
from ...search.workload_choice import may_choose_workload, workload_of_run
from ...storage.file_names import SITES
from .job import Job
from .row import ResultRow


class SearchJobs:
    """`tests` take turns, as in a `CampaignPlan`. Raises RunDirectoryError if `runs` has an unreadable table of sites.

    A `campaign` keeps the table with which it began in its directory. When it is resumed it tells all its rows again,
    and the table in `runs` may have them already. With `only`, a benchmark leaves out kinds of runs.
    """

    def __init__(
        self,
        tests: Sequence[Job],
        runs: Path,
        campaign: Path | None = None,
        only: Collection[RunKind] = get_args(RunKind),
    ) -> None:
        self._runs, self._tests = runs, len(tests) or 1
        self._chooses_workload = {place for place, job in enumerate(tests) if may_choose_workload(job.test, job.fixed)}
        kinds = [kinds_of(job.test) for job in tests]
        searched = {place: job for place, job in enumerate(tests) if kinds[place] != ("drawn",)}
        self._keys = {place: key_of(job.test) for place, job in searched.items() if is_traced(job.test)}
        if campaign is not None and self._keys and not (campaign / SITES).exists():
            write_tables(campaign, {key: read_table(runs, key) for key in self._keys.values()})
        self._schedulers: dict[int, Scheduler] = {}
        for place, job in searched.items():
            wanted = [kind for kind in kinds[place] if kind in only]
            table = read_table(campaign or runs, self._keys[place]) if place in self._keys else CoverageTable()
            self._schedulers[place] = Scheduler(job.test, wanted, table, job.fixed)

    def is_ready(self, job: Job) -> bool:
        """Whether the runs have ended from which this job learns."""
        number, place = divmod(job.number, self._tests)
        return place not in self._schedulers or self._schedulers[place].is_ready(number)

    def planned(self, job: Job) -> Job:
        """The job as the search wants it. It must be the first one that is ready."""
        number, place = divmod(job.number, self._tests)
        if place in self._chooses_workload:
            job = _with_test(job, replace(job.test, workload=workload_of_run(number)))
        if place not in self._schedulers:
            return job
        turn = self._schedulers[place].next_test(number, job.test)
        blames = turn.test.plan is not None
        return replace(_with_test(job, turn.test), effort=turn.effort, blames=blames, unplaced=turn.unplaced)

    def tell(self, row: ResultRow) -> None:
        """A job has ended."""
        number, place = divmod(row.number, self._tests)
        if place in self._schedulers:
            self._schedulers[place].learn(number, row.effort.work if row.effort else 0, row.sites or RunCoverage())

    def save(self, last: float = inf) -> None:
        """Store the tables, with the jobs up to the number `last`. Raises RunDirectoryError if that fails."""
        keys = self._keys.items()
        tables = {key: self._schedulers[place].final_table((last - place) / self._tests) for place, key in keys}
        if tables:
            write_tables(self._runs, tables)


def _with_test(job: Job, test: Test) -> Job:
    directory = job.directory and str(Path(job.directory).with_name(run_id(test)))
    return replace(job, test=test, directory=directory)
