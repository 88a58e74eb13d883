"""Decides which faults a run has tested.

A fault is tested if an operation succeeded while it was active, or if a write that was acknowledged before its end was
read after it. The second case covers a restart, which serves no client but must not lose data.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.histories.operation import Operation, Value

OVERWRITES: Final = frozenset({"write", "put", "set", "cas", "swap"})
"""The writes that replace the value of their key. Other writes, such as `append`, show in every later read."""


def is_any_tested(
    spans: Sequence[tuple[int, int]], succeeded: Sequence[Operation], writes: Sequence[Operation] | None
) -> bool:
    """Return whether any fault was tested. `spans` has each fault's start and end.

    `writes` are the successful operations that changed state. If they are unknown (None), each operation counts both as
    a write and as a read.
    """
    completion_times = sorted(map(_completion_time, succeeded))
    # Did an operation complete in (start, end]?
    if any(bisect_right(completion_times, start) < bisect_right(completion_times, end) for start, end in spans):
        return True
    return any(written <= end < read for written, read in _reads_of_writes(succeeded, writes) for _, end in spans)


def _reads_of_writes(succeeded: Sequence[Operation], writes: Sequence[Operation] | None) -> Iterator[tuple[int, int]]:
    """For writes that were read: when the write was acknowledged, and when the read was invoked."""
    if writes is None:
        if succeeded:
            yield min(map(_completion_time, succeeded)), max(op.invoked for op in succeeded)
        return
    first_written_at: defaultdict[object, dict[object, int]] = defaultdict(dict)
    """For each key, when each value was first written. None stands for the writes that show in every read."""
    for write in sorted(writes, key=_completion_time):
        values = _atoms(write.input) if write.f in OVERWRITES else (None,)
        for value in values:
            first_written_at[write.key].setdefault(value, _completion_time(write))
    blind_writes = {write.index for write in writes if _returns_nothing(write)}
    for read in succeeded:  # A write that returns data, such as `swap`, is a read too.
        if read.index in blind_writes:
            continue
        # An operation without a key may touch any key.
        keys = first_written_at if read.key is None else (read.key, None)
        for written in (first_written_at.get(key, {}) for key in keys):
            yield from ((written[value], read.invoked) for value in (None, *_atoms(read.output)) if value in written)


def _returns_nothing(write: Operation) -> bool:
    """Return whether the response is a mere acknowledgement, which reveals no earlier write."""
    return write.output is None or write.output is True or write.output == write.input


def _atoms(value: Value) -> Iterator[object]:
    """The numbers and texts in a value. A read of (7, "version 2") has read the write of 7."""
    if isinstance(value, tuple):
        for part in value:
            yield from _atoms(part)
    elif value is not None and not isinstance(value, bool):
        yield value


def _completion_time(operation: Operation) -> int:
    return operation.invoked if operation.completed is None else operation.completed
