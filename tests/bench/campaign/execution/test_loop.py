"""The loop gives tests out in their order, whatever runs them."""

from collections.abc import Sequence

from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.loop import run_jobs, run_until
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.definition.test import Test

JOBS = [Job(number=number, test=Test(system="ping_pong", seed=number)) for number in range(10)]


class Backwards:
    """Takes three tests at once; the last to begin is over first."""

    def __init__(self) -> None:
        self.began: list[int] = []
        self._running: list[Job] = []

    @property
    def busy(self) -> bool:
        return bool(self._running)

    def can_start(self, job: Job) -> bool:
        return len(self._running) < 3

    def begin(self, job: Job) -> None:
        self.began.append(job.number)
        self._running.append(job)

    def wait(self, seconds: float) -> Sequence[ResultRow]:
        return [row_without_result(self._running.pop(), "valid", "")]


def test_each_job_is_reported_once() -> None:
    executor, rows = Backwards(), list[ResultRow]()
    run_jobs(JOBS, executor, rows.append, lambda: True)
    assert executor.began == [*range(10)]
    assert sorted(row.number for row in rows) == [*range(10)]


def test_running_jobs_finish_after_a_stop_request() -> None:
    executor, rows = Backwards(), list[ResultRow]()
    run_jobs(JOBS, executor, rows.append, lambda: len(rows) < 2)
    assert sorted(row.number for row in rows) == executor.began == [0, 1, 2, 3]


def test_run_until_finds_the_first_match_in_job_order() -> None:
    rows, found = run_until(JOBS, Backwards(), lambda row: row.number in (1, 2))
    assert ([row.number for row in rows], found) == ([0, 1], True)
    rows, found = run_until(JOBS, Backwards(), lambda row: False)
    assert (len(rows), found) == (10, False)
