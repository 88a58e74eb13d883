"""Combines a campaign run's results with the failure database. All reports derive from the resulting `Triage`."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from splitbrain.reports.formatting.text import pluralize

from ...exit_codes import INVALID
from ..execution.row import RerunRow
from ..grouping.examples import stored_at
from ..grouping.failure_groups import FailureGroup, failure_groups_of
from ..grouping.signature import FailureSignature
from ..grouping.statuses import STATUSES, Status
from ..grouping.tally import Tally
from .campaign_run import CampaignRun
from .db_update import DatabaseUpdate
from .failure_db import RETAINED_CAMPAIGNS, FailureDatabase, Summary, TrackedFailure, headline, in_order


@dataclass(frozen=True)
class UnseenFailure:
    """A previously open group that did not recur, with its reruns in this campaign run."""

    tracked: TrackedFailure
    reruns: Sequence[RerunRow] = ()
    missing_seeds: int | None = None
    """For a group that is "not seen", the seed count with which another campaign run can resolve it, if any."""
    needs_statistics: bool = False
    """Whether passing tests must resolve it, because its examples cannot be confirmed."""
    symptom_recurs: bool = False
    """Whether it is fixed, but another failure has its symptom."""

    @property
    def status(self) -> Status:
        return self.tracked.status


@dataclass(frozen=True)
class Triage:
    """The outcome of a campaign run or a multi-seed run. Only campaigns set `earlier` and `failure_db`.

    Attributes:
        failure_groups: The failure groups that occurred.
        absent: The tracked groups that did not recur.
        shortfall: How many of the planned runs finished. Empty if all did.
        earlier: The stored entries of recurring groups, by each group's current signature.
        failure_db: The failure database for the next campaign run.
        inconclusive_reason: The reason why too little was tested to pass, or empty.
    """

    tally: Tally
    failure_groups: Sequence[FailureGroup] = ()
    absent: Sequence[UnseenFailure] = ()
    shortfall: str = ""
    earlier: Mapping[FailureSignature, TrackedFailure] = field(default_factory=dict)
    failure_db: FailureDatabase = field(default_factory=FailureDatabase)
    inconclusive_reason: str = ""

    @property
    def exit_code(self) -> int:
        """The exit code, assuming no interruption."""
        if self.failure_db.is_failing:  # This includes unresolved failures that did not recur.
            return INVALID
        return self.tally.result().exit_code

    @property
    def caveat(self) -> str:
        """The shortfall and the inconclusive reason, for the end of a heading."""
        return "; ".join(filter(None, (self.shortfall, self.inconclusive_reason)))

    @property
    def previous(self) -> str:
        """The directory name of the previous campaign run. Empty if there was none."""
        return self.failure_db.campaign_runs[-2].directory if self.failure_db.campaign_runs[1:] else ""

    @property
    def counts(self) -> Counter[Status]:
        """The number of failure groups with each status."""
        return Counter((*map(self.status, self.failure_groups), *(each.status for each in self.absent)))

    @property
    def headline(self) -> str:
        return headline(self.counts)

    @property
    def resolving_seeds(self) -> range:
        """The seeds with which another campaign run can resolve the unseen groups. None of them has been counted."""
        samples = (sample for each in self.absent for sample in each.tracked.samples)
        first = max([self.failure_db.next_seed, *(stop for sample in samples for _, stop in sample.passed_seeds)])
        return range(first, first + max((each.missing_seeds or 0 for each in self.absent), default=0))

    def status(self, group: FailureGroup) -> Status:
        # A "new" group matches no open entry, so its stored entry is a resolved one.
        return "back" if group.status == "new" and group.signature in self.earlier else group.status


def triage_of(campaign_run: CampaignRun, *, interrupted: bool = False) -> Triage:
    """Group the failures using their saved runs, and compare the groups with the failure database."""
    tally = campaign_run.tally
    name = campaign_run.directory.name
    failure_groups = failure_groups_of(tally, partial(stored_at, campaign_run.directory, campaign_run.plan))
    update = DatabaseUpdate(campaign_run, failure_groups)
    unseen = sorted(update.unseen_entries(), key=lambda each: STATUSES.index(each[1].status))
    shortfall = shortfall_of(tally.count, campaign_run.plan.size, interrupted=interrupted)
    inconclusive_reason = "" if interrupted else tally.result().reason
    if inconclusive_reason and campaign_run.reruns and not tally.count:
        inconclusive_reason = "no new test was run"
    summary = Summary(
        directory=name,
        started=campaign_run.started,
        outcome=tally.outcome,
        shortfall=shortfall,
        inconclusive_reason=inconclusive_reason,
    )
    failure_db = FailureDatabase(
        name=campaign_run.metadata.name,
        next_seed=campaign_run.next_seed,
        campaign_runs=(*campaign_run.earlier_db.campaign_runs, summary)[-RETAINED_CAMPAIGNS:],
        failure_groups=tuple(in_order((*map(update.entry_for, failure_groups), *(group for _, group in unseen)))),
    )
    # Groups that were resolved earlier get no status in this campaign run, and are not reported again.
    absent = []
    for tracker, tracked in unseen:
        if name in tracked.status_history:
            seeds = update.seeds_to_resolve(tracker, tracked) if tracked.status == "not seen" else None
            needs_statistics = bool(tracker.test_indices) and tracker.needs_statistics
            absent.append(UnseenFailure(tracked, tracker.reruns, seeds, needs_statistics, update.recurs(tracker)))
    earlier = {
        group.signature: trackers[0].tracked
        for group in failure_groups
        if (trackers := update.matching_trackers(group))
    }
    return Triage(tally, failure_groups, absent, shortfall, earlier, failure_db, inconclusive_reason)


def shortfall_of(done: int, planned: int | None, *, interrupted: bool) -> str:
    """Such as `interrupted after 5 of 10 runs`; "" if all tests have run to their end."""
    if not interrupted and (planned is None or done >= planned):
        return ""
    tests = pluralize(done, "run") if planned is None else f"{done:,} of {pluralize(planned, 'run')}"
    return f"{'interrupted' if interrupted else 'ended'} after {tests}"
