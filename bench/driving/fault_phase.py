"""The timeline of the fault phase: when each fault of the plan begins and ends.

In real time faults wait, and end early, where clients would hardly be served otherwise (nemesis/pacing.py). The time of
the plan stands still meanwhile, and also during an outage (outage.py).
"""

import heapq
from collections.abc import Sequence
from typing import Final

from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.nemesis.pacing import FaultPacer
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import System

from ..definition.generators import Generator, Limit, Stagger, TimeLimit, Timetable
from ..definition.test import Test
from ..definition.workload import Calls, Workload
from ..worlds.actions import Action, Arm, Inject, Undo
from ..worlds.choice import kind_of
from .outage import Outages

NEVER: Final = 1 << 200
"""Later than any deadline (nanoseconds)."""


def fault_phase(
    test: Test, system: System, workload: Workload, calls: Calls, plan: Sequence[Fault]
) -> "tuple[FaultPhase, Generator]":
    """The timeline of the faults, and the requests of clients meanwhile."""
    pace, real_time = workload.pace(test), not kind_of(system, test).repeatable
    requests: Generator
    if test.requests:
        requests = Timetable(request for request in test.requests if request.at is not None)
    else:
        requests = Stagger(pace, stream(test.seed, "workload", "pace"), Limit(test.operations, calls.faults))
    paced = real_time and not test.schedule and not system.fault_model.interval
    pacer = FaultPacer(workload.lasts(test), pace) if paced else None
    outages = Outages(test, requests, real_time=real_time) if any(fault.outage for fault in plan) else None
    return FaultPhase(plan, test.time, pacer, outages), outages or TimeLimit(test.time, requests)


