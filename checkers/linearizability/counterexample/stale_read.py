"""Finds reads of a value that was certainly overwritten, in about linear time, even if values are written repeatedly.

A read of v is stale if there is a *witness*: an operation that wrote or saw a different value, began after all writes
that could supply v had returned, and returned before the read began.

For example, in the sequential history `write 1, write 2, read → 1`, the witness is `write 2`.
"""

from bisect import bisect_left
from collections.abc import Hashable, Sequence
from itertools import accumulate
from math import inf

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Access, Model
from ...models.values import canonical

Witness = tuple[float, int, Hashable]
"""A possible witness: its return position, its index in call order, and the value that it left."""


def first_stale_read(model: Model, operations: Sequence[Operation]) -> tuple[Operation, Operation] | None:
    """Return (witness, read) for the stale read that returned first, among the relevant operations of one object.

    Return None if there is no stale read, or if the model is not register-like.
    """
    if model.access is None:
        return None
    accesses = [model.access(operation) for operation in operations]  # The values read and written, with ANY for none.
    write_times = _write_times(model, operations, accesses)
    values_after = [access.reads if access.writes is ANY else access.writes for access in accesses]
    witnesses = _witnesses_by_suffix(operations, values_after)
    calls = [operation.call for operation in operations]

    earliest: tuple[Operation, Operation] | None = None
    earliest_return = inf
    for read, access in zip(operations, accesses, strict=True):
        if read.return_ is None or read.return_ > earliest_return:
            continue
        if access.reads is ANY or access.reads not in write_times:
            continue
        write_calls, latest_returns = write_times[access.reads]
        # The last write of v that began before the read ended.
        last_source = bisect_left(write_calls, read.return_) - 1
        sources_returned = latest_returns[last_source] if last_source >= 0 else inf
        if sources_returned >= read.call:
            continue
        for witness_return, index, value in witnesses[bisect_left(calls, sources_returned)]:
            if value != access.reads and witness_return < read.call:
                earliest = operations[index], read
                earliest_return = read.return_
                break
    return earliest


def _write_times(
    model: Model, operations: Sequence[Operation], accesses: Sequence[Access]
) -> dict[Hashable, tuple[list[int], list[float]]]:
    """Map each value to the call positions of its writes, and to the running maximum of their return positions."""
    # The initial value counts as written before the first event.
    times: dict[Hashable, tuple[list[int], list[float]]] = {canonical(model.initial): ([-1], [-1])}
    for operation, access in zip(operations, accesses, strict=True):
        if access.writes is not ANY:
            calls, returns = times.setdefault(access.writes, ([], []))
            calls.append(operation.call)
            returns.append(inf if operation.return_ is None else operation.return_)
    return {value: (calls, [*accumulate(returns, max)]) for value, (calls, returns) in times.items()}


def _witnesses_by_suffix(operations: Sequence[Operation], values: Sequence[Hashable]) -> list[tuple[Witness, ...]]:
    """For each suffix of `operations`, return its first operation to return, and the first with a different value."""
    # Two suffice, because at least one of them differs from any read's value.
    soonest: list[tuple[Witness, ...]] = [()]
    for i in range(len(operations) - 1, -1, -1):
        end, value = operations[i].return_, values[i]
        best = soonest[-1]
        if end is not None and value is not ANY:
            best = _first_two_values(sorted([(end, i, value), *best], key=lambda other: other[0]))
        soonest.append(best)
    return soonest[::-1]


def _first_two_values(witnesses: Sequence[Witness]) -> tuple[Witness, ...]:
    """Return the first witness, and the first one with a different value if there is one."""
    _, _, first_value = witnesses[0]
    for end, index, value in witnesses:
        if value != first_value:
            return witnesses[0], (end, index, value)
    return (witnesses[0],)
