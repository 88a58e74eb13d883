"""The outcome of a campaign as a list of things to fix."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from splitbrain.reports.words import counted

from ...exits import INVALID, NOT_A_PASS, VALID, worst
from ..counting.causes import Cause, causes_of
from ..counting.examples import stored_at
from ..counting.inconclusive import objection_to
from ..counting.statuses import STATUSES, Status
from ..counting.symptom import Symptom
from ..counting.tally import Tally
from ..running.row import Repeat
from .memory import NIGHTS, Memory, Remembered, Summary, headline, in_order
from .next_memory import Remembering
from .night import Night


@dataclass(frozen=True)
class Absent:
    """An open cause of earlier campaigns that this one did not have, and today's `repeats` of its examples."""

    cause: Remembered
    repeats: Sequence[Repeat] = ()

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
    causes: Sequence[Cause] = ()
    absent: Sequence[Absent] = ()
    shortfall: str = ""
    earlier: Mapping[Symptom, Remembered] = field(default_factory=dict)
    memory: Memory = field(default_factory=Memory)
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

    def status(self, cause: Cause) -> Status:
        return "back" if cause.status == "new" and cause.symptom in self.earlier else cause.status


def triage_of(night: Night, *, interrupted: bool = False) -> Triage:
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
    memory = Memory(
        name=night.about.name,
        next_seed=night.next_seed,
        nights=(*night.before.nights, summary)[-NIGHTS:],
        causes=tuple(in_order((*map(remembering.seen, causes), *(cause for _, cause in others)))),
    )
    absent = [Absent(cause, watch.repeats) for watch, cause in others if name in cause.marks]
    earlier = {cause.symptom: watches[0].cause for cause in causes if (watches := remembering.earlier(cause))}
    return Triage(tally, causes, absent, shortfall, earlier, memory, objection)


def shortfall_of(done: int, planned: int | None, *, interrupted: bool) -> str:
    """Such as `interrupted after 5 of 10 runs`; "" if all tests have run to their end."""
    if not interrupted and (planned is None or done >= planned):
        return ""
    tests = counted(done, "run") if planned is None else f"{done:,} of {counted(planned, 'run')}"
    return f"{'interrupted' if interrupted else 'ended'} after {tests}"
