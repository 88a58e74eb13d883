"""Simplifies a history for the engines. Removes operations that cannot matter, and narrows intervals."""

from collections.abc import Callable, Hashable, Sequence
from functools import partial
from heapq import heapify, heappop, heappush
from math import inf

from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ..models.model import ANY, Access, Marks, Model
from ..models.values import canonical


def relevant(model: Model, operations: Sequence[Operation]) -> list[Operation]:
    """Leave out failures, which did not happen, and reads without an answer, which say nothing."""
    return [
        operation
        for operation in operations
        if operation.outcome != "fail" and (operation.return_ is not None or not model.is_read(operation))
    ]


def simplify(model: Model, operations: Sequence[Operation]) -> list[Operation]:
    """Make the relevant operations of one object fewer and shorter: they stay linearizable exactly if they were.

    First, a write of unknown outcome that no completed operation observes is left out: without it, a linearization is
    still one. Second, a value that only one operation can have written was written before any read of it had returned,
    and was read after its write was called: intervals shrink to that. (etcd's robustness tests do the same with the
    help of the write-ahead log; here the history itself is enough.)
    """
    observed = _observed(model, operations)
    kept = [each for place, each in enumerate(operations) if each.return_ is not None or place in observed]
    return _tightened(model, kept)


def _observed(model: Model, operations: Sequence[Operation]) -> set[int]:
    """The places of the unanswered writes that an answered operation, or a write so found, observes and may follow.

    A write waits under each mark that it leaves, and only until it is found. So few pairs are looked at.
    """
    marks = model.marks if model.access is None else partial(_marks_of_register, model.access)
    unanswered = [place for place, each in enumerate(operations) if each.return_ is None]
    waiting: dict[Hashable, list[int]] = {}  # the earliest call comes last
    for place in sorted(unanswered, key=lambda place: -operations[place].call):
        for mark in marks(operations[place]).leaves:
            waiting.setdefault(mark, []).append(place)
    found: set[int] = set()
    observers = [each for each in operations if each.return_ is not None]
    while observers and len(found) < len(unanswered):
        observer = observers.pop()
        for mark in marks(observer).needs:
            writes, unobserved = waiting.get(mark, []), []
            while writes and not observer.precedes(operations[writes[-1]]):
                place = writes.pop()
                if place in found:
                    continue
                if model.access is not None or model.observes(observer, operations[place]):
                    found.add(place)
                    observers.append(operations[place])
                else:
                    unobserved.append(place)
            writes += reversed(unobserved)
    return found


def _marks_of_register(access: Callable[[Operation], Access], operation: Operation) -> Marks:
    """An operation observes the writes of the value that it found, and all if it only knows what it did not find."""
    done = access(operation)
    leaves = () if done.writes is ANY else ("any value", ("value", done.writes))
    if done.differs is not ANY:
        return Marks(leaves, ("any value",))
    return Marks(leaves, () if done.reads is ANY else (("value", done.reads),))


def _tightened(model: Model, operations: list[Operation]) -> list[Operation]:
    if model.access is None:
        return operations
    accesses = [model.access(operation) for operation in operations]
    writers: dict[Hashable, int | None] = {canonical(model.initial): None}
    for place, access in enumerate(accesses):
        if access.writes is not ANY:
            writers[access.writes] = None if access.writes in writers else place
    found_by = [
        (writer, place)
        for place, access in enumerate(accesses)
        if access.reads is not ANY and (writer := writers.get(access.reads)) is not None and writer != place
    ]
    ends = _spread(
        [inf if each.return_ is None else each.return_ for each in operations], [(b, a) for a, b in found_by]
    )
    calls = [-call for call in _spread([-operation.call for operation in operations], found_by)]
    if any(end < call for call, end in zip(calls, ends, strict=True)):
        return operations  # Not linearizable; the engine will find out without this.
    return [
        operation
        if (call, end) == (operation.call, operation.return_)
        else replace(operation, call=int(call), return_=None if end == inf else int(end))
        for operation, call, end in zip(operations, calls, ends, strict=True)
    ]


def _spread(bounds: list[float], edges: list[tuple[int, int]]) -> list[float]:
    """The bounds with each lowered to that of its lowest predecessor, along edges (from, to)."""
    following: dict[int, list[int]] = {}
    for before, after in edges:
        following.setdefault(before, []).append(after)
    work = [(bounds[place], place) for place in following]
    heapify(work)
    while work:
        bound, place = heappop(work)
        for after in following.get(place, ()):
            if bound < bounds[after]:
                bounds[after] = bound
                heappush(work, (bound, after))
    return bounds
