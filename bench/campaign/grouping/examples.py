"""Saves the simplest runs of each failure signature, and shrinks one. A simulated run is saved by rerunning it.

The tally has one *bucket* of runs per signature, whose `examples` are sorted with the simplest first. Runs without a
verdict have buckets too (`failed` is false). They are saved, but not shrunk. A run is fully saved once it has a report.
"""

import shutil
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from ...storage.file_names import REPORT, SHRUNK_DIR, TEST
from ...storage.run_directory import run_path
from ..execution.job import Job
from ..execution.plan import CampaignPlan
from ..execution.row import ResultRow
from ..execution.store import holding_path
from .failure_groups import anomaly_of
from .tally import Tally

SAVE_COST_FACTOR: Final = 10
"""The estimated time to trace and save a failure, as a multiple of the run's duration."""
SHRINK_COST_FACTOR: Final = 60
"""The corresponding factor for shrinking."""
MEASURE_COST_FACTOR: Final = 8
"""The corresponding factor for rerunning its fault schedule with other seeds."""
MAX_RESERVED_FRACTION: Final = 0.5
"""The largest fraction of a campaign's time that is reserved for this work."""


@dataclass(frozen=True)
class ExampleSaver:
    """Plans the jobs that save `examples` runs per signature and shrink the first."""

    directory: Path
    plan: CampaignPlan
    tally: Tally
    examples: int
    shrink_seconds: float
    concurrency: int

    def reserved_seconds(self) -> float:
        """Return the seconds to reserve after the last test for the failures seen so far."""
        seconds_per_bucket = []
        buckets = self.tally.buckets.values() if self.examples else ()
        for bucket in buckets:
            row = bucket.examples[0]
            if not self.plan.job_of(row).is_real_time:
                shrinking = min(SHRINK_COST_FACTOR * row.seconds, self.shrink_seconds) if bucket.failed else 0.0
                measuring = MEASURE_COST_FACTOR * row.seconds if bucket.failed else 0.0
                seconds_per_bucket.append(shrinking + measuring + SAVE_COST_FACTOR * row.seconds * len(bucket.examples))
        # The workers share the work, but cannot finish sooner than its longest part.
        in_parallel = max(sum(seconds_per_bucket) / max(1, self.concurrency), max(seconds_per_bucket, default=0.0))
        return min(in_parallel, MAX_RESERVED_FRACTION * (self.plan.seconds or 0))

    def pending_jobs(self) -> tuple[list[Job], list[Job]]:
        """Return the jobs that must run, and those that run only if time remains.

        The first list saves and shrinks one run per anomaly or crash point, such as a stale read seen by `get`. The
        second does so for its other signatures, such as a stale read seen by `cas`, and then saves further examples.
        """
        required = list[Job]()
        same_anomaly = list[Job]()
        further_examples = list[Job]()
        seen_anomalies = set()
        for bucket in self.tally.sorted():
            anomaly = (
                bucket.signature.system,
                bucket.signature.bug,
                bucket.signature.crash_points or anomaly_of(bucket),
            )
            simplest, *rest = bucket.examples
            jobs = same_anomaly if anomaly in seen_anomalies else required
            jobs.extend(self._job(simplest, shrink=bucket.failed))
            seen_anomalies.add(anomaly)
            further_examples += [job for row in rest for job in self._job(row, shrink=False)]
        return required, same_anomaly + further_examples

    def with_share(self, job: Job, jobs: Sequence[Job], left: float | None) -> Job:
        """Limit a shrink job to its share of the `left` seconds.

        The time is divided equally between this and the later shrink jobs. Unused time goes to the later ones.
        """
        if left is None or not job.shrink_seconds:
            return job
        shrink_jobs_left = sum(later.shrink_seconds > 0 for later in jobs[jobs.index(job) :])
        # For example, 5 jobs on 2 workers take 3 rounds, so this job gets a third of the time.
        return replace(job, wall_seconds=left / ceil(shrink_jobs_left / max(1, self.concurrency)))

    def _job(self, row: ResultRow, *, shrink: bool) -> Iterator[Job]:
        """Yield a job if the run still needs saving or shrinking. Real-time runs are saved as they run."""
        directory = example_directory(self.directory, self.plan, row)
        job = self.plan.job_of(row)
        shrink_seconds = self.shrink_seconds if shrink and not (directory / SHRUNK_DIR / REPORT).exists() else 0.0
        if not job.is_real_time and (shrink_seconds or not (directory / REPORT).exists()):
            yield replace(job, directory=str(directory), coverage=False, shrink_seconds=shrink_seconds)


def example_directory(directory: Path, plan: CampaignPlan, row: ResultRow) -> Path:
    """Return the directory for the saved run. It may not exist."""
    if row.directory:
        return directory / row.directory
    return run_path(directory.parent, directory.name, plan.job_of(row).test)


def stored_at(directory: Path, plan: CampaignPlan, row: ResultRow) -> Path:
    """Return the run's directory, or its temporary one if the campaign was interrupted before saving it."""
    saved = example_directory(directory, plan, row)
    held = holding_path(directory, row.number)
    return held if held.is_dir() and not (saved / REPORT).exists() else saved


def move_example(row: ResultRow, where: Path) -> None:
    """Move a saved example to `where`, replacing an incomplete copy that had occupied the name."""
    if row.directory and Path(row.directory) != where:
        shutil.rmtree(where, ignore_errors=True)
        Path(row.directory).rename(where)


def remove_replaced_examples(directory: Path, plan: CampaignPlan, tally: Tally) -> None:
    """Delete the saved runs that simpler examples have replaced."""
    examples = {example_directory(directory, plan, row) for bucket in tally.buckets.values() for row in bucket.examples}
    for path in [each.parent for each in directory.glob(f"*/{TEST}")]:
        if path not in examples:
            shutil.rmtree(path, ignore_errors=True)
