"""Converts call and return timestamps to event positions. The Python equivalent of `_native/rank.hpp`.

For example, operations during [10, 30] and [30, 45] get the positions (0, 2) and (1, 3). A *pending* operation has an
unknown outcome, and gets the return position NEVER. The columns `kind`, `a` and `b` are only reordered.
"""

from array import array
from typing import Final

from msgspec.structs import replace

from ..columns import NEVER, RegisterColumns, Times
from ..meter import Meter

NO_TIME: Final = 2**63 - 1
"""The return time of a pending operation."""


def ranked(columns: RegisterColumns, meter: Meter) -> tuple[RegisterColumns, array[int]]:
    """Sort operations by call, and replace timestamps with positions. Also return their original numbers.

    At equal times, calls come before returns, so intervals that only touch are concurrent. Raise ValueError if an
    operation returns before its call, and LimitReachedError at a limit.
    """
    calls, returns = columns.times.call, columns.times.return_
    if any(end < start for start, end in zip(calls, returns, strict=True)):
        raise ValueError("an operation returns before its call")
    meter.check_limits()
    order = array("i", sorted(range(len(calls)), key=calls.__getitem__))
    meter.check_limits()
    by_return = sorted(
        (returns[operation], number) for number, operation in enumerate(order) if returns[operation] != NO_TIME
    )
    call = array("i")
    return_ = array("i", [NEVER]) * len(order)
    position = returned = 0
    for operation in order:
        meter.tick()
        while returned < len(by_return) and by_return[returned][0] < calls[operation]:
            return_[by_return[returned][1]] = position
            position += 1
            returned += 1
        call.append(position)
        position += 1
    for _, number in by_return[returned:]:
        return_[number] = position
        position += 1
    kind = array("B", map(columns.kind.__getitem__, order))
    a = array("i", map(columns.a.__getitem__, order))
    b = array("i", map(columns.b.__getitem__, order))
    return replace(columns, times=Times(call, return_), kind=kind, a=a, b=b), order
