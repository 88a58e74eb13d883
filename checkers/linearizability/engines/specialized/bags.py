"""A queue without an order whose values are enqueued once, decided in about linear time.

Every dequeued value must have been enqueued. An answer that the queue is empty needs a gap between events at which no
value has to be in the queue, if each value comes as late and leaves as early as it can.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from math import inf

from splitbrain.histories.operation import Operation

from ....models.model import Model
from ..engine import Conflict, Solution, specialist
from .queue_items import Item
from .queues import placed


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """All operations in order, or what is wrong.

    Raises InapplicableError if a value is enqueued twice, or in the queue at first.
    """
    found = placed(model, operations, in_order=False)
    if isinstance(found, Conflict):
        return found
    items, empties, gaps = found
    borders = sorted({*gaps})
    points = [*_points(items, borders)]
    points += [(gap, bisect_left(borders, gap), 2, empty) for empty, gap in zip(empties, gaps, strict=True)]
    return tuple(point[-1] for point in sorted(points, key=lambda point: point[:-1]))


def _points(items: Iterable[Item], borders: Sequence[float]) -> Iterator[tuple[float, int, int, Operation]]:
    """When each value comes and leaves: the gap, the stretch between gaps at which the queue is empty, and which."""
    for item in items:
        period = bisect_left(borders, item.came)
        came = max(item.enqueue.call, borders[period - 1] if period else -inf)
        yield came, period, 0, item.enqueue
        if item.dequeue is not None:
            yield max(came, item.dequeue.call), period, 1, item.dequeue
