"""Passes over whole columns, which may have millions of rows: natively where there is native code, else in Python."""

from array import array
from collections import Counter
from collections.abc import Mapping, Set
from itertools import accumulate, pairwise

from ._native import NATIVE as NATIVE

if NATIVE:
    from ._native import _reader

LESS, EQUAL, GREATER = range(3)


def distinct(column: "array[int]") -> Set[int]:
    """The numbers in a column of type `i`, none of which is negative."""
    return frozenset(_reader.distinct(column) if NATIVE else column)


def pairs(column: "array[int]", small: "array[int]") -> Mapping[tuple[int, int], int]:
    """How often each number of a column of type `i` stands beside each of one of type `B`, by first appearance."""
    return dict(_reader.pairs(column, small)) if NATIVE else Counter(zip(column, small, strict=True))


def first_overlap(process: "array[int]", call: "array[int]", return_: "array[int]") -> int | None:
    """The first row whose process had not returned from its last operation when it called."""
    if NATIVE:
        found = _reader.first_overlap(process, call, return_)
        return None if found < 0 else found
    returned: dict[int, int] = {}
    for row, (by, called, end) in enumerate(zip(process, call, return_, strict=True)):
        if returned.get(by, -1) >= called:
            return row
        returned[by] = end
    return None


def kinds(*columns: "array[int]") -> "tuple[array[int], array[int]]":
    """The kind of each row, and the first row of each kind. Kinds are numbered from 0, by first appearance.

    Rows are of one kind if they are equal in all the columns, which are of type `i` or `B`.
    """
    if NATIVE:
        of_rows, first = _reader.kinds(*columns)
        return array("i", of_rows), array("i", first)
    found: dict[tuple[int, ...], tuple[int, int]] = {}
    rows = enumerate(zip(*columns, strict=True))
    numbers = array("i", [found.setdefault(content, (len(found), row))[0] for row, content in rows])
    return numbers, array("i", [row for _, row in found.values()])


def rows_with(column: "array[int]", numbers: Set[int]) -> "array[int]":
    """The rows in which a column of type `i` or `B` holds one of the numbers, none of which is negative."""
    if not NATIVE:
        return array("i", [row for row, number in enumerate(column) if number in numbers])
    wanted = bytearray(max(numbers, default=0) + 1)
    for number in numbers:
        wanted[number] = 1
    return array("i", _reader.rows_with(column, wanted))


def take_rows(column: "array[int]", rows: "array[int]") -> "array[int]":
    """These rows of a column of type `i`, `q` or `B`. Raises IndexError for a row that it does not have."""
    if not NATIVE:
        return array(column.typecode, map(column.__getitem__, rows))
    found = array(column.typecode, [0]) * len(rows)
    _reader.pick(column, rows, found)
    return found


def scatter(column: "array[int]", rows: "array[int]", cells: "array[int] | int") -> None:
    """Set these rows of a column to the cells, or all to one number. This is the reverse of `picked`."""
    if isinstance(cells, int):
        cells = array(column.typecode, [cells]) * len(rows)
    if NATIVE:
        _reader.scatter(column, rows, cells)
        return
    for row, cell in zip(rows, cells, strict=True):
        column[row] = cell


def compared(left: "array[int]", right: "array[int]") -> "array[int]":
    """LESS, EQUAL or GREATER for each row of two columns of one type."""
    if NATIVE:
        return array("B", _reader.compare(left, right))
    return array("B", [(x >= y) + (x > y) for x, y in zip(left, right, strict=True)])


def among(rows: "array[int]", column: "array[int]", numbers: Set[int]) -> "array[int]":
    """Those of the rows in which the column holds one of the numbers."""
    return take_rows(rows, rows_with(take_rows(column, rows), numbers))


def grouped(column: "array[int]", groups: int) -> "tuple[array[int], array[int]]":
    """All rows in the order of their numbers, which are below `groups`, and where the rows of each number end."""
    if NATIVE:
        rows, ends = _reader.grouped(column, groups)
        return array("i", rows), array("i", ends)
    sizes = map(Counter(column).__getitem__, range(groups))
    return array("i", sorted(range(len(column)), key=column.__getitem__)), array("i", accumulate(sizes))


def times_rise(call: "array[int]", invoked: "array[int]", return_: "array[int]", completed: "array[int]") -> bool:
    """Whether no call or return has an earlier time than the event before it."""
    if NATIVE:
        return _reader.times_rise(call, invoked, return_, completed)
    at = dict(zip(call + return_, invoked + completed, strict=True))
    at.pop(2**31 - 1, None)  # the position of a return that never came
    return all(at[one] <= at[following] for one, following in pairwise(sorted(at)))
