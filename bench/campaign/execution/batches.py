"""Groups cheap jobs into batches, because each Dask task costs the campaign and the scheduler several milliseconds."""

from collections import deque
from dataclasses import dataclass, field
from math import inf
from typing import Final

from .dask_messages import BATCH_SECONDS
from .job import Job
from .row import ResultRow

MAX_BATCH_JOBS: Final = 256
SMOOTHING: Final = 0.2
"""The weight of the latest run in the estimated duration of a test."""


@dataclass
class Batch:
    jobs: list[Job] = field(default_factory=list)
    seconds: float = 0.0  # the estimated duration; inf keeps other jobs out
    lost_workers: int = 0
    """The number of workers that have died while they ran these jobs."""


class BatchQueue:
    """The jobs that wait for a worker. A job's number modulo `tests` identifies its test."""

    def __init__(self, tests: int) -> None:
        self.batches: deque[Batch] = deque()
        self._test_count = tests
        self._durations: dict[int, float] = {}

    def fits_last_batch(self, job: Job) -> bool:
        if not self.batches:
            return False
        last = self.batches[-1]
        return len(last.jobs) < MAX_BATCH_JOBS and last.seconds + self._duration(job) <= BATCH_SECONDS

    def add(self, job: Job) -> None:
        if not self.fits_last_batch(job):
            self.batches.append(Batch())
        self.batches[-1].jobs.append(job)
        self.batches[-1].seconds += self._duration(job)

    def retry_alone(self, job: Job, lost_workers: int) -> None:
        """A job that kills its workers must not take other jobs with it."""
        self.batches.appendleft(Batch([job], inf, lost_workers))

    def record_duration(self, job: Job, row: ResultRow) -> None:
        """Update the estimated duration of the job's test."""
        if job.directory is None:  # Saving a run takes extra time, which would distort the estimate.
            test = job.number % self._test_count
            self._durations[test] = SMOOTHING * row.seconds + (1 - SMOOTHING) * self._durations.get(test, row.seconds)

    def _duration(self, job: Job) -> float:
        """Jobs that store runs get their own batch: shrinking or locating a failure can take minutes."""
        return inf if job.directory or job.holding_dir else self._durations.get(job.number % self._test_count, inf)
