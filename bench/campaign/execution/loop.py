"""The main loop of a campaign, which sends tests to workers and collects their results."""

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from math import inf
from typing import Final, Protocol

from ...runner.progress import Progress
from .job import Job
from .row import ResultRow

TICK_SECONDS: Final = 0.2
"""The polling interval in seconds while no job finishes."""
LOOK_AHEAD: Final = 4096
"""The number of waiting jobs that a ready job may overtake."""


class Executor(Protocol):
    """Runs jobs: in this process, in a process pool or on a Dask cluster."""

    @property
    def busy(self) -> bool:
        """Whether any job is unfinished."""

    @property
    def oldest_progress(self) -> tuple[Job, Progress] | None:
        """The longest-running job that reports its progress, with its latest update."""

    def can_start(self, job: Job) -> bool:
        """Return whether the job can start now."""

    def begin(self, job: Job) -> None:
        """Start a job for which `can_start` is true."""

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        """Wait up to `seconds` for results, and return them. The sequence may be empty."""


def run_jobs(
    jobs: Iterable[Job],
    executor: Executor,
    on_result: Callable[[ResultRow], None],
    may_start: Callable[[], bool],
    adjust: Callable[[Job], Job] = lambda job: job,
    is_ready: Callable[[Job], bool] = lambda _: True,
    look_ahead: int = LOOK_AHEAD,
) -> None:
    """Run the jobs in order, as many at a time as the executor accepts, and pass each result to `on_result`.

    `may_start` is polled. Once it returns False, no new job starts, but running jobs finish. `adjust` may change a job
    just before it starts. A job waits until it `is_ready` or the executor is idle. Meanwhile, later jobs that are ready
    may overtake it.
    """
    remaining = iter(jobs)
    waiting = list(islice(remaining, 1))  # `jobs` may be endless, so they are fetched one at a time.
    while waiting or executor.busy:
        if not may_start():
            waiting.clear()
        skipped = 0  # the number of jobs at the front of `waiting` that are not ready
        while skipped < len(waiting) and executor.can_start(waiting[skipped]):
            if is_ready(waiting[skipped]) or not executor.busy:
                executor.begin(adjust(waiting.pop(skipped)))
            else:
                skipped += 1
            if skipped == len(waiting) and skipped <= look_ahead:
                waiting.extend(islice(remaining, 1))
        if executor.busy:
            for row in executor.wait(TICK_SECONDS):
                on_result(row)


def run_until(
    jobs: Iterable[Job], executor: Executor, is_match: Callable[[ResultRow], bool], cpu: float = inf
) -> tuple[Sequence[ResultRow], bool]:
    """Run jobs until a result satisfies `is_match`, or their total CPU time exceeds `cpu` seconds.

    Return the rows in job order, up to and including the first match, and whether there was a match.
    """
    rows: list[ResultRow] = []

    def more() -> bool:
        return not any(map(is_match, rows)) and sum(row.cpu for row in rows) <= cpu

    run_jobs(jobs, executor, rows.append, more)
    rows.sort(key=lambda row: row.number)
    end = next((position for position, row in enumerate(rows, 1) if is_match(row)), None)
    return rows[:end], end is not None
