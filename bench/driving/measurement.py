"""Measures what a run has tested, and says in words where that is too little."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from math import inf
from textwrap import shorten

from splitbrain.checkers.stats import LONGEST
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.effects import disturbing
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.record import Grade
from splitbrain.reports.tested import Tested
from splitbrain.reports.words import counted, duration

from ..definition.catalogue import bundled
from .driver import Played
from .leaders import Leaders
from .preparation import Prepared
from .writes import acknowledged_writes


@dataclass(frozen=True)
class Measured:
    """The counts of a run. With an `objection` the run proves nothing; the `caveat` belongs in its headline."""

    tested: Tested
    objection: tuple[Grade, str] | None = None
    caveat: str = ""


def measure(prepared: Prepared, played: Played) -> Measured:
    """Count what the run has tested. Operations that a user or a script chose are not expected to test much."""
    summary, operations = played.summary, played.history.operations
    end = summary.ended_at if summary.healed_at is None else summary.healed_at
    disturbed = {fault.unit for fault in disturbing(played.faults)}
    effective = [each for each in played.effects if each.count and each.started is not None and each.unit in disturbed]
    active = _Active(effective, end)
    succeeded = [each for each in operations if each.outcome == "ok"]
    operations = tuple(each for each in operations if each.invoked >= summary.warmed_at)
    writes = acknowledged_writes(operations, prepared.workload.checkers)
    servers = played.world.servers
    roles = played.world.roles if servers is None else servers.roles
    away = min((each.started for each in played.effects if each.started and each.started > end), default=inf)
    leaders = Leaders([span for span in roles if span.start <= away], prepared.deployment.groups)
    units = {unit.fault.unit: unit for unit in summary.units}
    on_leaders = [each for each in effective if each.unit in units and leaders.taken_away(units[each.unit], each)]
    tested = Tested(
        succeeded=len(succeeded),
        succeeded_during_faults=active.answers(succeeded),
        writes=None if writes is None else sum((each.completed or 0) <= end for each in writes),
        writes_during_faults=None if writes is None else active.answers(writes),
        failovers=leaders.failovers,
        leader_faults=len(on_leaders),
        restarts=sum(each.count for each in effective if each.family in KILLS and each.stopped is not None),
        episodes=dict(sorted(Counter(str(each.family) for each in effective).items())),
    )
    if prepared.test.requests or prepared.workload.script:
        return Measured(tested)
    longest = max((_stop(each, end) - (each.started or 0) for each in on_leaders), default=0)
    caveat = _caveat(prepared, tested, longest, ", ".join(leaders.at(end)))
    if tested.writes == 0:
        return Measured(tested, ("vacuous", _no_write([each for each in operations if each.invoked < end], writes)))
    if effective and not any(map(active.meets, operations)):
        faults = f"{counted(len(effective), 'fault')} in {duration(active.length)}"
        advice = "let faults last longer, or let clients send more operations (--rate)"
        return Measured(tested, ("inert", f"no operation ran while a fault was active ({faults}): {advice}"))
    return Measured(tested, caveat=caveat)


class _Active:
    """The times until `end` at which at least one of some faults was active."""

    def __init__(self, effects: Iterable[Effect], end: int) -> None:
        self._starts: list[int] = []
        self._stops: list[int] = []
        for start, stop in sorted((effect.started or 0, _stop(effect, end)) for effect in effects):
            if self._stops and start <= self._stops[-1]:
                self._stops[-1] = max(self._stops[-1], stop)
            else:
                self._starts.append(start)
                self._stops.append(stop)

    @property
    def length(self) -> int:
        return sum(self._stops) - sum(self._starts)

    def meets(self, operation: Operation) -> bool:
        """Whether the operation was open at one of these times."""
        return self._overlaps(
            operation.invoked, self._stops[-1] if operation.completed is None else operation.completed
        )

    def answers(self, operations: Iterable[Operation]) -> int:
        """How many of the operations were completed at one of these times."""
        return sum(self._overlaps(each.completed, each.completed) for each in operations if each.completed is not None)

    def _overlaps(self, start: int, stop: int) -> bool:
        last = bisect_left(self._starts, stop) - 1
        return last >= 0 and start <= self._stops[last]


def _stop(effect: Effect, end: int) -> int:
    return max(effect.started or 0, end if effect.stopped is None else min(effect.stopped, end))


def _no_write(before_heal: list[Operation], after_heal: list[Operation] | None) -> str:
    """Why no write was acknowledged before the heal, as far as the history shows it."""
    if after_heal:
        asked = counted(len(before_heal), "operation")
        advice = "give the run more --time"
        if before_heal and all(each.outcome == "fail" for each in before_heal):
            advice = f"all were refused; if the system starts slowly, let its adapter wait with `ready`, or {advice}"
        return f"no write was acknowledged before the faults ended ({asked} until then): {advice}"
    errors = Counter(each.error for each in before_heal if each.error)
    told = "".join(f" (the most frequent error: {shorten(error, LONGEST)})" for error, _ in errors.most_common(1))
    return f"no write was acknowledged{told}: check that the system accepts writes, with --faults none"


def _caveat(prepared: Prepared, tested: Tested, longest: int, leader: str) -> str:
    """The caveat of a run without a failover. `longest` is the longest time that a fault took a leader away."""
    test, model = prepared.test, prepared.system.fault_model
    if test.probe is not None and tested.failovers == 0:
        advice = (
            f"to test a failover, let the command keep {leader} away for longer than the cluster takes to replace it"
        )
        return f"the leader never changed: {advice}"
    if not tested.failover_missed or model.failover == 0:
        return ""
    if test.schedule:
        advice = "let the faults of the plan last longer"
    elif prepared.system.cluster is not None:
        advice = "raise fault_time in the cluster file, and --time"
    elif model.failover is None and not bundled(test.system):
        advice = "try other seeds or a longer --time, and state the system's `failover` time"
    else:
        advice = "try other seeds or a longer --time"
    return f"the leader never changed, although faults took it away for up to {duration(longest)}: {advice}"
