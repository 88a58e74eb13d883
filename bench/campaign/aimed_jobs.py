"""Turns every second job of a simulated server into an aimed one, and learns from the rows of these jobs."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.plan import Aim
from splitbrain.reports.sites import RunSites

from ..aiming.aims import aimed, first_aim
from ..aiming.site_table import SiteTable, key_of, read_table, write_tables
from ..definition import catalogue
from ..definition.test import Test
from .job import Job
from .row import Row

TURN, APPLICATIONS_TURN = 2, 8
"""One in so many runs is aimed. An application's files are mostly those of its database, and its runs cost more."""
OVERLAP: Final = 4
"""One in so many of the aimed runs so far may still be running when the next one begins."""
WITHOUT_SITES: Final = 2
"""If so many aimed runs have ended without a change of a file, the faults of all further runs are drawn."""


@dataclass
class _Track:
    """The aimed runs of one test. The table has the first `learned` of them, and `ended` has the later ones."""

    key: str
    first: Aim
    table: SiteTable
    turn: int
    learned: int = 0
    ended: dict[int, RunSites] = field(default_factory=dict)

    @property
    def delay(self) -> int:
        """How many runs come before the first aimed one. An application begins with the cheaper, drawn runs."""
        return 0 if self.turn == TURN else self.turn - 1

    def learn(self, count: float) -> None:
        while self.learned < count and self.learned in self.ended:
            self.table.add(self.ended.pop(self.learned))
            self.learned += 1


class AimedJobs:
    """`tests` take turns, as in a `Plan`. Raises RunDirectoryError if the table in `runs` cannot be read.

    An aimed run learns from a fixed number of the earlier ones, and waits for those. So its plan does not depend on
    the number of workers, or on the order in which they finish.
    """

    def __init__(self, tests: Sequence[Job], runs: Path) -> None:
        self._runs, self._tests = runs, len(tests) or 1
        self._tracks = {
            place: _Track(key_of(job.test), first, read_table(runs, key_of(job.test)), _turn_of(job.test))
            for place, job in enumerate(tests)
            if (first := first_aim(job.test))
        }

    def is_ready(self, job: Job) -> bool:
        """Whether the runs have ended from which this job learns."""
        track, index = self._turn(job.number)
        return track is None or all(each in track.ended for each in range(track.learned, _teachers(index)))

    def aimed(self, job: Job) -> Job:
        """The job with an aim, if it is its turn. It must be ready, and jobs must come in their order."""
        track, index = self._turn(job.number)
        if track is None:
            return job
        track.learn(_teachers(index))
        if track.table.runs >= WITHOUT_SITES and not track.table.has_sites:
            return job
        test = aimed(job.test, track.first, track.table)
        return replace(job, test=test, blames=True, unplaced=tuple(sorted(track.table.unplaced)))

    def tell(self, row: Row) -> None:
        """A job has ended."""
        track, index = self._turn(row.number)
        if track is not None:
            track.ended[index] = row.sites or RunSites()

    def save(self, last: float = inf) -> None:
        """Store the tables, with the jobs up to the number `last`. Raises RunDirectoryError if that fails."""
        for place, track in self._tracks.items():
            track.learn(inf if last == inf else ((last - place) // self._tests - track.delay) // track.turn + 1)
        if self._tracks:
            write_tables(self._runs, {track.key: track.table for track in self._tracks.values()})

    def _turn(self, number: int) -> tuple[_Track | None, int]:
        """The track of a job if it is aimed, and its index among the aimed jobs of its test."""
        seeds, place = divmod(number, self._tests)
        track = self._tracks.get(place)
        index, is_drawn = divmod(seeds, TURN) if track is None else divmod(seeds - track.delay, track.turn)
        return None if is_drawn else track, index


def _turn_of(test: Test) -> int:
    system = catalogue.system(test.system, test.world, test.workload, test.options)
    return APPLICATIONS_TURN if system.fault_model.application else TURN


def _teachers(index: int) -> int:
    """The number of earlier runs from which a run learns. The first runs learn most, so they wait for all of them."""
    return index - index // OVERLAP
