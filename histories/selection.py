"""Selects operations from a long history without creating `Operation` objects for the rest.

A history's columns hold *numbers*, which index `columns.values`. Equal values may have several numbers.
"""

import re
from array import array
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from itertools import compress, count, repeat
from operator import eq
from typing import Final

from .column_functions import count_pairs, distinct, filter_rows, group_equal_rows, rows_with, take_rows
from .columns import OUTCOMES, Columns
from .history import History
from .operation import Operation, Value

READS: Final = frozenset({"read", "get"})
"""Operations whose relevant value is the output. For all others, it is the input."""

SELECTIONS_PER_REPORT: Final = 8
"""Roughly how often a report selects the operations of the invalid key."""


def indexes_of(history: History) -> Sequence[int]:
    """Return the `index` of the operation in each row."""
    return range(len(history)) if history.is_whole else [operation.index for operation in history]


def rows_of_indexes(history: History, indexes: Iterable[int | None]) -> list[int]:
    """Return the ascending positions of the operations with these indexes, as far as the history has them."""
    wanted = {index for index in indexes if index is not None}
    if history.is_whole:
        return sorted(index for index in wanted if 0 <= index < len(history))
    return [row for row, operation in enumerate(history) if operation.index in wanted]


def with_indexes(history: History, indexes: Iterable[int | None]) -> tuple[Operation, ...]:
    return history.at(rows_of_indexes(history, indexes))


def sizes(history: History) -> Mapping[Value, int]:
    """Count the operations on each key, in order of first use."""
    columns = history.columns
    totals = dict[Value, int]()
    for (number, _), size in count_pairs(columns.key, columns.outcome).items():
        key = columns.values[number]
        totals[key] = totals.get(key, 0) + size
    return totals


def on_keys(history: History, keys: Collection[Value]) -> Mapping[Value, list[Operation]]:
    """Return the operations on each of these keys, in order of first use."""
    by_key: dict[Value, list[Operation]] = {}
    for operation in at_rows(history, rows_on(history, keys)):
        by_key.setdefault(operation.key, []).append(operation)
    return by_key


def on_key(history: History, key: Value) -> tuple[Operation, ...]:
    return at_rows(history, rows_on(history, [key]))


def rows_on(history: History, keys: Iterable[Value]) -> array[int]:
    """Return the positions of the operations on these keys."""
    columns = history.columns
    return rows_with(columns.key, _numbers_of({*keys}, columns.key, columns))


def at_rows(history: History, rows: Sequence[int]) -> tuple[Operation, ...]:
    """Like `history.at`. A large selection creates all operations, because the history caches only these."""
    if SELECTIONS_PER_REPORT * len(rows) > len(history):
        return tuple(map(history.operations.__getitem__, rows))
    return history.at(rows)


def one_per_client(history: History) -> tuple[Operation, ...]:
    """Return the first operation of each distinct process and node."""
    columns = history.outline
    halves = array("i", array("q", columns.process).tobytes())  # Grouping needs columns of 32 bits.
    _, first_rows = group_equal_rows(halves[::2], halves[1::2], columns.node)
    return history.at(first_rows)


def functions_with_results(history: History) -> set[str]:
    """Return the functions of which a successful call returned something other than null."""
    columns = history.columns
    successes = rows_with(columns.outcome, {OUTCOMES.index("ok")})
    functions = set()
    for f in distinct(take_rows(columns.f, successes)):
        outputs = take_rows(columns.output, filter_rows(successes, columns.f, {f}))
        if any(columns.values[number] is not None for number in filter(None, outputs)):  # The number 0 is null.
            functions.add(str(columns.values[f]))
    return functions


def with_input(history: History, value: Value) -> tuple[Operation, ...]:
    """Return the operations, on any key, whose input is the value or a compare-and-set's pair that contains it."""
    columns = history.columns
    numbers = {*compress(count(), map(eq, columns.values, repeat(value)))}
    cas_rows = rows_with(columns.f, _numbers_of({"cas"}, columns.f, columns))
    for number in distinct(take_rows(columns.input, cas_rows)):
        pair = columns.values[number]
        if isinstance(pair, tuple) and value in pair:
            numbers.add(number)
    return history.at(rows_with(columns.input, numbers))


def concerning(
    history: History, key: Value, values: Iterable[Value], extra_indices: Iterable[int] = ()
) -> tuple[Operation, ...]:
    """Return the operations on a key whose input or output matches one of the values, plus any at `extra_indices`.

    Values also match inside lists and across types, so 5 matches "5". None always matches, except as the input of a
    read or the output of any other operation.
    """
    parts = {part for value in values for part in (value if isinstance(value, tuple) else (value,))}
    targets = {None, *values, *parts, *map(str, parts)}

    def concerns(value: Value) -> bool:
        return value in targets or str(value) in targets or (isinstance(value, tuple) and any(map(concerns, value)))

    columns = history.columns
    key_rows = rows_on(history, [key])
    numbers, candidates = _values_in(columns, key_rows)
    # With only integers, strings and null, a set lookup replaces the slower `concerns`.
    simple = targets | {
        int(target) for target in targets if type(target) is str and re.fullmatch(r"-?[0-9]{1,99}", target)
    }
    are_simple = {*map(type, candidates)} <= {int, str, type(None)}
    matching = {*compress(numbers, map(simple.__contains__ if are_simple else concerns, candidates))}
    # A read's null input and a write's null output only mean that the field is unused.
    nulls = {number for number in matching if columns.values[number] is None}
    reads = _numbers_of(READS, columns.f, columns)
    read_rows = filter_rows(key_rows, columns.f, reads)
    other_rows = filter_rows(key_rows, columns.f, distinct(columns.f) - reads)
    rows = filter_rows(read_rows, columns.output, matching) + filter_rows(read_rows, columns.input, matching - nulls)
    rows += filter_rows(other_rows, columns.input, matching) + filter_rows(other_rows, columns.output, matching - nulls)
    return history.at(sorted({*rows, *extra_indices}))


def _values_in(columns: Columns, rows: array[int]) -> tuple[Sequence[int], Sequence[Value]]:
    """Return numbers and their values, including all inputs and outputs of these rows."""
    if 2 * len(rows) > len(columns.values):  # Selecting would take longer than it saves.
        return range(len(columns.values)), columns.values
    numbers = [*{*take_rows(columns.input, rows), *take_rows(columns.output, rows)}]
    return numbers, [columns.values[number] for number in numbers]


def _numbers_of(values: Set[Value], column: array[int], columns: Columns) -> Set[int]:
    """Return the numbers that stand for these values in a column."""
    return {number for number in distinct(column) if columns.values[number] in values}
