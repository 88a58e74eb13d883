"""The state of one campaign run: its results, its reruns, and the failure groups inherited from earlier runs."""

from collections import defaultdict
from pathlib import Path

from ..execution.row import RerunRow, ResultRow
from ..execution.store import CampaignMetadata, read_reruns, read_rows
from ..grouping.signature import FailureSignature
from ..grouping.tally import SignatureBucket, Tally
from .failure_db import FailureDatabase
from .resolution import Outcome
from .tracker import trackers_of


class CampaignRun:
    """`earlier_db` is the failure database of the earlier campaign runs. `keep` is the example count per signature."""

    def __init__(self, directory: Path, metadata: CampaignMetadata, earlier_db: FailureDatabase, keep: int = 1) -> None:
        self.directory = directory
        self.metadata = metadata
        self.plan = metadata.plan
        self.earlier_db = earlier_db
        # A tracker recognizes one earlier failure group by its signature keys, and collects its reruns.
        self.trackers = [tracker for tracked in earlier_db.failure_groups for tracker in trackers_of(tracked, metadata)]
        self.reruns: list[RerunRow] = []
        self.started = 0.0  # in Unix time, from the first row
        earlier_keys = self if earlier_db.campaign_runs else None  # See `__contains__`: reruns can add keys later.
        self.tally = Tally(keep, earlier_keys, metadata.known, self.plan.variants, metadata.names)

    def __contains__(self, key: object) -> bool:
        """Return whether the signature key belongs to an unresolved group from an earlier campaign run."""
        return any(key in tracker.keys and tracker.tracked.status != "gone" for tracker in self.trackers)

    def needs_localization(self, row: ResultRow) -> bool:
        """Whether a failure's localization can change the campaign's result.

        A known failure may hide others, which only its reruns show. An earlier group with a crash point recognizes only
        a localized failure.
        """
        if self.metadata.known:
            return True
        index = row.number % len(self.plan.tests)
        groups = (tracker.tracked for tracker in self.trackers if index in tracker.test_indices)
        return any(example.crash_points for group in groups for example in group.examples)

    def add(self, row: ResultRow) -> SignatureBucket | None:
        """Count a run or rerun. Return its bucket if the row created it."""
        self.started = self.started or row.started
        if not isinstance(row, RerunRow):
            return self.tally.add(row)
        self.reruns.append(row)
        if row.purpose == "measure":  # It only estimates the rate of a failure that is already counted.
            return None
        for tracker in self.trackers:
            tracker.add(row)
        return self.tally.add_rerun(row)

    def read(self) -> "CampaignRun":
        """Count all stored rows. Raises RunDirectoryError if they cannot be read."""
        for rows in (read_reruns(self.directory), read_rows(self.directory)):
            for row in rows:
                self.add(row)
        return self

    def outcomes(self) -> defaultdict[int, list[Outcome]]:
        """Return the stored outcomes, by the test's index in the plan."""
        by_test: defaultdict[int, list[Outcome]] = defaultdict(list)
        in_real_time = [job.is_real_time for job in self.plan.tests]
        for row in read_rows(self.directory):
            index = row.number % len(self.plan.tests)
            signature = None if row.passed else FailureSignature.of(row)
            # A repeated seed counts only once, except in real time, where every run differs.
            by_test[index].append(Outcome(None if in_real_time[index] else row.seed, row.operations, signature))
        return by_test

    @property
    def next_seed(self) -> int:
        """The seed after the highest one that it has tested. Idle workers run seeds ahead of their turn."""
        first_seeds = (job.test.seed for job in self.plan.tests)
        return max((*first_seeds, *(runs.highest_seed + 1 for runs in self.tally.runs.values())))
