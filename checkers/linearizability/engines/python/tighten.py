"""Simplifies a register history without changing its verdict. The Python equivalent of `_native/tighten.hpp`.

First, omit each pending operation whose value no operation can have read. Second, if a value has only one possible
writer, the write took effect before any of its readers returned, and the reads took effect after the write's call.
Narrow their intervals to these bounds. prepare.py does the same for any model.

For example, a timed-out `write 5` is *pending*: its return is NEVER. If a `read → 5` returns at position 9, the write
gets that return too. Operation n reads the value `a[n]` and writes `b[n]`.
"""

from ..columns import CAS, DIFFERS, NEVER, READ, WRITE, RegisterColumns
from ..meter import Meter


def tightened(columns: RegisterColumns, meter: Meter) -> tuple[list[int], list[int], list[int]]:
    """Return the numbers, calls and returns of the remaining operations. May raise LimitReachedError."""
    remaining = _observed(columns)
    meter.check_limits()
    call, return_ = list(columns.times.call), list(columns.times.return_)
    source = _sources(columns, remaining)
    meter.check_limits()
    for reader in sorted(source, key=return_.__getitem__):
        meter.tick()
        operation = reader
        # The source may be a compare-and-set with a source of its own, so follow the chain.
        while operation in source and return_[source[operation]] > return_[operation]:
            return_[source[operation]] = return_[operation]
            operation = source[operation]
    if not _delay_calls(call, source) or any(return_[each] < call[each] for each in remaining):
        # The history is invalid. Keep the original intervals, and let the engine report it.
        call, return_ = list(columns.times.call), list(columns.times.return_)
    return remaining, [call[each] for each in remaining], [return_[each] for each in remaining]


def _observed(columns: RegisterColumns) -> list[int]:
    """Return all operations except the unobserved pending ones."""
    last_observed: dict[int, int] = {}  # For each value, the last return of an operation that read it.
    last_differs = -1  # The last return of a compare-and-set that returned False. It may have seen any value.
    writers: dict[int, list[int]] = {}
    omitted = set()
    for operation, (kind, end) in enumerate(zip(columns.kind, columns.times.return_, strict=True)):
        if end == NEVER:
            omitted.add(operation)
            if kind in (WRITE, CAS):
                writers.setdefault(columns.b[operation], []).append(operation)
        elif kind in (READ, CAS):
            last_observed[columns.a[operation]] = max(end, last_observed.get(columns.a[operation], -1))
        elif kind == DIFFERS:
            last_differs = max(end, last_differs)
    work = list(writers)
    while work:
        value = work.pop()
        for operation in writers.get(value, ()):
            if operation not in omitted:
                continue
            if columns.times.call[operation] <= max(last_observed.get(value, -1), last_differs):
                omitted.discard(operation)
                if columns.kind[operation] == CAS:
                    last_observed[columns.a[operation]] = NEVER  # It may read its expected value at any later time.
                    work.append(columns.a[operation])
    return [operation for operation in range(len(columns.kind)) if operation not in omitted]


def _sources(columns: RegisterColumns, operations: list[int]) -> dict[int, int]:
    """Map each read and compare-and-set to the writer of the value that it saw, if that writer is unique."""
    writer: dict[int, int | None] = {columns.initial: None}  # None: the initial value, or several writers.
    for operation in operations:
        if columns.kind[operation] in (WRITE, CAS):
            value = columns.b[operation]
            writer[value] = None if value in writer else operation
    candidates = {each: writer.get(columns.a[each]) for each in operations if columns.kind[each] in (READ, CAS)}
    return {reader: source for reader, source in candidates.items() if source is not None and source != reader}


def _delay_calls(call: list[int], source: dict[int, int]) -> bool:
    """Move each call forward to at least its source's call. Return False if the sources form a cycle."""
    done: set[int] = set()
    for start in source:
        path: dict[int, None] = {}
        operation = start
        while operation in source and operation not in done:
            if operation in path:
                return False
            path[operation] = None
            operation = source[operation]
        for each in reversed(path):
            call[each] = max(call[each], call[source[each]])
        done.update(path)
    return True
