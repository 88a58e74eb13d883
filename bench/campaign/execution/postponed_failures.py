"""Postpones the reruns that decide a failure's group, so that they do not delay the tests.

The group depends on the failure's crash point, and on the kinds of faults that it needs. So a failure is reported at
once, but *counted* only after the jobs that find these. A localization repeats the original job, with diagnosis
enabled. A job for external programs runs between the tests once their time has earned it, and otherwise after them.
"""

from collections import Counter
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from ...runtimes.registry import runtime_kind_for
from ...search.search_run import LOCALIZATION_SECONDS
from .job import Job, JobPurpose
from .row import RerunRow, ResultRow

TIME_SHARE: Final = 0.5
"""The CPU time for these jobs, relative to that of the tests. At their end, it is at least `LOCALIZATION_SECONDS`."""
SAMPLED_VIOLATIONS: Final = 12
"""A checker's first violations get a job for their fault kinds. Later ones get it only if the share has time left."""


@dataclass
class _Entry:
    job: Job
    row: ResultRow
    is_offered: bool = False


class PostponedFailures:
    """The failures that wait for a job, in the order in which they occurred."""

    def __init__(self) -> None:
        self._entries: dict[int, _Entry] = {}
        self._seen: set[Hashable] = set()
        self._violation_counts: Counter[Hashable] = Counter()
        self._test_seconds = 0.0
        self._spent_seconds = 0.0

    def __contains__(self, job_number: int) -> bool:
        return job_number in self._entries

    @property
    def rows(self) -> list[ResultRow]:
        return [entry.row for entry in self._entries.values()]

    @property
    def has_time(self) -> bool:
        """Whether another job may start after the tests."""
        return self._spent_seconds < max(LOCALIZATION_SECONDS, TIME_SHARE * self._test_seconds)

    def postpone(self, job: Job, row: ResultRow) -> bool:
        """Take the result of a test. Return False if it can be counted now, because reruns would add nothing new."""
        self._test_seconds += row.cpu
        suspect = row.sites.suspect if row.sites and row.plan and row.plan.aim else ""
        identity = row.system, row.variant, row.key, suspect
        if job.diagnoses or not row.can_be_localized or identity in self._seen:
            return False
        self._seen.add(identity)
        self._entries[row.number] = _Entry(replace(job, short_test=UNSET, skips_diagnosis=UNSET), row)
        return True

    def postpone_for_kinds(self, job: Job, row: ResultRow, *, is_needed: bool) -> bool:
        """Take a violation, and the job that finds its fault kinds. Return False if it is not worth its time."""
        is_rerun = isinstance(row, RerunRow)  # These have their own sample.
        checker = row.system, row.variant, row.origin and row.origin.finder, is_rerun
        self._violation_counts[checker] += 1
        has_spare_time = not self._entries and self._spent_seconds < TIME_SHARE * self._test_seconds
        if not (is_needed or has_spare_time or self._violation_counts[checker] <= SAMPLED_VIOLATIONS):
            return False
        self._entries[row.number] = _Entry(job, row)
        return True

    def purpose_of(self, job_number: int) -> JobPurpose:
        return self._entries[job_number].job.purpose

    def due_jobs(self) -> Iterator[Job]:
        """Yield each job once, as soon as it fits into the share even if all running ones use their whole limit."""
        for position, entry in enumerate([*self._entries.values()], 1):
            fits = self._spent_seconds + position * LOCALIZATION_SECONDS <= TIME_SHARE * self._test_seconds
            is_cheap = not runtime_kind_for(entry.job.test).is_expensive
            if (fits or is_cheap) and not entry.is_offered:
                entry.is_offered = True
                yield entry.job

    def remaining_jobs(self) -> list[Job]:
        return [entry.job for entry in self._entries.values()]

    def finish(self, result: ResultRow) -> ResultRow:
        """Return the row to count for a finished job. It is the original one if the job did not reproduce that."""
        entry = self._entries.pop(result.number)
        original = entry.row
        self._spent_seconds += result.cpu
        if entry.job.purpose is JobPurpose.FIND_FAULT_KINDS:
            if result.origin != original.origin:
                return original
            return replace(original, required_kinds=result.required_kinds, exclusion=result.exclusion)
        origins = [row.origin for row in (result, *(result.others or ())) if row.found_by]
        return result if result.found_by and original.origin in origins else original

    def abandon(self) -> list[ResultRow]:
        """Remove the remaining failures, and return their rows."""
        rows = self.rows
        self._entries.clear()
        return rows
