"""The state of one campaign run: its results, its reruns, and the failure groups inherited from earlier runs."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

from msgspec import UNSET
from msgspec.structs import replace

from splitbrain.nemesis.fault_kinds import provides

from ...definition.recorded_walk import is_reduced
from ..execution.row import RerunRow, ResultRow
from ..execution.store import CampaignMetadata, read_reruns, read_rows
from ..grouping.signature import FailureSignature
from ..grouping.tally import SignatureBucket, Tally
from .failure_db import Example, FailureDatabase
from .resolution import Outcome
from .tracker import FailureTracker, trackers_of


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
        return any(key in tracker.keys and not tracker.is_fixed for tracker in self._open_trackers())

    def needs_localization(self, row: ResultRow) -> bool:
        """Whether a failure's localization can change the campaign's result.

        A known failure may hide others, which only its reruns show. An earlier group with a crash point recognizes only
        a localized failure.
        """
        if self.metadata.known:
            return True
        return any(example.crash_points for example in self._examples_of(row, self.trackers))

    def repeats_example(self, row: ResultRow) -> bool:
        """Whether a failed rerun needs the same kinds of faults as its example: it is that run, or its shrunk test."""
        example = self._example_of(row)
        if example is None or example.kinds is None or not isinstance(row, RerunRow):
            return False
        return is_reduced(row.test) or (row.origin, row.failed_at) == (example.origin, example.failed_at)

    def with_assumed_kinds[Row: ResultRow](self, row: Row) -> Row:
        """Let a violation whose required faults are untested join a group, if its run had the faults of that group."""
        if row.fault_kinds is UNSET or row.group_kinds is not None:
            return row
        present = row.fault_kinds or ()
        buckets = sorted(self.tally.buckets.values(), key=lambda bucket: -bucket.count)
        identity = row.system, row.bug, row.origin
        signatures = (bucket.signature for bucket in buckets)
        candidates = [each.kinds for each in signatures if (each.system, each.bug, each.origin) == identity]
        earlier = self._examples_of(row, self._open_trackers())
        candidates += [each.kinds for each in earlier if each.origin == row.origin]
        # Prefer a rerun's own group, then groups that need no substitute for a kind, and then frequent groups.
        candidates.sort(key=lambda kinds: not {*present}.issuperset(kinds or ()))
        own = self._example_of(row)
        if own and own.origin and own.origin.finder in row.found_by:
            candidates.insert(0, own.kinds)
        fitting = (kinds for kinds in candidates if kinds is not None and provides(present, kinds))
        return replace(row, assumed_kinds=next(fitting, UNSET))

    def add(self, row: ResultRow) -> SignatureBucket | None:
        """Count a run or rerun. Return its bucket if the row created it."""
        self.started = self.started or row.started
        for tracker in self.trackers:
            tracker.learn_name(row)
        if not isinstance(row, RerunRow):
            return self.tally.add(row)
        self.reruns.append(row)
        for tracker in self.trackers:
            tracker.add(row)
        for bucket in self.tally.buckets.values():
            self.tally.update_age(bucket)
        return self.tally.add_rerun(row)

    def read(self) -> CampaignRun:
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

    def _open_trackers(self) -> Iterator[FailureTracker]:
        return (tracker for tracker in self.trackers if tracker.tracked.status != "gone")

    def _example_of(self, row: ResultRow) -> Example | None:
        """Return the stored example that a row has rerun."""
        key = row.of if isinstance(row, RerunRow) else None
        return next((example for example in self._examples_of(row, self.trackers) if example.key == key), None)

    def _examples_of(self, row: ResultRow, trackers: Iterable[FailureTracker]) -> list[Example]:
        """Return the stored examples of the row's system."""
        index = row.number % len(self.plan.tests)
        return [example for each in trackers if index in each.test_indices for example in each.tracked.examples]
