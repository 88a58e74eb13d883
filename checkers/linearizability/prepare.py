"""Simplifies a history for the engines. Removes operations that cannot matter, and narrows intervals.

A *pending* operation has an unknown outcome and no `return_`. An operation *observes* a write if its result could
differ without it. That requires a common *mark*: `write 5` leaves the mark `("value", 5)`, and `read → 5` needs it.
Only registers have `model.access`, which gives the values that an operation reads and writes, with ANY for none.
"""

from collections.abc import Callable, Hashable, Sequence
from functools import partial
from heapq import heapify, heappop, heappush
from math import inf

from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ..models.model import ANY, Access, Marks, Model
from ..models.values import canonical


def relevant(model: Model, operations: Sequence[Operation]) -> list[Operation]:
    """Drop failed operations, which had no effect, and pending reads, which constrain nothing."""
    return [
        operation
        for operation in operations
        if operation.outcome != "fail" and (operation.return_ is not None or not model.is_read(operation))
    ]


def simplify(model: Model, operations: Sequence[Operation]) -> list[Operation]:
    """Simplify the relevant operations of one object without changing the verdict.

    First, omit pending writes that no completed operation observes: removing one from a linearization leaves a
    linearization. Second, narrow intervals: a value with only one possible writer was written before any read of it
    returned, and read after that write was called. etcd's robustness tests do the same using the write-ahead log; here
    the history is enough.
    """
    observed = _observed(model, operations)
    remaining = [each for i, each in enumerate(operations) if each.return_ is not None or i in observed]
    return _tightened(model, remaining)


def _observed(model: Model, operations: Sequence[Operation]) -> set[int]:
    """Return the list indices of pending writes that a completed operation may observe, directly or transitively.

    To avoid comparing all pairs, writes are indexed by their marks (`Model.marks`), and removed once observed.
    """
    marks = model.marks if model.access is None else partial(_marks_of_register, model.access)
    pending = [i for i, each in enumerate(operations) if each.return_ is None]
    waiting: dict[Hashable, list[int]] = {}  # the earliest call comes last
    for i in sorted(pending, key=lambda i: -operations[i].call):
        for mark in marks(operations[i]).leaves:
            waiting.setdefault(mark, []).append(i)
    observed: set[int] = set()
    observers = [operation for operation in operations if operation.return_ is not None]
    while observers and len(observed) < len(pending):
        observer = observers.pop()
        for mark in marks(observer).needs:
            writes, unobserved = waiting.get(mark, []), []
            while writes and not observer.precedes(operations[writes[-1]]):
                i = writes.pop()
                if i in observed:
                    continue
                if model.access is not None or model.observes(observer, operations[i]):  # A register's marks are exact.
                    observed.add(i)
                    observers.append(operations[i])
                else:
                    unobserved.append(i)
            writes += reversed(unobserved)
    return observed


def _marks_of_register(access: Callable[[Operation], Access], operation: Operation) -> Marks:
    """Return a register operation's marks. It observes the writes of the value read, or all writes if a CAS failed."""
    effect = access(operation)
    leaves = () if effect.writes is ANY else ("any value", ("value", effect.writes))
    if effect.differs is not ANY:
        return Marks(leaves, ("any value",))
    return Marks(leaves, () if effect.reads is ANY else (("value", effect.reads),))


def _tightened(model: Model, operations: list[Operation]) -> list[Operation]:
    """Narrow a register's intervals: the second step of `simplify`."""
    if model.access is None:
        return operations
    accesses = [model.access(operation) for operation in operations]
    # None: the initial value, or several writers.
    writers: dict[Hashable, int | None] = {canonical(model.initial): None}
    for i, access in enumerate(accesses):
        if access.writes is not ANY:
            writers[access.writes] = None if access.writes in writers else i
    reads_from = [
        (writer, i)
        for i, access in enumerate(accesses)
        if access.reads is not ANY and (writer := writers.get(access.reads)) is not None and writer != i
    ]
    returns: list[float] = [inf if operation.return_ is None else operation.return_ for operation in operations]
    ends = _propagate_minimum(returns, [(reader, source) for source, reader in reads_from])
    # Negating the calls propagates their maximum.
    calls = [-call for call in _propagate_minimum([-operation.call for operation in operations], reads_from)]
    if any(end < call for call, end in zip(calls, ends, strict=True)):
        return operations  # The history is invalid. Let the engine report it.
    return [
        operation
        if (call, end) == (operation.call, operation.return_)
        else replace(operation, call=int(call), return_=None if end == inf else int(end))
        for operation, call, end in zip(operations, calls, ends, strict=True)
    ]


def _propagate_minimum(bounds: list[float], edges: list[tuple[int, int]]) -> list[float]:
    """Lower each bound to the minimum among its ancestors, along the edges (from, to). Modifies `bounds`."""
    following: dict[int, list[int]] = {}
    for before, after in edges:
        following.setdefault(before, []).append(after)
    work = [(bounds[node], node) for node in following]
    heapify(work)
    while work:
        bound, node = heappop(work)
        for after in following.get(node, ()):
            if bound < bounds[after]:
                bounds[after] = bound
                heappush(work, (bound, after))
    return bounds
