"""Measures what a run has tested. inconclusive.py and caveats.py say where that is too little.

A run has a warm-up, a fault phase that ends with the *heal*, recovery checks, and final requests. An `Effect` is the
outcome of one fault: `unit` is the fault's id, and `count` the number of messages, servers and so on that it affected.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Sequence
from functools import cached_property
from math import inf

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.effects import coverage_name, disturbing_faults
from splitbrain.nemesis.family import KILLS, PERMANENT
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.systems.system import Tolerance

from ...setup.setup import Setup
from .finished_run import FinishedRun
from .leaders import Leaders
from .writes import acknowledged_writes, was_served


class RunMetrics:
    """The measurements that decide whether a run is inconclusive or has caveats. Times are in nanoseconds."""

    def __init__(self, setup: Setup, finished: FinishedRun) -> None:
        self.setup = setup
        self.test = setup.test
        self.system = setup.system
        self.workload = setup.workload
        self.finished = finished
        self.groups = setup.groups
        """The group of each server."""
        summary, effects = finished.summary, finished.effects
        self.faults_end = summary.ended_at if summary.healed_at is None else summary.healed_at
        """The end of the fault phase."""
        self.after_warm_up = [op for op in finished.history.operations if op.invoked >= summary.warmed_at]
        """The operations that reports count."""
        self.operations = self.after_warm_up if summary.has_extra_warm_up else finished.history.operations
        """The operations that count as tested: all but the warm-up's own requests."""
        self.writes = acknowledged_writes(self.operations, self.workload.checkers)
        """The acknowledged writes among them, or None if writes cannot be identified."""
        fault_phase_ids = {fault.unit for fault in disturbing_faults(finished.faults)}
        self.effective_faults = [
            effect
            for effect in effects
            if effect.count and effect.started is not None and effect.unit in fault_phase_ids
        ]
        """The faults of the fault phase that started and affected something."""
        # These faults test the recovered system, for example its availability while a server is down.
        self.after_heal = [effect for effect in effects if effect.started and effect.started > self.faults_end]
        # The time during which any of the effective faults was active.
        self.active = ActiveTime(self.effective_faults, self.faults_end)

    def tolerance_of(self, server: str) -> Tolerance:
        """Return the tolerance of the server's group."""
        return self.system.fault_model.tolerance(self.groups[server])

    @property
    def has_fixed_requests(self) -> bool:
        """Whether a user or a script chose the operations. These are not expected to test much."""
        return bool(self.test.requests or self.workload.script)

    @cached_property
    def invoked_count(self) -> int:
        """The number of operations that were invoked in the fault phase."""
        return sum(op.invoked < self.faults_end for op in self.operations)

    @cached_property
    def final_operations(self) -> Sequence[Operation]:
        """The workload's final requests, with their retries."""
        summary = self.finished.summary
        if summary.first_final is None:
            return ()
        return self.finished.history.operations[summary.first_final : summary.first_final_write]

    @cached_property
    def leaders(self) -> Leaders:
        """The run's leaders. Elections that the `after_heal` faults cause are left out."""
        runtime = self.finished.runtime
        roles = runtime.roles if runtime.servers is None else runtime.servers.roles
        until = min((effect.started or 0 for effect in self.after_heal), default=inf)
        first_fault = min((effect.started or 0 for effect in self.effective_faults), default=self.faults_end)
        return Leaders([span for span in roles if span.start <= until], self.groups, first_fault)

    @cached_property
    def leader_faults(self) -> list[Effect]:
        """The faults that stopped a leader or cut it off from its majority."""
        # Each fault as it was injected, with the links that it cut, by fault id.
        units = {unit.fault.unit: unit for unit in self.finished.summary.units}
        return [
            effect
            for effect in self.effective_faults
            if effect.unit in units and self.leaders.made_unavailable(units[effect.unit], effect)
        ]

    @cached_property
    def tested(self) -> RunCounts:
        """The counts that are stored with the run, and summed over a campaign."""
        succeeded = [op for op in self.finished.history.operations if op.outcome == "ok"]
        writes = self.writes
        # A `crash` is permanent, so it is counted separately. Otherwise the rest of the run would be "during faults".
        transient = ActiveTime(
            (effect for effect in self.effective_faults if effect.family not in PERMANENT), self.faults_end
        )
        succeeded_during = transient.count_completed(succeeded)
        writes_during = transient.count_completed(writes or ())
        return RunCounts(
            succeeded=len(succeeded),
            warm_up_operations=len(self.finished.history) - len(self.after_warm_up),
            warm_up_succeeded=len(succeeded) - sum(op.outcome == "ok" for op in self.after_warm_up),
            succeeded_during_faults=succeeded_during,
            writes=None if writes is None else sum((op.completed or 0) <= self.faults_end for op in writes),
            writes_during_faults=None if writes is None else writes_during,
            succeeded_after_crashes=self.active.count_completed(succeeded) - succeeded_during,
            writes_after_crashes=self.active.count_completed(writes or ()) - writes_during,
            failovers=self.leaders.failovers,
            leader_faults=len(self.leader_faults),
            expects_failover=self.system.fault_model.failover != 0,
            restarts=sum(
                effect.count
                for effect in self.effective_faults
                if effect.family in KILLS and effect.stopped is not None
            ),
            shutdown_crashes=self.finished.runtime.shutdown_crashes,
            unclean_shutdowns=self.finished.runtime.unclean_shutdowns,
            served_after_faults=self._served_after_faults(),
            # The number of faults of each type.
            episodes=dict(sorted(Counter(map(coverage_name, self.effective_faults)).items())),
        )

    def _served_after_faults(self) -> int:
        transient = (effect for effect in self.effective_faults if effect.family not in PERMANENT)
        last_stop = max((span_of(effect, self.faults_end)[1] for effect in transient), default=0)
        served = [op for op in self.after_warm_up if (op.completed or 0) >= last_stop and was_served(op)]
        return len(served) if any(op.outcome == "ok" for op in served) else 0


class ActiveTime:
    """The time during which any fault was active, up to `end`.

    Overlapping faults are merged: 1-4, 3-6 and 8-9 give `_starts = [1, 8]` and `_stops = [6, 9]`.
    """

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

    def overlaps(self, operation: Operation) -> bool:
        """Return whether the operation overlapped a fault."""
        return self._overlaps(
            operation.invoked, self._stops[-1] if operation.completed is None else operation.completed
        )

    def count_completed(self, operations: Iterable[Operation]) -> int:
        """Count the operations that completed during a fault."""
        return sum(self._overlaps(op.completed, op.completed) for op in operations if op.completed is not None)

    def has_unsuccessful(self, operations: Iterable[Operation]) -> bool:
        """Return whether an operation that was invoked during a fault did not succeed."""
        return any(self._overlaps(op.invoked, op.invoked) for op in operations if op.outcome != "ok")

    def _overlaps(self, start: int, stop: int) -> bool:
        # The intervals are disjoint and sorted, so only the last one that starts before `stop` matters.
        last = bisect_left(self._starts, stop) - 1
        return last >= 0 and start <= self._stops[last]


def span_of(effect: Effect, end: int) -> tuple[int, int]:
    """Return a fault's start and stop times. The stop is capped at `end`, but never precedes the start."""
    start = effect.started or 0
    return start, max(start, end if effect.stopped is None else min(effect.stopped, end))
