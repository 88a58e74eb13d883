"""The outcome of a campaign as a list of things to fix."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from splitbrain.reports.formatting.text import pluralize

from ...exit_codes import INVALID, NOT_A_PASS, VALID, worst
from ..execution.row import RerunRow
from ..grouping.examples import stored_at
from ..grouping.failure_groups import FailureGroup, causes_of
from ..grouping.inconclusive import objection_to
from ..grouping.signature import FailureSignature
from ..grouping.statuses import STATUSES, Status
from ..grouping.tally import Tally
from .campaign_run import CampaignRun
from .db_update import Remembering
from .failure_db import RETAINED_CAMPAIGNS, FailureDatabase, Summary, TrackedFailure, headline, in_order


@dataclass(frozen=True)
class UnseenFailure:
    """An open cause of earlier campaigns that this one did not have, and today's `repeats` of its examples."""

    cause: TrackedFailure
    repeats: Sequence[RerunRow] = ()

    @property
    def status(self) -> Status:
        return self.cause.status


@dataclass(frozen=True)
class Triage:
    """The `causes` that were seen, and the `absent` ones. `shortfall` says which part of the tests ran, if not all did.

    For a campaign, `earlier` has the causes that were remembered, by their first symptom today, `memory` is what
    the next campaign gets, and `objection` says why it has tested too little to pass.
    """

    tally: Tally
    causes: Sequence[FailureGroup] = ()
    absent: Sequence[UnseenFailure] = ()
    shortfall: str = ""
    earlier: Mapping[FailureSignature, TrackedFailure] = field(default_factory=dict)
    memory: FailureDatabase = field(default_factory=FailureDatabase)
    objection: str = ""

    @property
    def exit_code(self) -> int:
        """That of a campaign that was not interrupted. Inconclusive runs count only by the `objection`."""
        groups = (group for group in self.tally.groups.values() if not (group.known or group.is_inconclusive))
        codes = [group.examples[0].exit_code for group in groups]
        return worst([*codes, INVALID if self.memory.is_failing else NOT_A_PASS if self.objection else VALID])

    @property
    def caveat(self) -> str:
        """The shortfall and the objection, for the end of a heading."""
        return "; ".join(filter(None, (self.shortfall, self.objection)))

    @property
    def previous(self) -> str:
        """The campaign before this one; "" if there was none."""
        return self.memory.nights[-2].directory if self.memory.nights[1:] else ""

    @property
    def counts(self) -> Counter[Status]:
        """The number of causes with each status."""
        return Counter((*map(self.status, self.causes), *(each.status for each in self.absent)))

    @property
    def headline(self) -> str:
        return headline(self.counts)

    def status(self, cause: FailureGroup) -> Status:
        return "back" if cause.status == "new" and cause.symptom in self.earlier else cause.status


def triage_of(night: CampaignRun, *, interrupted: bool = False) -> Triage:
    """Read the runs that the campaign has kept, and compare its causes with the remembered ones."""
    tally, name = night.tally, night.directory.name
    causes = causes_of(tally, partial(stored_at, night.directory, night.plan))
    remembering = Remembering(night, causes)
    others = sorted(remembering.absent(), key=lambda each: STATUSES.index(each[1].status))
    shortfall = shortfall_of(tally.count, night.plan.size, interrupted=interrupted)
    objection = "" if interrupted else objection_to(tally, has_repeats=bool(night.repeats))
    summary = Summary(
        directory=name, started=night.started, outcome=tally.outcome, shortfall=shortfall, objection=objection
    )
    memory = FailureDatabase(
        name=night.about.name,
        next_seed=night.next_seed,
        nights=(*night.before.nights, summary)[-RETAINED_CAMPAIGNS:],
        causes=tuple(in_order((*map(remembering.seen, causes), *(cause for _, cause in others)))),
    )
    absent = [UnseenFailure(cause, watch.repeats) for watch, cause in others if name in cause.status_history]
    earlier = {cause.symptom: watches[0].cause for cause in causes if (watches := remembering.earlier(cause))}
    return Triage(tally, causes, absent, shortfall, earlier, memory, objection)


def shortfall_of(done: int, planned: int | None, *, interrupted: bool) -> str:
    """Such as `interrupted after 5 of 10 runs`; "" if all tests have run to their end."""
    if not interrupted and (planned is None or done >= planned):
        return ""
    tests = pluralize(done, "run") if planned is None else f"{done:,} of {pluralize(planned, 'run')}"
    return f"{'interrupted' if interrupted else 'ended'} after {tests}"
