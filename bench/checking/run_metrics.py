"""Measures what a run has tested. inconclusive.py and caveats.py say where that is too little."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Sequence
from functools import cached_property
from math import inf

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.effects import disturbing
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.systems.system import Deployment, System

from ..definition.test import Test
from ..definition.workload import Workload
from .finished_run import FinishedRun
from .leaders import Leaders
from .writes import acknowledged_writes


class RunMetrics:
    """The facts of a run from which its objections and caveats follow. Times are nanoseconds."""

    def __init__(
        self, test: Test, system: System, workload: Workload, deployment: Deployment, played: FinishedRun
    ) -> None:
        self.test, self.system, self.workload, self.played = test, system, workload, played
        self._groups = deployment.groups
        summary, effects = played.summary, played.effects
        self.end = summary.ended_at if summary.healed_at is None else summary.healed_at
        """The end of the fault phase."""
        self.operations = [each for each in played.history.operations if each.invoked >= summary.warmed_at]
        """The operations after the warm-up."""
        self.writes = acknowledged_writes(self.operations, workload.checkers)
        """Those of them that have changed something; None if that is not known."""
        disturbed = {fault.unit for fault in disturbing(played.faults)}
        self.effective = [
            each for each in effects if each.count and each.started is not None and each.unit in disturbed
        ]
        """The faults that had an effect."""
        self.after_heal = [each for each in effects if each.started and each.started > self.end]
        self.active = ActiveTime(self.effective, self.end)

    @property
    def is_chosen(self) -> bool:
        """Whether a user or a script chose the operations. These are not expected to test much."""
        return bool(self.test.requests or self.workload.script)

    @cached_property
    def requested(self) -> int:
        """The number of operations that were invoked in the fault phase."""
        return sum(each.invoked < self.end for each in self.operations)

    @cached_property
    def final_operations(self) -> Sequence[Operation]:
        """The workload's final requests, with their retries."""
        first = self.played.summary.first_final
        return () if first is None else self.played.history.operations[first:]

    @cached_property
    def leaders(self) -> Leaders:
        """The leaders until the first fault after the heal."""
        world = self.played.world
        roles = world.roles if world.servers is None else world.servers.roles
        until = min((each.started or 0 for each in self.after_heal), default=inf)
        first_fault = min((each.started or 0 for each in self.effective), default=self.end)
        return Leaders([span for span in roles if span.start <= until], self._groups, first_fault)

    @cached_property
    def on_leaders(self) -> list[Effect]:
        """The faults that took a leader away."""
        units = {unit.fault.unit: unit for unit in self.played.summary.units}
        return [
            each for each in self.effective if each.unit in units and self.leaders.taken_away(units[each.unit], each)
        ]

    @cached_property
    def tested(self) -> RunCounts:
        succeeded = [each for each in self.played.history.operations if each.outcome == "ok"]
        writes = self.writes
        passing = ActiveTime((each for each in self.effective if each.family != "crash"), self.end)
        succeeded_during, writes_during = passing.answers(succeeded), passing.answers(writes or ())
        return RunCounts(
            succeeded=len(succeeded),
            succeeded_during_faults=succeeded_during,
            writes=None if writes is None else sum((each.completed or 0) <= self.end for each in writes),
            writes_during_faults=None if writes is None else writes_during,
            succeeded_after_crashes=self.active.answers(succeeded) - succeeded_during,
            writes_after_crashes=self.active.answers(writes or ()) - writes_during,
            failovers=self.leaders.failovers,
            leader_faults=len(self.on_leaders),
            restarts=sum(each.count for each in self.effective if each.family in KILLS and each.stopped is not None),
            episodes=dict(sorted(Counter(str(each.family) for each in self.effective).items())),
        )


class ActiveTime:
    """The times until `end` at which at least one of some faults was active."""

    def __init__(self, effects: Iterable[Effect], end: int) -> None:
        self._starts: list[int] = []
        self._stops: list[int] = []
        for start, stop in sorted(span_of(effect, end) for effect in effects):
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

    def turns_away(self, operations: Iterable[Operation]) -> bool:
        """Whether an operation that was invoked at one of these times did not succeed."""
        return any(self._overlaps(each.invoked, each.invoked) for each in operations if each.outcome != "ok")

    def _overlaps(self, start: int, stop: int) -> bool:
        last = bisect_left(self._starts, stop) - 1
        return last >= 0 and start <= self._stops[last]


def span_of(effect: Effect, end: int) -> tuple[int, int]:
    """When a fault began, and when it was over, but not after `end`."""
    start = effect.started or 0
    return start, max(start, end if effect.stopped is None else min(effect.stopped, end))
