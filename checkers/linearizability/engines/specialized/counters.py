"""Checks a counter whose updates (*steps*) all have the same size, in about linear time.

Sorting the reads by result leaves *slots* before, between and after them, and the results fix the number of steps in
each slot. For example, with steps of 1, the slot between reads of 2 and 5 holds three steps. Real time restricts each
step to a range of slots. The slots are filled in order, earliest deadline first.

Unequal steps make this a subset-sum problem (NP-hard). This engine then detects only out-of-bounds reads, and
unequal_step_counters.py does the search.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import accumulate
from math import inf
from typing import cast

from splitbrain.histories.operation import Operation

from ....models.counters import change
from ....models.model import Model
from ..engine import Conflict, InapplicableError, Solution, specialist
from .group_order import by_call, call_of, end_of, first_disorder


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """Return a linearization or a conflict.

    Raise InapplicableError if the steps differ or are 0, if a step returns the new value, or if the counter is set.
    """
    initial = cast("int", model.initial)
    # The signed amounts come first: if one is not a number, the history was misread, and no conflict can be trusted.
    changes = {change(each) for each in operations if each.f not in ("read", "set")}
    split = reads_and_steps(operations)
    if isinstance(split, Conflict):
        return split
    reads, steps = split
    if len(changes) > 1 or 0 in changes:
        conflict = _out_of_bounds(initial, reads, steps)
        if conflict is not None:
            return conflict
        raise InapplicableError("the counter's increments differ in size")
    step = changes.pop() if changes else 1
    groups: dict[int, list[Operation]] = {}
    for read in reads:
        step_count, remainder = divmod(cast("int", read.output) - initial, step)
        if remainder or step_count < 0:
            return Conflict("value out of bounds", (read,))
        groups.setdefault(step_count, []).append(read)
    return _assign_slots(steps, [(step_count, by_call(groups[step_count])) for step_count in sorted(groups)])


def reads_and_steps(operations: Sequence[Operation]) -> tuple[list[Operation], list[Operation]] | Conflict:
    """Split the operations into completed reads and steps. Return a conflict if a read's result is not an integer.

    Raise InapplicableError if the counter is set, or if a step returns the new value.
    """
    if any(operation.f == "set" for operation in operations):
        raise InapplicableError("the counter is overwritten")
    reads = [operation for operation in operations if operation.f == "read" and operation.return_ is not None]
    steps = [operation for operation in operations if operation.f != "read"]
    for read in reads:
        if type(read.output) is not int:
            return Conflict("not a number", (read,))
    if any(step.return_ is not None and step.output is not None for step in steps):
        raise InapplicableError("an update returns the new value")
    return reads, steps


def _assign_slots(steps: Sequence[Operation], groups: Sequence[tuple[int, Sequence[Operation]]]) -> Solution:
    """Assign the steps to slots. Each group is (number of steps before it, reads with the same result)."""
    # Two reads whose real-time order contradicts their results.
    disorder = first_disorder(reads for _, reads in groups)
    if disorder is not None:
        return Conflict("went back", disorder)
    windows = windows_of(steps, [reads for _, reads in groups])
    # Slot n is just before group n. Each step is listed under its first slot, as (last slot, index).
    by_slot: list[list[tuple[float, int]]] = [[] for _ in range(len(groups) + 1)]
    for i, (first_slot, last_slot) in enumerate(windows):
        if last_slot < first_slot:
            return Conflict("lost increment", (steps[i], max(groups[int(last_slot)][1], key=call_of)))
        by_slot[first_slot].append((last_slot, i))

    # Fill each slot with exactly the steps that its reads require. The heap yields those whose last slot is nearest.
    order: list[Operation] = []
    waiting: list[tuple[float, int]] = []
    steps_placed = 0
    for slot, (steps_before, reads) in enumerate(groups):
        for entry in by_slot[slot]:
            heappush(waiting, entry)
        if len(waiting) < steps_before - steps_placed:
            return Conflict("value out of bounds", (min(reads, key=end_of),))
        chosen = [heappop(waiting)[1] for _ in range(steps_before - steps_placed)]
        # A step had to precede these reads, but their result leaves no room for it.
        if waiting and waiting[0][0] <= slot:
            return Conflict("lost increment", (steps[waiting[0][1]], max(reads, key=call_of)))
        order += by_call(steps[i] for i in chosen)
        order += reads
        steps_placed = steps_before
    rest = [i for _, i in waiting] + [i for _, i in by_slot[len(groups)]]
    # No read counted the remaining steps. Completed ones go last, and timed-out ones never took effect.
    return (*order, *by_call(steps[i] for i in rest if steps[i].return_ is not None))


def windows_of(steps: Sequence[Operation], groups: Sequence[Sequence[Operation]]) -> list[tuple[int, float]]:
    """Return each step's first and last slot: after all reads that precede it, and before all that follow it."""
    # `first_slots[n]` is the first slot that follows all of the first n reads to return.
    returned = sorted((end_of(read), group + 1) for group, reads in enumerate(groups) for read in reads)
    first_slots = [0, *accumulate((slot for _, slot in returned), max)]
    # `last_slots[n]` is the last slot that precedes all reads but the first n to be called.
    called = sorted((read.call, group) for group, reads in enumerate(groups) for read in reads)
    last_slots = [*accumulate((slot for _, slot in reversed(called)), min)][::-1]
    ends, calls = [end for end, _ in returned], [call for call, _ in called]
    windows: list[tuple[int, float]] = []
    for step in steps:
        later = len(calls) if step.return_ is None else bisect_right(calls, step.return_)
        windows.append((first_slots[bisect_left(ends, step.call)], last_slots[later] if later < len(calls) else inf))
    return windows


def _out_of_bounds(initial: int, reads: Sequence[Operation], steps: Sequence[Operation]) -> Conflict | None:
    """Find a read outside the bounds set by the steps that must, and that may, have taken effect before it."""
    sizes = [(change(step), step) for step in steps]
    called = sorted((step.call, size) for size, step in sizes)
    returned = sorted((step.return_, size) for size, step in sizes if step.return_ is not None)
    calls, ends = [call for call, _ in called], [end for end, _ in returned]
    # Prefix sums of the increases and the decreases, in call order and in return order.
    called_up = [0, *accumulate(max(size, 0) for _, size in called)]
    called_down = [0, *accumulate(min(size, 0) for _, size in called)]
    returned_up = [0, *accumulate(max(size, 0) for _, size in returned)]
    returned_down = [0, *accumulate(min(size, 0) for _, size in returned)]
    for read in reads:
        certain, possible = bisect_left(ends, read.call), bisect_right(calls, end_of(read))
        low = initial + returned_up[certain] + called_down[possible]
        high = initial + called_up[possible] + returned_down[certain]
        if not low <= cast("int", read.output) <= high:
            return Conflict("value out of bounds", (read,))
    return None