class FaultPhase:
    """Decides when to begin and end the faults of a plan. Times are nanoseconds of the world's clock.

    `units` are the faults that have begun, and `waited` is how long faults waited until clients were served again.
    `timeouts` are the longer timeouts of clients under the active faults, by unit.
    """

    __slots__ = (
        "_armed", "_away", "_due", "_end", "_late", "_left", "_now", "_outages", "_over", "_pacer", "_undo",
        "timeouts", "units", "waited",
    )  # fmt: skip

    def __init__(self, plan: Sequence[Fault], time: int, pacer: FaultPacer | None, outages: Outages | None) -> None:
        self.timeouts: dict[int, int] = {}
        self.units: dict[int, Unit] = {}
        self.waited = 0
        self._due = [(fault.begins, fault.unit, fault) for fault in plan if not fault.after_heal]
        heapq.heapify(self._due)
        self._armed: dict[int, Fault] = {}
        self._undo: list[tuple[int, int]] = []
        self._left = {fault.unit for fault in plan if fault.after_heal}
        self._outages = outages
        self._pacer = pacer
        self._away = 0
        """The length of all outages so far. The pacer's clock leaves them out."""
        self._late = 0
        """How much later than planned the faults come."""
        self._now = 0
        self._end = time
        self._over = False

    def begin(self, now: int) -> None:
        """The time 0 of the plan is now."""
        self._now = self._late = now
        self._end += now
        if self._outages is not None:
            self._outages.begin(now)

    def expect(self, recovery: int) -> None:
        """Leave time for a system that may take this long to serve again."""
        if self._pacer is not None:
            self._pacer.expect(recovery)

    @property
    def wake(self) -> int:
        """When to call `next` again at the latest, or NEVER."""
        wake = self._undo[0][0] if self._undo else NEVER
        if self._outages is not None and self._outages.current is not None:
            return min(wake, self._outages.wake(self._now) or NEVER)
        if self._pacer is None:
            return min(wake, self._due[0][0] + self._late) if self._due else wake
        if self._waiting:
            return wake
        if self._due:
            wake = min(wake, self._due[0][0] + self._late)
        return min(wake, self._pacer.until + self._away) if self._undo or self._armed else wake

    @property
    def left(self) -> frozenset[int]:
        """The units that the run did not come to, or whose moment never came."""
        return frozenset({*self._left, *(unit for _, unit, _ in self._due)} - self.units.keys())

    @property
    def warnings(self) -> tuple[str, ...]:
        """Sentences about failovers that did not come."""
        return () if self._outages is None else tuple(self._outages.warnings)

    def deadline(self, now: int) -> int:
        """When the phase ends at the latest, as far as that is known now."""
        return self._end if self._outages is None else self._outages.deadline(now)

    def pass_time(self, now: int) -> None:
        """Time has passed."""
        if self._outages is not None and self._outages.current is not None:
            self._late += now - self._now
        elif self._pacer is not None and self._waiting and not self._over:
            self.waited += now - self._now
            self._late += now - self._now
        self._now = now

    def next(self, now: int) -> list[Action]:
        """The actions that are due."""
        actions = [] if self._outages is None else self._outages.actions(now)
        pacer = self._pacer
        if pacer and not self._held and (self._undo or self._armed) and now - self._away >= pacer.until:
            pacer.end(now - self._away)
            actions += self._interrupt(now)
        while self._undo and self._undo[0][0] <= now:
            unit = heapq.heappop(self._undo)[1]
            if self._armed.pop(unit, None):
                self._left.add(unit)
            actions.append(Undo(unit))
        while self._due and self._due[0][0] + self._late <= now and not self._held:
            fault = heapq.heappop(self._due)[2]
            if fault.unit in self.units:
                continue  # Its trigger came while it was being disarmed.
            if isinstance(fault.at, int) and fault.outage and self._outages is not None:
                self._outages.is_due(fault, now)
            elif isinstance(fault.at, int):
                actions.append(Inject(fault))
            else:
                self._armed[fault.unit] = fault
                actions.append(Arm(fault))
                if fault.by:
                    heapq.heappush(self._undo, (fault.by + self._late, fault.unit))
        return actions

    def began(self, unit: Unit, now: int) -> list[Action]:
        """A fault has begun. It is undone at once if it came too late to end with the others."""
        fault = unit.fault
        self.units[fault.unit] = unit
        self._armed.pop(fault.unit, None)
        if fault.after_heal:
            return []  # It ends with its phase.
        if fault.timeout:
            self.timeouts[fault.unit] = fault.timeout
        if self._outages is not None and self._outages.began(unit, now):
            return []
        if self._over or self._waiting:
            return [Undo(fault.unit)]
        heapq.heappush(self._undo, (now + fault.lasts, fault.unit))
        return []

    def failed_over(self, unit: int, now: int) -> None:
        """Another server leads in place of the one that this unit has hit."""
        if self._outages is not None:
            self._outages.failed_over(unit, now)

    def ended(self, unit: int, now: int) -> None:
        """A fault has ended."""
        self.timeouts.pop(unit, None)
        if self._outages is not None:
            self._away += self._outages.ended(unit, now)

    def succeeded(self, now: int) -> None:
        """An operation has succeeded."""
        if self._pacer is not None and not (self._outages is not None and self._outages.away):
            waiting = self._waiting
            self._pacer.success(now - self._away)
            if waiting and not self._waiting:
                self._catch_up(now)

    def end(self) -> None:
        """The heal begins: no further fault is due."""
        self._left.update(self._armed, (unit for _, unit, _ in self._due))
        if self._outages is not None and self._outages.current is not None:
            self._left.add(self._outages.current.fault.unit)
            self._outages.current = None
        self._due.clear()
        self._undo.clear()

    def healed(self) -> None:
        """All faults are over."""
        self._over = True
        self._undo.clear()

    @property
    def _waiting(self) -> bool:
        """Whether faults wait until clients are served again."""
        return self._pacer is not None and self._pacer.waiting

    @property
    def _held(self) -> bool:
        """Whether the time of the plan stands still."""
        return self._waiting or (self._outages is not None and self._outages.current is not None)

    def _catch_up(self, now: int) -> None:
        """Faults have waited: the next one comes at once, as far as the plan is late."""
        if self._due:
            self._late -= max(0, min(self._late, self._due[0][0] + self._late - now))

    def _interrupt(self, now: int) -> list[Action]:
        """End the active faults. Those with a trigger are armed again when faults go on."""
        actions: list[Action] = [*map(Undo, dict.fromkeys((*(unit for _, unit in self._undo), *self._armed)))]
        self._undo.clear()
        for fault in self._armed.values():
            heapq.heappush(self._due, (now - self._late, fault.unit, fault))
        self._armed.clear()
        return actions
