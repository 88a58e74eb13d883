"""Finds reads of a value that was certainly overwritten, in about linear time, even if values are written repeatedly.

A read of v is stale if there is a *witness*: an operation that wrote or saw a different value, began after all writes
that could supply v had returned, and returned before the read began.
"""

from bisect import bisect_left
from collections.abc import Hashable, Sequence
from itertools import accumulate
from math import inf

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model
from ...models.values import canonical

Other = tuple[float, int, Hashable]
"""A possible witness: its return position, its index in call order, and the value that it left."""


def first_stale_read(model: Model, operations: Sequence[Operation]) -> tuple[Operation, Operation] | None:
    """Return (witness, read) for the stale read that returned first, among the relevant operations of one object.

    Return None if there is no stale read, or if the model is not register-like.
    """
    if model.access is None:
        return None
    accesses = [model.access(operation) for operation in operations]
    written: dict[Hashable, tuple[list[int], list[float]]] = {canonical(model.initial): ([-1], [-1])}
    for operation, access in zip(operations, accesses, strict=True):
        if access.writes is not ANY:
            calls, ends = written.setdefault(access.writes, ([], []))
            calls.append(operation.call)
            ends.append(inf if operation.return_ is None else operation.return_)
    latest = {value: (calls, [*accumulate(ends, max)]) for value, (calls, ends) in written.items()}
    soonest = _soonest(operations, [each.reads if each.writes is ANY else each.writes for each in accesses])
    calls = [operation.call for operation in operations]
    earliest: tuple[Operation, Operation] | None = None
    for operation, access in zip(operations, accesses, strict=True):
        if operation.return_ is None or access.reads is ANY or access.reads not in latest:
            continue
        if earliest is not None and earliest[1].return_ is not None and earliest[1].return_ < operation.return_:
            continue
        begun, ends = latest[access.reads]
        last = bisect_left(begun, operation.return_) - 1
        gone = ends[last] if last >= 0 else inf
        if gone >= operation.call:
            continue
        for end, place, value in soonest[bisect_left(calls, gone)]:
            if value != access.reads and end < operation.call:
                earliest = operations[place], operation
                break
    return earliest


def _soonest(operations: Sequence[Operation], values: Sequence[Hashable]) -> list[tuple[Other, ...]]:
    """For each suffix of `operations`, return its first operation to return, and the first with a different value."""
    soonest: list[tuple[Other, ...]] = [()]
    for i in range(len(operations) - 1, -1, -1):
        end, value = operations[i].return_, values[i]
        best = soonest[-1]
        if end is not None and value is not ANY:
            best = _two(sorted([(end, i, value), *best], key=lambda other: other[0]))
        soonest.append(best)
    return soonest[::-1]


def _two(others: Sequence[Other]) -> tuple[Other, ...]:
    second = next((other for other in others if other[2] != others[0][2]), None)
    return (others[0],) if second is None else (others[0], second)
