"""Checks a FIFO queue with unique values in about linear time, including pending dequeues and empty responses.

For example, after `enqueue 1` and then `enqueue 2`, the first dequeue can neither return 2 nor find the queue empty.
`pair_operations` looks for such violations. If there is none, `_order` builds a linearization.

This follows Henzinger, Sezgin & Vafeiadis, "Aspect-oriented linearizability proofs" (CONCUR 2013). Values must leave in
their real-time enqueue order, and a value that is never dequeued counts as leaving last. An empty response needs a gap
at which no value is certainly in the queue.

An `Item` is one value's enqueue and dequeue. The value is certainly in the queue from `enqueued_by` to `dequeued_from`,
and gone at `dequeued_by`. A *pending* dequeue has an unknown outcome, and an *empty response* found the queue empty. A
*gap* lies between two events. Those of the empty responses are *borders*, which divide the history into *periods*. The
queue is empty at a border, so a value must enter and leave within one period.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Sequence
from heapq import heappop, heappush
from math import inf

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ....models.model import Model
from ....models.values import canonical
from ..engine import Conflict, InapplicableError, Solution, specialist
from .drain_order import align_with_periods, drains, initial_and_turns, narrow
from .group_order import end_of
from .queue_items import Item, Occupied, assign_pending_dequeues


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """Return a linearization or a conflict.

    Raise InapplicableError if a value is enqueued twice, or if the queue is not initially empty.
    """
    placement = pair_operations(model, operations, is_fifo=True)
    return placement if isinstance(placement, Conflict) else _order(*placement)


type Pairing = tuple[Sequence[Item], Sequence[Operation], Sequence[float]]
"""The items, the empty responses, and the gap chosen for each empty response."""


def pair_operations(model: Model, operations: Sequence[Operation], *, is_fifo: bool) -> Pairing | Conflict:
    """Pair enqueues with dequeues and choose a gap for each empty response, or return a conflict.

    `is_fifo` means that the queue is FIFO. Raise InapplicableError as `decide` does.
    """
    # A drain, which removes all values, arrives as concurrent dequeues. `turns` has their order (drain_order.py).
    initial, turns = initial_and_turns(model)
    if initial != ():
        raise InapplicableError("the queue is not initially empty")
    contents = contents_of(operations)
    if isinstance(contents, Conflict):
        return contents
    items, empties = contents.items, contents.empties
    if any(operation.index in turns for operation in contents.pending):
        raise InapplicableError("the values that a drain took are unknown")

    # Apply each drain's order, decide which values the pending dequeues took, and check the FIFO order.
    drained = drains(turns, items, empties)
    conflict = narrow(drained, empties, is_fifo=is_fifo)
    if contents.pending and conflict is None:
        assign_pending_dequeues(items, contents.pending, empties, is_fifo=is_fifo)
    if is_fifo and conflict is None:
        conflict = _fifo_violation(items)

    # Give each empty response the first gap at which the queue may be empty. It must come before the return.
    if conflict is None:
        occupied = Occupied(items)
        gaps = [occupied.first_free(empty.call) for empty in empties]
        impossible_empty = next((empty for empty, gap in zip(empties, gaps, strict=True) if gap >= end_of(empty)), None)
        if impossible_empty is None:
            align_with_periods(drained, gaps)
            return items, empties, gaps
        conflict = false_empty(items, impossible_empty)
    # `narrow` changed intervals, but the conflict must show the recorded ones.
    recorded = {operation.index: operation for operation in operations}
    return replace(conflict, operations=tuple(recorded[operation.index] for operation in conflict.operations))


class Contents(Struct):
    """The items that were certainly enqueued, the empty responses, and the pending dequeues."""

    items: list[Item] = []
    empties: list[Operation] = []
    pending: list[Operation] = []


def contents_of(operations: Sequence[Operation]) -> Contents | Conflict:
    """Match each dequeue with the enqueue of its value, or return a conflict."""
    contents = Contents()
    items: dict[Hashable, Item] = {}
    for operation in operations:
        if operation.f == "peek":
            raise InapplicableError("the history has peeks")
        if operation.f == "enqueue":
            value = canonical(operation.input)
            if value is None:
                raise InapplicableError("nil is enqueued")
            if value in items:
                raise InapplicableError("a value is enqueued twice")
            items[value] = Item(operation)
    for operation in operations:
        if operation.f != "dequeue":
            continue
        if operation.return_ is None:
            contents.pending.append(operation)
        elif operation.output is None:
            contents.empties.append(operation)
        else:
            item = items.get(canonical(operation.output))
            if item is None:
                return Conflict("element nobody enqueued", (operation,))
            if item.dequeue is not None:
                return Conflict("dequeued twice", (item.enqueue, item.dequeue, operation))
            if operation.precedes(item.enqueue):
                return Conflict("dequeued before it was enqueued", (operation, item.enqueue))
            item.dequeue = operation
    contents.items = [item for item in items.values() if item.dequeue is not None or item.enqueue.return_ is not None]
    return contents


def _fifo_violation(items: Sequence[Item]) -> Conflict | None:
    """Find a FIFO violation: a value that was still in the queue when a later value had been dequeued."""
    waiting = sorted(items, key=lambda item: item.enqueued_by, reverse=True)
    longest_staying: Item | None = None  # Among the items that were certainly enqueued before the current one.
    for item in sorted(items, key=lambda item: item.enqueue.call):
        while waiting and waiting[-1].enqueued_by < item.enqueue.call:
            earlier = waiting.pop()
            if longest_staying is None or earlier.dequeued_from > longest_staying.dequeued_from:
                longest_staying = earlier
        if (
            longest_staying is not None
            and item.dequeue is not None
            and item.dequeued_by < longest_staying.dequeued_from
        ):
            involved = longest_staying.enqueue, item.enqueue, item.dequeue
            if longest_staying.dequeue is None:
                return Conflict("lost element", involved)
            return Conflict("out of order", (*involved, longest_staying.dequeue))
    return None


def false_empty(items: Sequence[Item], empty: Operation) -> Conflict:
    """Explain an impossible empty response with values whose stays in the queue cover its whole interval."""
    involved: list[Operation] = [empty]
    name = "found empty, yet was not"
    gap: float = empty.call
    while gap < end_of(empty):
        cover = max((item for item in items if item.enqueued_by <= gap), key=lambda item: item.dequeued_from)
        involved.append(cover.enqueue)
        if cover.dequeue is None:
            name = "lost element"
        else:
            involved.append(cover.dequeue)
        gap = cover.dequeued_from
    return Conflict(name, tuple(involved))


def _order(items: Sequence[Item], empties: Sequence[Operation], gaps: Sequence[float]) -> tuple[Operation, ...]:
    """Build a linearization by putting each operation at its earliest possible gap within its item's period."""
    borders = sorted({*gaps})
    # (gap, period, 0 for an enqueue or 1 for a dequeue or 2 for an empty response, tie-breaker, operation)
    points: list[tuple[float, int, int, int, Operation]] = []
    enqueued_at = dequeued_at = -inf
    for rank, item in enumerate(_in_queue_order(items, borders)):
        period = bisect_left(borders, item.enqueued_by)
        enqueued_at = max(enqueued_at, item.enqueue.call, borders[period - 1] if period else -inf)
        points.append((enqueued_at, period, 0, rank, item.enqueue))
        if item.dequeue is not None:
            dequeued_at = max(dequeued_at, enqueued_at, item.dequeue.call)
            points.append((dequeued_at, period, 1, rank, item.dequeue))
    for empty, gap in zip(empties, gaps, strict=True):
        points.append((gap, bisect_left(borders, gap), 2, empty.call, empty))
    return tuple(point[-1] for point in sorted(points, key=lambda point: point[:-1]))


