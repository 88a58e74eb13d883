"""Selects operations from a long history without creating `Operation` objects for the rest.

A history's columns hold *numbers*, which index `columns.values`. Equal values may have several numbers.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Set
from itertools import compress, count
from typing import Final

from .column_functions import count_pairs, distinct, filter_rows, rows_with
from .history import History
from .operation import Operation, Value

READS: Final = frozenset({"read", "get"})
"""Operations whose relevant value is the output. For all others, it is the input."""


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
    numbers = _key_numbers(history, keys)
    by_key: dict[Value, list[Operation]] = {}
    for operation in history.at(rows_with(history.columns.key, numbers)):
        by_key.setdefault(operation.key, []).append(operation)
    return by_key


def with_input(history: History, value: Value) -> tuple[Operation, ...]:
    """Return the operations, on any key, whose input is the value or a list that contains it."""
    inputs = {number: history.columns.values[number] for number in distinct(history.columns.input)}
    numbers = {number for number, it in inputs.items() if it == value or (isinstance(it, tuple) and value in it)}
    return history.at(rows_with(history.columns.input, numbers))


def _key_numbers(history: History, keys: Iterable[Value]) -> Set[int]:
    key_set = {*keys}
    return {number for number in distinct(history.columns.key) if history.columns.values[number] in key_set}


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
    # With only integers, strings and null in the history, a set lookup replaces the slower `concerns`.
    simple = targets | {
        int(target) for target in targets if type(target) is str and re.fullmatch(r"-?[0-9]{1,99}", target)
    }
    are_simple = {*map(type, columns.values)} <= {int, str, type(None)}
    matching = {*compress(count(), map(simple.__contains__ if are_simple else concerns, columns.values))}
    # A read's null input and a write's null output only mean that the field is unused.
    nulls = {number for number in matching if columns.values[number] is None}
    reads = {number for number in distinct(columns.f) if columns.values[number] in READS}
    read_rows = rows_with(columns.f, reads)
    other_rows = rows_with(columns.f, distinct(columns.f) - reads)
    rows = filter_rows(read_rows, columns.output, matching) + filter_rows(read_rows, columns.input, matching - nulls)
    rows += filter_rows(other_rows, columns.input, matching) + filter_rows(other_rows, columns.output, matching - nulls)
    return history.at(sorted({*filter_rows(rows, columns.key, _key_numbers(history, (key,))), *extra_indices}))
