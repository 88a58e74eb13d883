"""Bulk operations on columns with up to millions of rows. Each uses native code if available, and otherwise Python.

Column types are `array` type codes: `i` has 32 bits, `q` has 64, and `B` is an unsigned byte. `call` and `return_` are
positions in the event order, and `invoked` and `completed` are the times of those events.
"""

from array import array
from collections import Counter
from collections.abc import Mapping, Sequence, Set
from itertools import accumulate, pairwise
from typing import Any

from splitbrain.support.memory_limit import has_memory_limit

from ._native import NATIVE as NATIVE

if NATIVE:
    from ._native import _reader


LESS, EQUAL, GREATER = range(3)


def keep_freed_memory() -> None:
    """Make glibc reuse the memory of freed columns, which saves a quarter of a large check's page faults.

    This changes the whole process for good, so only the command line may call it. Under `ulimit -v` it does nothing.
    """
    if NATIVE and not has_memory_limit():
        _reader.keep_freed_memory()


def distinct(column: array[int]) -> Set[int]:
    """Return the distinct numbers in a column of type `i`. They must not be negative."""
    return frozenset(_reader.distinct(column) if NATIVE else column)


def distinct_values[T](column: array[int], values: Sequence[T], prefix_length: int = 0) -> list[T]:
    """Return `values[number]` for each distinct number in a column of type `i`, in order of first appearance.

    With a `prefix_length`, keep only the first string with each prefix: for 1, "ab" also stands for "a" and "ac".
    """
    if NATIVE:
        return _reader.distinct_values(column, values, prefix_length)
    kept: dict[int | str, T] = {}
    for number in dict.fromkeys(column):
        value: Any = values[number]
        kept.setdefault(value[:prefix_length] if prefix_length and type(value) is str else number, value)
    return [*kept.values()]


def count_pairs(column: array[int], small: array[int]) -> Mapping[tuple[int, int], int]:
    """Count the distinct row pairs of an `i` column and a `B` column, in order of first appearance."""
    return dict(_reader.pairs(column, small)) if NATIVE else Counter(zip(column, small, strict=True))


def first_overlap(process: array[int], call: array[int], return_: array[int]) -> int | None:
    """Return the first row that was invoked before the previous operation of its process returned, or None."""
    if NATIVE:
        overlap_row = _reader.first_overlap(process, call, return_)
        return None if overlap_row < 0 else overlap_row
    last_return: dict[int, int] = {}
    for row, (process_id, called, end) in enumerate(zip(process, call, return_, strict=True)):
        if last_return.get(process_id, -1) >= called:
            return row
        last_return[process_id] = end
    return None


def group_equal_rows(*columns: array[int]) -> tuple[array[int], array[int]]:
    """Group rows that are equal in all columns. Return each row's group number, and each group's first row.

    Groups are numbered from 0 in order of first appearance. The columns have type `i` or `B`.
    """
    if NATIVE:
        return _reader.kinds(*columns)
    groups: dict[tuple[int, ...], tuple[int, int]] = {}
    rows = enumerate(zip(*columns, strict=True))
    numbers = array("i", [groups.setdefault(content, (len(groups), row))[0] for row, content in rows])
    return numbers, array("i", [row for _, row in groups.values()])


def outermost_rows(column: array[int], count: int) -> Set[int]:
    """Return the first and the last row of each of the first `count` distinct numbers in a column of type `i`."""
    if NATIVE:
        return {*array("i", _reader.outermost_rows(column, count))}
    last_rows = {number: row for row, number in enumerate(column)}
    return {row for number in [*last_rows][:count] for row in (column.index(number), last_rows[number])}


def rows_with(column: array[int], numbers: Set[int]) -> array[int]:
    """Return the rows in which a column of type `i` or `B` holds one of the non-negative `numbers`."""
    if not NATIVE:
        return array("i", [row for row, number in enumerate(column) if number in numbers])
    mask = bytearray(max(numbers, default=0) + 1)
    for number in numbers:
        mask[number] = 1
    return _reader.rows_with(column, mask)


def take_rows(column: array[int], rows: array[int]) -> array[int]:
    """Select rows from a column of type `i`, `q` or `B`. Raises IndexError for a row that is out of range."""
    if not NATIVE:
        return array(column.typecode, map(column.__getitem__, rows))
    selected = array(column.typecode, [0]) * len(rows)
    _reader.pick(column, rows, selected)
    return selected


def scatter(column: array[int], rows: array[int], cells: array[int] | int) -> None:
    """Assign `cells`, or a single number, to these rows of the column. This is the inverse of `take_rows`."""
    if isinstance(cells, int):
        cells = array(column.typecode, [cells]) * len(rows)
    if NATIVE:
        _reader.scatter(column, rows, cells)
        return
    for row, cell in zip(rows, cells, strict=True):
        column[row] = cell


def compare_columns(left: array[int], right: array[int]) -> array[int]:
    """LESS, EQUAL or GREATER for each row of two columns of one type."""
    if NATIVE:
        return array("B", _reader.compare(left, right))
    return array("B", [(x >= y) + (x > y) for x, y in zip(left, right, strict=True)])


def filter_rows(rows: array[int], column: array[int], numbers: Set[int]) -> array[int]:
    """Return the subset of `rows` in which the column holds one of the numbers."""
    return take_rows(rows, rows_with(take_rows(column, rows), numbers))


def sort_into_groups(column: array[int], groups: int) -> tuple[array[int], array[int]]:
    """Return the rows stably sorted by their number, and each group's end offset. All numbers are below `groups`."""
    if NATIVE:
        rows, ends = _reader.grouped(column, groups)
        return array("i", rows), array("i", ends)
    sizes = map(Counter(column).__getitem__, range(groups))
    return array("i", sorted(range(len(column)), key=column.__getitem__)), array("i", accumulate(sizes))


def time_range(times: array[int]) -> tuple[int, int]:
    """Return the least and the greatest time in a column of type `q`, or zeros if it is empty."""
    return _reader.time_range(times) if NATIVE else (min(times, default=0), max(times, default=0))


def time_differences(ends: array[int], starts: array[int]) -> array[int]:
    """Subtract two columns of type `q` row by row."""
    if NATIVE:
        return array("q", _reader.time_differences(ends, starts))
    return array("q", [clamped_time(end - start) for end, start in zip(ends, starts, strict=True)])


def clamped_time(time: int) -> int:
    """Return the nearest number that fits in a column of type `q`."""
    return max(-(2**63), min(int(time), 2**63 - 1))


def rows_by_time(times: array[int]) -> array[int]:
    """Return the rows of a column of type `q`, stably sorted by their times."""
    return array("i", _reader.rows_by_time(times) if NATIVE else sorted(range(len(times)), key=times.__getitem__))


def sorted_times(*columns: array[int]) -> array[int]:
    """Merge columns of type `q` into a sorted one."""
    times = array("q", b"".join(columns))
    return take_rows(times, rows_by_time(times))


def times_rise(call: array[int], invoked: array[int], return_: array[int], completed: array[int]) -> bool:
    """Whether no call or return has an earlier time than the event before it."""
    if NATIVE:
        return _reader.times_rise(call, invoked, return_, completed)
    time_at = dict(zip(call + return_, invoked + completed, strict=True))
    time_at.pop(2**31 - 1, None)  # `NEVER`, the position of a missing return
    return all(time_at[one] <= time_at[following] for one, following in pairwise(sorted(time_at)))
