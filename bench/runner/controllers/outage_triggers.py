"""Starts the faults that wait for an outage's trigger events: `outage`, `failover` and `return`."""

import heapq
from collections.abc import Sequence

from splitbrain.nemesis.fault import Fault, Trigger, TriggerEvent

from ...runtimes.actions import Action, Inject


class Moments:
    """Starts each such fault once its trigger has fired and its `wait` has passed. Times are in nanoseconds."""

    def __init__(self, plan: Sequence[Fault]) -> None:
        self._following = [fault for fault in plan if fault.in_outage]
        self._soon: list[tuple[int, int, Fault]] = []
        """A heap of the triggered faults, ordered by start time."""

    def reach(self, event: TriggerEvent, unit: int, now: int) -> tuple[Fault, int] | None:
        """Fire a trigger event of outage `unit`. If it triggers another outage, return that and its start time."""
        next_outage = None
        for fault in tuple(self._following):
            trigger = fault.at
            if not isinstance(trigger, Trigger) or (trigger.moment, trigger.follows) != (event, unit):
                continue
            self._following.remove(fault)
            if fault.outage:
                next_outage = fault, now + trigger.wait
            else:
                heapq.heappush(self._soon, (now + trigger.wait, fault.unit, fault))
        return next_outage

    def wake(self, latest: int) -> int:
        """When to call `actions` again, and not after `latest`."""
        return min(latest, self._soon[0][0]) if self._soon else latest

    def actions(self, now: int) -> list[Action]:
        """The faults that are due."""
        actions: list[Action] = []
        while self._soon and self._soon[0][0] <= now:
            _, _, fault = heapq.heappop(self._soon)
            actions.append(Inject(fault))
        return actions

    def clear(self) -> None:
        """Cancel all faults that have not started."""
        self._following.clear()
        self._soon.clear()
