"""Starts the faults that wait for an outage's trigger events: `outage`, `failover` and `return`.

These are the outage's start, the takeover by a new leader, and the outage's end. For example, a fault with
`at=Trigger(moment="failover", follows=3, wait="1s")` starts one second after the failover in outage 3.
"""

import heapq
from collections.abc import Sequence

from splitbrain.nemesis.fault import Fault, Trigger, TriggerEvent

from ...runtimes.actions import Action, Inject


class OutageTriggers:
    """Starts each such fault once its trigger has fired and its `wait` has passed. Times are in nanoseconds."""

    def __init__(self, plan: Sequence[Fault]) -> None:
        self._waiting = [fault for fault in plan if fault.in_outage]
        self._triggered: list[tuple[int, int, Fault]] = []
        """A heap of the triggered faults, ordered by start time."""

    def fire(self, event: TriggerEvent, unit: int, now: int) -> tuple[Fault, int] | None:
        """Fire a trigger event of outage `unit`. If it triggers another outage, return that and its start time."""
        next_outage = None
        for fault in tuple(self._waiting):
            trigger = fault.at
            if not isinstance(trigger, Trigger) or (trigger.moment, trigger.follows) != (event, unit):
                continue
            self._waiting.remove(fault)
            if fault.outage:
                next_outage = fault, now + trigger.wait
            else:
                heapq.heappush(self._triggered, (now + trigger.wait, fault.unit, fault))
        return next_outage

    def wake(self, latest: int) -> int:
        """When to call `actions` again, and not after `latest`."""
        return min(latest, self._triggered[0][0]) if self._triggered else latest

    def actions(self, now: int) -> list[Action]:
        """The faults that are due."""
        actions: list[Action] = []
        while self._triggered and self._triggered[0][0] <= now:
            _, _, fault = heapq.heappop(self._triggered)
            actions.append(Inject(fault))
        return actions

    def clear(self) -> None:
        """Cancel all faults that have not started."""
        self._waiting.clear()
        self._triggered.clear()
