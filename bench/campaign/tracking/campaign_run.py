"""One campaign among those of its name: counts its tests and repeats, beside the causes that it was handed."""

from collections import defaultdict
from pathlib import Path

from ..execution.row import RerunRow, ResultRow
from ..execution.store import CampaignMetadata, read_repeats, read_rows
from ..grouping.signature import FailureSignature
from ..grouping.tally import SignatureBucket, Tally
from .failure_db import FailureDatabase
from .resolution import Outcome
from .tracker import watches


class CampaignRun:
    """The campaign in a directory, which comes after those in the memory `before`. It keeps `keep` examples."""

    def __init__(self, directory: Path, about: CampaignMetadata, before: FailureDatabase, keep: int = 1) -> None:
        self.directory, self.about, self.plan, self.before = directory, about, about.plan, before
        self.watches = [watch for cause in before.causes for watch in watches(cause, about)]
        self.repeats: list[RerunRow] = []
        self.started = 0.0
        self.tally = Tally(keep, self if before.nights else None, about.known, self.plan.variants, about.names)

    def __contains__(self, key: object) -> bool:
        """Whether it is a key of a cause that earlier campaigns have seen, and that is not gone."""
        return any(key in watch.keys and watch.cause.status != "gone" for watch in self.watches)

    def add(self, row: ResultRow) -> SignatureBucket | None:
        """Count a test or a repeat. Returns its group, if it is the first in it."""
        self.started = self.started or row.started
        if not isinstance(row, RerunRow):
            return self.tally.add(row)
        self.repeats.append(row)
        if row.repeats == "measure":
            return None
        for watch in self.watches:
            watch.add(row)
        return self.tally.add_repeat(row)

    def read(self) -> "CampaignRun":
        """Count all that is stored in its directory. Raises RunDirectoryError if that cannot be read."""
        for rows in (read_repeats(self.directory), read_rows(self.directory)):
            for row in rows:
                self.add(row)
        return self

    def outcomes(self) -> defaultdict[int, list[Outcome]]:
        """The stored runs of each test, by its place in the plan."""
        found: defaultdict[int, list[Outcome]] = defaultdict(list)
        in_real_time = [job.alone for job in self.plan.tests]
        for row in read_rows(self.directory):
            place = row.number % len(self.plan.tests)
            symptom = None if row.passed else FailureSignature.of(row)
            found[place].append(Outcome(None if in_real_time[place] else row.seed, row.operations, symptom))
        return found

    @property
    def next_seed(self) -> int:
        """The seed after the highest one that it has tested. Idle workers run seeds ahead of their turn."""
        first_seeds = (job.test.seed for job in self.plan.tests)
        return max((*first_seeds, *(runs.highest_seed + 1 for runs in self.tally.runs.values())))
