"""Saves the simplest runs of each failure signature, and shrinks one. A simulated run is saved by rerunning it.

The tally has one *bucket* of runs per signature, whose `examples` are sorted with the simplest first. Runs without a
verdict have buckets too (`failed` is false). They are saved, but not shrunk. A run is fully saved once it has a report.

A system that did not fail gets one *passing example* instead, whose report shows what its runs look like.
"""

import shutil
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from splitbrain.reports.model.reason_codes import CHOSEN_SIZE

from ...definition.choices import chosen_sizes
from ...exit_codes import INVALID
from ...runtimes.registry import runtime_kind_for
from ...search.search_run import LOCALIZATION_SECONDS
from ...storage.file_names import HELD, REPORT, SHRUNK_DIR, TEST
from ...storage.run_directory import run_path
from ..execution.job import Job, JobPurpose
from ..execution.plan import CampaignPlan
from ..execution.row import RerunRow, ResultRow
from ..execution.store import holding_path
from .failure_groups import anomaly_of
from .tally import Tally

SAVE_COST_FACTOR: Final = 10
"""The estimated time to trace and save a failure, as a multiple of the run's duration."""
PASS_COST_FACTOR: Final = 2
"""The corresponding factor for saving a passing example, which is not traced."""
SHRINK_COST_FACTOR: Final = 60
"""The corresponding factor for shrinking."""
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

    def has_optional_reruns(self, job: Job) -> bool:
        """`--no-shrink` leaves external programs only the reruns that decide a verdict or trace an anomaly."""
        return self.shrink_seconds > 0 or not runtime_kind_for(job.test).is_expensive

    def reserved_seconds(self, postponed: Sequence[ResultRow] = ()) -> float:
        """Return the seconds to reserve after the last test for the examples so far, and the `postponed` failures."""
        seconds_per_bucket = [PASS_COST_FACTOR * row.seconds for row in self._passes_to_rerun()]
        seconds_per_bucket += [LOCALIZATION_SECONDS + self._rerun_seconds([row]) for row in postponed]
        if self.examples:
            seconds_per_bucket += [self._rerun_seconds(bucket.examples) for bucket in self.tally.buckets.values()]
        # The workers share the work, but cannot finish sooner than its longest part.
        in_parallel = max(sum(seconds_per_bucket) / max(1, self.concurrency), max(seconds_per_bucket, default=0.0))
        return min(in_parallel, MAX_RESERVED_FRACTION * (self.plan.seconds or 0))

    def pending_jobs(self) -> tuple[list[Job], list[Job]]:
        """Return the jobs that must run, and those that run only if time remains.

        The first list saves and shrinks one run per crash point, set of required faults or anomaly, such as a stale
        read seen by `get`. The second does so for its other signatures, such as a stale read seen by `cas`, and then
        saves further examples.
        """
        required = list[Job]()
        same_anomaly = list[Job]()
        further_examples = list[Job]()
        seen_anomalies = set[Hashable]()
        seen_origins = set[Hashable]()
        for bucket in self.tally.sorted():
            signature = bucket.signature
            has_cause = signature.crash_points or signature.kinds is not None
            anomaly = signature.key if has_cause else (signature.system, signature.bug, anomaly_of(bucket))
            simplest, *rest = bucket.examples
            jobs = same_anomaly if anomaly in seen_anomalies else required
            # Required faults already relate these buckets, so their examples need not be shrunk for that.
            is_related = signature.kinds is not None and (anomaly, signature.origin) in seen_origins
            jobs.extend(self._job(simplest, shrink=bucket.failed and not is_related))
            seen_anomalies.add(anomaly)
            seen_origins.add((anomaly, signature.origin))
            further_examples += [job for row in rest for job in self._job(row, shrink=False)]
        return required, [*filter(self.has_optional_reruns, same_anomaly + further_examples)]

    def passing_jobs(self, original_jobs: Mapping[int, Job]) -> list[Job]:
        """Return the jobs that save the passing examples.

        A passed row does not store the faults that a search chose, so such a run needs its entry in `original_jobs`.
        """
        jobs = []
        for row in self._passes_to_rerun():
            directory = example_directory(self.directory, self.plan, row)
            job = self.plan.job_of(row)
            original = original_jobs.get(row.number, job if row.is_from_seed else None)
            if original is not None and not job.is_real_time and not (directory / REPORT).exists():
                jobs.append(replace(job, test=original.test, directory=str(directory), coverage=False, keep_valid=True))
        return jobs

    def keeps_files_of(self, row: ResultRow) -> bool:
        """Whether to keep the files of a real-time run that is not counted yet: a failure, or a system's first pass."""
        if not row.passed:
            return True
        example = self.tally.passing_examples.get(row.system)
        has_saved_example = example is not None and bool(example.directory)
        return self.examples > 0 and not has_saved_example and not isinstance(row, RerunRow)

    def with_share(self, job: Job, jobs: Sequence[Job], left: float | None) -> Job:
        """Limit a shrink job to its share of the `left` seconds.

        The time is divided equally between this and the later shrink jobs. Unused time goes to the later ones.
        """
        if left is None or job.purpose is not JobPurpose.SHRINK:
            return job
        shrink_jobs_left = sum(later.purpose is JobPurpose.SHRINK for later in jobs[jobs.index(job) :])
        # For example, 5 jobs on 2 workers take 3 rounds, so this job gets a third of the time.
        return replace(job, wall_seconds=left / ceil(shrink_jobs_left / max(1, self.concurrency)))

    def remove_held_runs(self) -> None:
        """Delete the temporary copies of failures, except those of examples that were not saved by a rerun."""
        examples = (row for bucket in self.tally.buckets.values() for row in bucket.examples)
        needed = {stored_at(self.directory, self.plan, row) for row in examples} if self.examples else set()
        for path in {*self.directory.glob(f"{HELD}/*")} - needed:
            shutil.rmtree(path, ignore_errors=True)
        with suppress(OSError):  # It is not empty.
            (self.directory / HELD).rmdir()

    def _rerun_seconds(self, examples: Sequence[ResultRow]) -> float:
        """Estimate the time to save and shrink the examples of one bucket."""
        row = examples[0]
        job = self.plan.job_of(row)
        if job.is_real_time:
            return 0.0
        if not self.has_optional_reruns(job):
            return PASS_COST_FACTOR * row.seconds
        saving = SAVE_COST_FACTOR * row.seconds * len(examples)
        if row.exit_code != INVALID:
            return saving
        return saving + min(SHRINK_COST_FACTOR * row.seconds, self.shrink_seconds)

    def _passes_to_rerun(self) -> list[ResultRow]:
        failing = {each.signature.system for each in self.tally.buckets.values() if each.failed and not each.known}
        rows = self.tally.passing_examples.values() if self.examples else ()
        unsaved = (row for row in rows if row.system not in failing and not row.directory)
        return [row for row in unsaved if self.has_optional_reruns(self.plan.job_of(row))]

    def _job(self, row: ResultRow, *, shrink: bool) -> Iterator[Job]:
        """Yield a job if the run still needs saving or shrinking. Real-time runs are saved as they run."""
        directory = example_directory(self.directory, self.plan, row)
        job = self.plan.job_of(row)
        if "risky-move" in row.doubts:  # Without its control runs, the rerun would be saved as a definite failure.
            if row.reason_code == CHOSEN_SIZE and not chosen_sizes(job.test):
                return  # A secondary failure of release 0.11 does not record the sizes that those runs need.
            job = replace(job, localizes=True, effort=row.effort or None)
        shrink_seconds = self.shrink_seconds if shrink and not (directory / SHRUNK_DIR / REPORT).exists() else 0.0
        if not job.is_real_time and (shrink_seconds or not (directory / REPORT).exists()):
            job = replace(job, directory=str(directory), coverage=False, shrink_seconds=shrink_seconds)
            yield replace(job, skips_diagnosis=not self.shrink_seconds)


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
    examples |= {example_directory(directory, plan, row) for row in tally.passing_examples.values()}
    for path in [each.parent for each in directory.glob(f"*/{TEST}")]:
        if path not in examples:
            shutil.rmtree(path, ignore_errors=True)
