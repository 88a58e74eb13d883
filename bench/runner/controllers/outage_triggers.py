"""The faults that wait for the moments of an outage: `outage`, `failover` and `return`."""

import heapq
from collections.abc import Sequence

from splitbrain.nemesis.fault import Fault, Trigger, TriggerEvent

from ...runtimes.actions import Action, Inject


class Moments:
    """Begins each of these faults when its moment has come and its `wait` is over. Times are nanoseconds."""

    def __init__(self, plan: Sequence[Fault]) -> None:
        self._following = [fault for fault in plan if fault.in_outage]
        self._soon: list[tuple[int, int, Fault]] = []
        """The faults whose moment has come, by the time at which they begin."""

    def reach(self, moment: TriggerEvent, unit: int, now: int) -> tuple[Fault, int] | None:
        """A moment of this outage has come. Returns the outage that has waited for it and its time, if there is one."""
        next_outage = None
        for fault in tuple(self._following):
            at = fault.at
            if not isinstance(at, Trigger) or (at.moment, at.follows) != (moment, unit):
                continue
            self._following.remove(fault)
            if fault.outage:
                next_outage = fault, now + at.wait
            else:
                heapq.heappush(self._soon, (now + at.wait, fault.unit, fault))
        return next_outage

    def wake(self, latest: int) -> int:
        """When to call `actions` again, and not after `latest`."""
        return min(latest, self._soon[0][0]) if self._soon else latest

    def actions(self, now: int) -> list[Action]:
        """The faults that are due."""
        actions: list[Action] = []
        while self._soon and self._soon[0][0] <= now:
            actions.append(Inject(heapq.heappop(self._soon)[2]))
        return actions

    def clear(self) -> None:
        """No further fault is to begin."""
        self._following.clear()
        self._soon.clear()
