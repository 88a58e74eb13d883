"""Counts the disk events of traced servers, and finds the faults that a point triggers (point_kinds.py).

A *site* is a named location at which the tracer can stop a server, and a *point* is one visit to it. `FILE` sites
precede a file system call, and `STALL` sites are where one thread can be suspended. Starting a fault takes two steps:
`reach` puts it in `due`, and the injector takes it from there once the server has stopped.
"""

from collections import Counter

from ..cluster.suspension_points import STALL
from ..fault import Trigger, TriggerEvent
from .armed import ArmedFault
from .point_kinds import FILE, Point, kind_of
from .point_selector import PointSelector


class PointTracker:
    """The part of the injector that tracks file system calls. It counts only between `begin` and `end`."""

    def __init__(self) -> None:
        self._operations: set[str] = set()
        self.due: dict[str, tuple[ArmedFault, Point]] = {}
        """For each server that is held at a point, the fault that begins there."""
        self._selector: PointSelector | None = None
        self._counts: Counter[tuple[str, TriggerEvent, str]] = Counter()
        self._is_counting = False

    @property
    def observed_triggers(self) -> tuple[Trigger, ...]:
        """A trigger for each observed server, event and site. Its `n` is the count, so any `n` up to it can fire."""
        counts = self._counts.items()
        return tuple(Trigger(moment=moment, node=node, type=type_, n=count) for (node, moment, type_), count in counts)

    @property
    def operations(self) -> tuple[str, ...]:
        """The observed file operations, such as `remove snap/#.db`."""
        return tuple(sorted(self._operations))

    def begin(self, selector: PointSelector | None) -> None:
        self._selector = selector
        self._is_counting = True

    def end(self) -> None:
        self._selector = None
        self._is_counting = False
        self.due.clear()

    def is_upgrading(self, node: str) -> bool:
        return self._selector is not None and self._selector.upgrading == node

    def count(self, node: str, event: TriggerEvent, type_: str) -> None:
        if self._is_counting:
            self._counts[node, event, type_] += 1

    def reach(self, node: str, point: Point, waiting: list[ArmedFault], now: int) -> ArmedFault | None:
        """Record that a server reached a point that matches the `waiting` faults. Return the fault to fire, if any."""
        if kind_of(point.site) != STALL:  # Most visits to stall points are not reported.
            self.count(node, "point", point.site)
        if self._is_counting and kind_of(point.site) == FILE:
            self._operations.add(point.operation)
        for armed in waiting:
            armed.match_count += 1
        fired = next((armed for armed in waiting if armed.match_count == armed.trigger.n), None)
        # Scheduled faults come first. Otherwise crash-point injection may create a fault for this point.
        if fired is None and self._selector and (fault := self._selector.choose(node, point.site, now)):
            assert isinstance(fault.at, Trigger)
            fired = ArmedFault(fault, fault.at, ends=False)
        if fired is not None:
            self.due[node] = fired, point
        return fired
