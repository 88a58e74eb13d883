"""Checks an unordered queue with unique values, in about linear time.

Every dequeued value must have been enqueued. An empty response needs a gap between events at which the queue is empty
if each value arrives as late and leaves as early as possible.

An `Item` is one value's enqueue and dequeue, and an *empty response* is a dequeue that found nothing. A *gap* is
identified by the position of the event before it. The gaps of the empty responses are *borders*, which divide the
history into *periods*. A value must enter and leave within one period.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from math import inf

from splitbrain.histories.operation import Operation

from ....models.model import Model
from ..engine import Conflict, Solution, specialist
from .queue_items import Item
from .queues import pair_operations


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """Return a linearization or a conflict.

    Raise InapplicableError if a value is enqueued twice, or if the queue is not initially empty.
    """
    placement = pair_operations(model, operations, is_fifo=False)
    if isinstance(placement, Conflict):
        return placement
    items, empties, gaps = placement
    borders = sorted({*gaps})
    # Within a gap and period, enqueues (0) come first, then dequeues (1), then empty responses (2).
    points = [*_points(items, borders)]
    points += [(gap, bisect_left(borders, gap), 2, empty) for empty, gap in zip(empties, gaps, strict=True)]
    return tuple(point[-1] for point in sorted(points, key=lambda point: point[:-1]))


def _points(items: Iterable[Item], borders: Sequence[float]) -> Iterator[tuple[float, int, int, Operation]]:
    """Yield (gap, period, tie-breaker, operation) for each item's enqueue and dequeue."""
    for item in items:
        period = bisect_left(borders, item.enqueued_by)  # The last period in which it can be enqueued.
        enqueued_at = max(item.enqueue.call, borders[period - 1] if period else -inf)
        yield enqueued_at, period, 0, item.enqueue
        if item.dequeue is not None:
            yield max(enqueued_at, item.dequeue.call), period, 1, item.dequeue