def _in_queue_order(items: Sequence[Item], borders: Sequence[float]) -> Iterator[Item]:
    """Yield the items in queue order.

    An item is ready if no remaining item must be enqueued or dequeued before it. The ready item with the earliest
    period goes next. One is always ready: both relations are interval orders, so any cycle would imply a cycle of two
    items, which `_fifo_violation` has ruled out.
    """
    indices = range(len(items))
    enqueued_by = [item.enqueued_by for item in items]
    dequeued_by = [item.dequeued_by for item in items]
    # These four lists of item indices have the earliest item last, so that it can be popped.
    enqueue_blocked = sorted(indices, key=lambda i: items[i].enqueue.call, reverse=True)
    dequeue_blocked = sorted(indices, key=lambda i: items[i].dequeued_from, reverse=True)
    by_enqueue, by_dequeue = (sorted(indices, key=key.__getitem__, reverse=True) for key in (enqueued_by, dequeued_by))
    votes, taken = bytearray(len(items)), bytearray(len(items))
    ready: list[tuple[int, int]] = []

    def vote(i: int) -> None:
        """Record that the item's enqueue, or its dequeue, is no longer blocked. It is ready after both."""
        votes[i] += 1
        if votes[i] == 2:
            heappush(ready, (bisect_left(borders, enqueued_by[i]), i))

    for _ in indices:
        while taken[by_enqueue[-1]]:
            by_enqueue.pop()
        while taken[by_dequeue[-1]]:
            by_dequeue.pop()
        # An enqueue is unblocked if it is called by the earliest deadline of the remaining enqueues. Likewise dequeues.
        while enqueue_blocked and items[enqueue_blocked[-1]].enqueue.call <= enqueued_by[by_enqueue[-1]]:
            vote(enqueue_blocked.pop())
        while dequeue_blocked and items[dequeue_blocked[-1]].dequeued_from <= dequeued_by[by_dequeue[-1]]:
            vote(dequeue_blocked.pop())
        _, i = heappop(ready)
        taken[i] = 1
        yield items[i]
