"""Postpones the reruns that localize a failure of external programs, so that they do not delay the tests.

A failure's group depends on its crash point. So it is reported and saved at once, but *counted* only after its
localization. That job repeats the original one, with diagnosis enabled. It runs between the tests once their time
has earned it, and otherwise after them.
"""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from ...search.search_run import LOCALIZATION_SECONDS
from .job import Job
from .row import ResultRow

TIME_SHARE: Final = 0.5
"""The CPU time for localization, relative to that of the tests. At their end, it is at least `LOCALIZATION_SECONDS`."""


@dataclass
class _Entry:
    job: Job
    row: ResultRow
    is_offered: bool = False


class PostponedFailures:
    """The failures that wait for their localization, in the order in which they occurred."""

    def __init__(self) -> None:
        self._entries: dict[int, _Entry] = {}
        self._seen: set[Hashable] = set()
        self._test_seconds = 0.0
        self._spent_seconds = 0.0

    def __contains__(self, job_number: int) -> bool:
        return job_number in self._entries

    @property
    def rows(self) -> list[ResultRow]:
        return [entry.row for entry in self._entries.values()]

    @property
    def has_time(self) -> bool:
        """Whether another localization may start after the tests."""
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

    def due_jobs(self) -> Iterator[Job]:
        """Yield each job once, as soon as it fits into the share even if all running ones use their whole limit."""
        for position, entry in enumerate([*self._entries.values()], 1):
            fits = self._spent_seconds + position * LOCALIZATION_SECONDS <= TIME_SHARE * self._test_seconds
            if fits and not entry.is_offered:
                entry.is_offered = True
                yield entry.job

    def remaining_jobs(self) -> list[Job]:
        return [entry.job for entry in self._entries.values()]

    def finish(self, localized: ResultRow) -> ResultRow:
        """Return the row to count for a finished job. It is the original one if the job did not reproduce that."""
        original = self._entries.pop(localized.number).row
        self._spent_seconds += localized.cpu
        origins = [row.origin for row in (localized, *(localized.others or ())) if row.found_by]
        return localized if localized.found_by and original.origin in origins else original

    def abandon(self) -> list[ResultRow]:
        """Remove the remaining failures, and return their rows."""
        rows = self.rows
        self._entries.clear()
        return rows
