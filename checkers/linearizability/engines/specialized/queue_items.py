"""Tracks when each value is in a queue, and decides which values the timed-out dequeues took.

For example, `enqueue 1, enqueue 2, dequeue → 2` is legal only if a *pending* dequeue, whose outcome is unknown, took 1
first. No client *received* that value, and its *deadline* for leaving is the return of `dequeue → 2`.

Times are *positions*: indexes into the history's events. *Gap* n lies between the events n and n + 1. An *empty
response* is a dequeue that found nothing, so it needs a gap at which the queue is empty. `end_of` is an operation's
return position, or infinity if it is pending.
"""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from itertools import accumulate
from math import inf

from msgspec import Struct

from splitbrain.histories.operation import Operation

from .group_order import end_of

AFTER_ALL_EVENTS = 2.0**60
"""The return position of a pending dequeue that took effect. It is after all events, but finite."""


class Item(Struct):
    """The enqueue of one value, and its dequeue, if any."""

    enqueue: Operation
    dequeue: Operation | None = None

    @property
    def enqueued_by(self) -> float:
        """The position by which the value was certainly enqueued."""
        return min(end_of(self.enqueue), self.dequeued_by)

    @property
    def dequeued_from(self) -> float:
        """The earliest position at which the value can be dequeued."""
        return inf if self.dequeue is None else self.dequeue.call

    @property
    def dequeued_by(self) -> float:
        """The position by which the value was certainly dequeued."""
        return inf if self.dequeue is None else min(AFTER_ALL_EVENTS, end_of(self.dequeue))


class Occupied:
    """The gaps at which the queue is certainly not empty, merged into sorted, disjoint ranges [start, end)."""

    def __init__(self, items: Iterable[Item]) -> None:
        self._starts: list[float] = []
        self._ends: list[float] = []
        spans = ((item.enqueued_by, item.dequeued_from) for item in items if item.enqueued_by < item.dequeued_from)
        for start, end in sorted(spans):
            if self._ends and start <= self._ends[-1]:
                self._ends[-1] = max(self._ends[-1], end)
            else:
                self._starts.append(start)
                self._ends.append(end)

    def first_free(self, gap: float) -> float:
        """Return the first gap at or after `gap` at which the queue may be empty."""
        i = bisect_right(self._starts, gap) - 1
        return max(gap, self._ends[i]) if i >= 0 else gap

    def ends(self, low: float, high: float) -> Sequence[float]:
        """Return the gaps in (low, high] at which the queue may become empty."""
        return self._ends[bisect_right(self._ends, low) : bisect_right(self._ends, high)]


def assign_pending_dequeues(
    items: Iterable[Item], pending: Sequence[Operation], empties: Sequence[Operation], *, is_fifo: bool = True
) -> None:
    """Assign pending dequeues to values that no client received, but that must have left the queue.

    Such a value has a deadline by which its dequeue must be called. It must leave before any received value that was
    enqueued after it (only if `is_fifo`), and before any later empty response. The gap of each empty response can be
    chosen independently: a later gap requires more values to have left, but none to leave sooner.
    """
    pending_calls = sorted(operation.call for operation in pending)
    received = [item for item in items if item.dequeue is not None]
    unreceived = sorted((item for item in items if item.dequeue is None), key=lambda item: item.enqueued_by)
    # Each pending dequeue takes at most one value, oldest first. One more value shows that a gap is infeasible.
    del unreceived[len(pending_calls) + 1 :]

    # 1. A value must leave before the received values that were enqueued after it.
    received_spans = sorted((item.enqueue.call, item.dequeued_by) for item in received) if is_fifo else []
    enqueue_calls = [call for call, _ in received_spans]
    # For each suffix of `received_spans`, the first position by which one of its values had left.
    earliest_dequeue = [*accumulate((left for _, left in reversed(received_spans)), min, initial=inf)][::-1]
    deadlines = [earliest_dequeue[bisect_right(enqueue_calls, item.enqueued_by)] for item in unreceived]

    # 2. It must also leave before each later empty response.
    occupied = Occupied(received)
    gaps = (_first_feasible_gap(empty, occupied, unreceived, deadlines, pending_calls) for empty in empties)
    chosen = [gap for gap in gaps if gap is not None]
    for gap in sorted(chosen, reverse=True):
        for i, item in enumerate(unreceived):
            if item.enqueued_by <= gap:
                deadlines[i] = min(deadlines[i], gap)

    # 3. Give the earliest pending dequeue to the earliest deadline. Values without a deadline stay in the queue.
    by_deadline = sorted((i for i in range(len(unreceived)) if deadlines[i] < inf), key=deadlines.__getitem__)
    for i, dequeue in zip(by_deadline, sorted(pending, key=lambda operation: operation.call), strict=False):
        unreceived[i].dequeue = dequeue


def _first_feasible_gap(
    empty: Operation, occupied: Occupied, unreceived: Sequence[Item], deadlines: Sequence[float], calls: Sequence[int]
) -> float | None:
    """Return the first gap during the empty response by which all values can have left, or None.

    `deadlines[i]` belongs to `unreceived[i]`, and `calls` are the sorted calls of the pending dequeues.
    """
    end = end_of(empty)
    calls_during = calls[bisect_right(calls, empty.call) : bisect_right(calls, end)]
    # A gap can become feasible only when a received value can leave, or when another pending dequeue is called.
    for gap in sorted({empty.call, *occupied.ends(empty.call, end), *calls_during}):
        if gap < end and occupied.first_free(gap) == gap:
            due = sorted(
                min(deadline, gap) if item.enqueued_by <= gap else deadline
                for item, deadline in zip(unreceived, deadlines, strict=True)
                if deadline < inf or item.enqueued_by <= gap
            )
            # The n-th pending dequeue must be called by the n-th deadline.
            if len(due) <= len(calls) and all(call <= limit for call, limit in zip(calls, due, strict=False)):
                return gap
    return None
