"""Narrows the intervals of values that left a queue in a known order, such as the values of one drain.

A value that left before another value had been enqueued by then. In a FIFO queue the values were also enqueued in that
order. The intervals shrink to these bounds. After that the engines can ignore the order, because an operation that must
precede one value of a drain must also precede the later values. So the values fit if they are taken in their order
wherever there is a choice.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from math import inf

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ....models.drains import InTurn, Turns
from ....models.model import Model
from ..engine import Conflict
from .group_order import end_of
from .queue_items import Item


def plain(model: Model) -> tuple[object, Turns]:
    """What the queue holds at first, and the turns of its dequeues, by their numbers."""
    if isinstance(model.step, InTurn):
        return model.initial[0], model.step.turns  # type: ignore[index]  # it is a pair
    return model.initial, {}


class Drain(Struct):
    """The values that a drain got, in turn, and the place among the empty answers of its last one, if that is known."""

    items: list[Item]
    empty: int | None = None


def drains(turns: Turns, items: list[Item], empties: Sequence[Operation]) -> list[Drain]:
    """The drains, if there are any. The items are put in such an order that those of a drain are in turn."""
    if not turns:
        return []

    def place(item: Item) -> int:
        turn = None if item.dequeue is None else turns.get(item.dequeue.index)
        return 0 if turn is None else turn.place

    items.sort(key=place)
    found: dict[int, Drain] = {}
    for item in items:
        if item.dequeue is not None and place(item):
            found.setdefault(turns[item.dequeue.index].drain, Drain([])).items.append(item)
    for number, empty in enumerate(empties):
        if empty.index in turns:
            found.setdefault(turns[empty.index].drain, Drain([])).empty = number
    return [*found.values()]


def narrow(drains: Iterable[Drain], empties: list[Operation], *, in_order: bool) -> Conflict | None:
    """Let each value come and leave only when the others of its drain let it; or what is wrong.

    `in_order`: values leave in the order in which they came.
    """
    for drain in drains:
        latest: Item | None = None
        for item in drain.items:
            assert item.dequeue is not None, "it was drained"
            if latest is not None and latest.enqueue.call > item.enqueue.call:
                if in_order and end_of(item.enqueue) < latest.enqueue.call:
                    shown = item.enqueue, latest.enqueue, latest.dequeue, item.dequeue
                    return Conflict("out of order", tuple(each for each in shown if each is not None))
            else:
                latest = item
            item.dequeue = replace(item.dequeue, call=max(item.dequeue.call, latest.enqueue.call))
        if latest is not None and drain.empty is not None:
            empty = empties[drain.empty]
            empties[drain.empty] = replace(empty, call=max(empty.call, latest.enqueue.call))
        if in_order:
            _come_in_turn(drain.items)
    return None


def _come_in_turn(items: Sequence[Item]) -> None:
    call, end = 0, inf
    for item in items:
        call = max(call, item.enqueue.call)
        item.enqueue = replace(item.enqueue, call=call)
    for item in reversed(items):
        end = _returned_by(item, end)


def settle(drains: Iterable[Drain], gaps: Sequence[float]) -> None:
    """Let each value come before the queue was empty for the last time before its drain went on, or ended.

    `gaps` are those at which it was empty, one for each empty answer.
    """
    borders = sorted({*gaps})
    for drain in drains:
        end = inf if drain.empty is None else gaps[drain.empty]
        for item in reversed(drain.items):
            _returned_by(item, end)
            border = bisect_left(borders, item.came)
            end = min(end, borders[border]) if border < len(borders) else end


def _returned_by(item: Item, end: float) -> float:
    """Let the value come by then, and say by when it does."""
    if end < end_of(item.enqueue):
        item.enqueue = replace(item.enqueue, return_=int(end))
    return end_of(item.enqueue)
