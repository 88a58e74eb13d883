"""Keeps the simplest runs of each symptom, and shrinks one. A simulated run is repeated to write its directory."""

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
from ..execution.store import held_place
from .failure_groups import anomaly_of
from .tally import Tally

KEEPING: Final = 10
"""To keep and explain a failing run takes about so many times as long as the run."""
SHRINKING: Final = 60
"""The same for shrinking it."""
MEASURING: Final = 8
"""The same for running its plan with other seeds."""
MOST_RESERVED: Final = 0.5
"""Tests get at least the other part of a campaign's time."""


@dataclass(frozen=True)
class ExampleSaver:
    """Plans the jobs that keep `examples` runs of each symptom and shrink the first, `at_once` at a time."""

    directory: Path
    plan: CampaignPlan
    tally: Tally
    examples: int
    shrink_seconds: float
    at_once: int

    def reserve(self) -> float:
        """The seconds that should be left after the last test, for the symptoms that were seen so far."""
        needed = []
        groups_to_save = self.tally.groups.values() if self.examples else ()
        for group in groups_to_save:
            row = group.examples[0]
            if not self.plan.job_of(row).alone:
                shrinking = min(SHRINKING * row.seconds, self.shrink_seconds) if group.failed else 0.0
                measuring = MEASURING * row.seconds * group.failed
                needed.append(shrinking + measuring + KEEPING * row.seconds * len(group.examples))
        in_parallel = max(sum(needed) / max(1, self.at_once), max(needed, default=0.0))
        return min(in_parallel, MOST_RESERVED * (self.plan.seconds or 0))

    def missing(self) -> tuple[list[Job], list[Job]]:
        """The runs that are still to be kept or shrunk: one for each name of a cause, and further ones.

        Of the further runs, those come first that show an anomaly by another operation. They are shrunk too.
        """
        first, repeated, others = list[Job](), list[Job](), list[Job]()
        anomalies = set()
        for group in self.tally.sorted():
            anomaly = (
                group.symptom.system,
                group.symptom.bug,
                group.symptom.place or anomaly_of(group),
            )
            simplest, *rest = group.examples
            (repeated if anomaly in anomalies else first).extend(self._job(simplest, shrink=group.failed))
            anomalies.add(anomaly)
            others += [job for row in rest for job in self._job(row, shrink=False)]
        return first, repeated + others

    def with_share(self, job: Job, jobs: Sequence[Job], left: float | None) -> Job:
        """The job with its share of the seconds that are `left` for it and the later ones of the `jobs`.

        The shares are equal, and what a quick job does not use goes to the later ones.
        """
        if left is None or not job.shrink_seconds:
            return job
        waiting = sum(each.shrink_seconds > 0 for each in jobs[jobs.index(job) :])
        return replace(job, wall_seconds=left / ceil(waiting / max(1, self.at_once)))

    def _job(self, row: ResultRow, *, shrink: bool) -> Iterator[Job]:
        """The job that keeps a run, unless that is done. A run in real time was kept while it ran."""
        where, job = place_of(self.directory, self.plan, row), self.plan.job_of(row)
        seconds = self.shrink_seconds if shrink and not (where / SHRUNK_DIR / REPORT).exists() else 0.0
        if not job.alone and (seconds or not (where / REPORT).exists()):
            yield replace(job, directory=str(where), coverage=False, shrink_seconds=seconds)


def place_of(directory: Path, plan: CampaignPlan, row: ResultRow) -> Path:
    """Where the run is kept, if it is."""
    if row.directory:
        return directory / row.directory
    return run_path(directory.parent, directory.name, plan.job_of(row).test)


def stored_at(directory: Path, plan: CampaignPlan, row: ResultRow) -> Path:
    """Where the run can be read: where it is kept, or where it is held if the campaign was interrupted before that."""
    kept, held = place_of(directory, plan, row), held_place(directory, row.number)
    return held if held.is_dir() and not (kept / REPORT).exists() else kept


def put_in_place(row: ResultRow, where: Path) -> None:
    """Move an example to where it belongs: it was written beside one that was cut short there."""
    if row.directory and Path(row.directory) != where:
        shutil.rmtree(where, ignore_errors=True)
        Path(row.directory).rename(where)


def remove_others(directory: Path, plan: CampaignPlan, tally: Tally) -> None:
    """Remove runs that are no example any more: others of the same symptom are easier to understand."""
    wanted = {place_of(directory, plan, row) for group in tally.groups.values() for row in group.examples}
    for path in [each.parent for each in directory.glob(f"*/{TEST}")]:
        if path not in wanted:
            shutil.rmtree(path, ignore_errors=True)
