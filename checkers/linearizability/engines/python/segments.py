"""Extracts a segment of a register history for a separate check. The Python equivalent of `_native/segment.hpp`.

When a search is stuck, a non-linearizable segment quickly refutes the whole history. Without it, the search would have
to try all orders of the earlier operations.

An *event* is `n` for the call of operation n, or `~n` for its return. A *pending* operation has the return NEVER, and
may take effect or not. Operation n expects the value `a[n]` and writes `b[n]`.
"""

from array import array
from collections.abc import Sequence

from msgspec import Struct

from ..columns import CAS, NEVER, WRITE, RegisterColumns, Times


class Segment(Struct, frozen=True):
    """The events around the point where a search is stuck.

    If the history is linearizable, so is the segment from one of `starts`: take the part of the linearization between
    the segment's boundaries. Operations that are open at a boundary may fall outside that part. They are therefore
    pending in the segment if they are updates, and omitted otherwise.

    Attributes:
        columns: The segment's operations.
        begin: The position of its first event in the history.
        numbers: The numbers of its operations in the history.
        starts: The possible initial values: each value that an operation tests for, and one that represents the rest.
    """

    columns: RegisterColumns
    begin: int
    numbers: Sequence[int]
    starts: Sequence[int]


def segment(columns: RegisterColumns, events: Sequence[int], stuck: int, width: int) -> Segment:
    """Extract up to `width` events before `stuck`, and half as many after. Begin where the fewest updates are open."""
    begin = _quietest_position(columns, events, max(0, stuck - width), max(0, stuck - width // 2))
    end = min(len(events), stuck + 1 + width // 2)
    # Positions start at 1, because 0 is for the calls of the updates that are already open.
    positions = {event: number - begin + 1 for number, event in enumerate(events[begin:end], begin)}
    open_at_begin: dict[int, None] = {}
    for event in events[:begin]:
        if event >= 0:
            open_at_begin[event] = None
        else:
            del open_at_begin[~event]
    before = [each for each in open_at_begin if _is_update(columns, each)]
    inside = [each for each in events[begin:end] if each >= 0 and (~each in positions or _is_update(columns, each))]
    numbers = before + inside
    calls = array("i", [0] * len(before) + [positions[each] for each in inside])
    returns = array("i", [NEVER] * len(before) + [positions.get(~each, NEVER) for each in inside])
    kind = array("B", map(columns.kind.__getitem__, numbers))
    a = array("i", map(columns.a.__getitem__, numbers))
    b = array("i", map(columns.b.__getitem__, numbers))
    if begin == 0:
        starts = {columns.initial}
    else:
        tested_values = {
            value for value, each in zip(a, kind, strict=True) if each != WRITE and 0 <= value < columns.values
        }
        starts = tested_values | {columns.values}  # An unused value number stands for all untested values.
    part = RegisterColumns(Times(calls, returns), kind, a, b, columns.values + 1, columns.initial)
    return Segment(part, begin, numbers, sorted(starts))


def _is_update(columns: RegisterColumns, operation: int) -> bool:
    return columns.kind[operation] in (WRITE, CAS)


def _quietest_position(columns: RegisterColumns, events: Sequence[int], first: int, last: int) -> int:
    best, open_updates, fewest = first, 0, NEVER
    for position, event in enumerate(events[: last + 1]):
        if position >= first and open_updates <= fewest:
            best, fewest = position, open_updates
        operation = max(event, ~event)
        if _is_update(columns, operation) and columns.times.return_[operation] != NEVER:
            open_updates += 1 if event >= 0 else -1
    return best
