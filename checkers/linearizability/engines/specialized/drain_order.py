"""Narrows the intervals of values that left a queue in a known order, such as the values of one drain.

A value that left before another must have been enqueued before the other left. In a FIFO queue, they were also enqueued
in that order. After narrowing the intervals to these bounds, an operation that must precede one value of a drain also
precedes the later ones. The engines can then ignore the drain order, except to break ties.

A dequeue's *turn* identifies its drain and its rank within that drain.

A *drain* removes all values at once. It arrives here as concurrent dequeues: `drain → [a, b]` becomes `dequeue → a`,
`dequeue → b` and an *empty response*, which finds the queue empty. An `Item` is one value's enqueue and dequeue. Each
empty response takes effect in a *gap* between two events, and these gaps divide the history into *periods*.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from math import inf

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ....models.drains import DrainOrderStep, Turns
from ....models.model import Model
from ..engine import Conflict
from .group_order import end_of
from .queue_items import Item


def initial_and_turns(model: Model) -> tuple[object, Turns]:
    """Return the queue's initial contents, and the turns of its dequeues by operation index."""
    if isinstance(model.step, DrainOrderStep):
        return model.initial[0], model.step.turns  # type: ignore[index]  # it is a pair
    return model.initial, {}


class Drain(Struct):
    """The items of one drain, in order. `empty` is the index of its final response among the empty ones, if any."""

    items: list[Item]
    empty: int | None = None


def drains(turns: Turns, items: list[Item], empties: Sequence[Operation]) -> list[Drain]:
    """Group the items by drain. Also sort `items` in place, so that each drain's items are in order."""
    if not turns:
        return []

    def rank(item: Item) -> int:
        turn = None if item.dequeue is None else turns.get(item.dequeue.index)
        return 0 if turn is None else turn.rank  # Ranks start at 1, so 0 means that the item has no turn.

    items.sort(key=rank)
    by_drain: dict[int, Drain] = {}
    for item in items:
        if item.dequeue is not None and rank(item):
            by_drain.setdefault(turns[item.dequeue.index].drain, Drain([])).items.append(item)
    for number, empty in enumerate(empties):
        if empty.index in turns:
            by_drain.setdefault(turns[empty.index].drain, Drain([])).empty = number
    return [*by_drain.values()]


def narrow(drains: Iterable[Drain], empties: list[Operation], *, is_fifo: bool) -> Conflict | None:
    """Narrow the intervals in place to respect each drain's order. Return a conflict if that is impossible.

    `is_fifo` means that the queue is FIFO.
    """
    for drain in drains:
        latest: Item | None = None  # The item so far whose enqueue was called last.
        for item in drain.items:
            assert item.dequeue is not None, "it was drained"
            if latest is not None and latest.enqueue.call > item.enqueue.call:
                if is_fifo and end_of(item.enqueue) < latest.enqueue.call:
                    involved = item.enqueue, latest.enqueue, latest.dequeue, item.dequeue
                    return Conflict("out of order", tuple(each for each in involved if each is not None))
            else:
                latest = item
            item.dequeue = replace(item.dequeue, call=max(item.dequeue.call, latest.enqueue.call))
        if latest is not None and drain.empty is not None:
            empty = empties[drain.empty]
            empties[drain.empty] = replace(empty, call=max(empty.call, latest.enqueue.call))
        if is_fifo:
            _order_enqueues(drain.items)
    return None


def _order_enqueues(items: Sequence[Item]) -> None:
    """Narrow the enqueues so that neither their calls nor their returns decrease along the drain."""
    call, end = 0, inf
    for item in items:
        call = max(call, item.enqueue.call)
        item.enqueue = replace(item.enqueue, call=call)
    for item in reversed(items):
        end = _cap_enqueue_return(item, end)


def align_with_periods(drains: Iterable[Drain], gaps: Sequence[float]) -> None:
    """Narrow enqueues so that no value falls into a later period than the rest of its drain, or than the drain's end.

    `gaps` has the gap chosen for each empty response.
    """
    borders = sorted({*gaps})
    for drain in drains:
        end = inf if drain.empty is None else gaps[drain.empty]
        for item in reversed(drain.items):
            _cap_enqueue_return(item, end)
            border = bisect_left(borders, item.enqueued_by)
            end = min(end, borders[border]) if border < len(borders) else end


def _cap_enqueue_return(item: Item, end: float) -> float:
    """Cap the return of the item's enqueue at `end`, and return the resulting position."""
    if end < end_of(item.enqueue):
        item.enqueue = replace(item.enqueue, return_=int(end))
    return end_of(item.enqueue)
