"""Selects operations from a long history without creating `Operation` objects for the rest."""

import re
from collections.abc import Collection, Iterable, Mapping, Set
from itertools import compress, count
from typing import Final

from .column_functions import among, distinct, pairs, rows_with
from .history import History
from .operation import Operation, Value

READS: Final = frozenset({"read", "get"})
"""Operations that are about what they answered; others are about what they were given."""


def sizes(history: History) -> Mapping[Value, int]:
    """How many operations there are on each key, by the order of first use."""
    columns, found = history.columns, dict[Value, int]()
    for (number, _), many in pairs(columns.key, columns.outcome).items():
        key = columns.values[number]
        found[key] = found.get(key, 0) + many
    return found


def on_keys(history: History, keys: Collection[Value]) -> Mapping[Value, list[Operation]]:
    """The operations on these keys, by the order of first use."""
    numbers = _numbers(history, keys)
    found: dict[Value, list[Operation]] = {}
    for operation in history.at(rows_with(history.columns.key, numbers)):
        found.setdefault(operation.key, []).append(operation)
    return found


def given(history: History, value: Value) -> tuple[Operation, ...]:
    """The operations on any key whose input is the value, or a list with it."""
    inputs = {number: history.columns.values[number] for number in distinct(history.columns.input)}
    numbers = {number for number, it in inputs.items() if it == value or (isinstance(it, tuple) and value in it)}
    return history.at(rows_with(history.columns.input, numbers))


def _numbers(history: History, keys: Iterable[Value]) -> Set[int]:
    wanted = {*keys}
    return {number for number in distinct(history.columns.key) if history.columns.values[number] in wanted}


def concerning(
    history: History, key: Value, values: Iterable[Value], places: Iterable[int] = ()
) -> tuple[Operation, ...]:
    """The operations on a key that were given or answered one of the values, and those at `places`.

    Values count alone and in lists, in whatever type they are written: 5 as "5" too. None counts always, except as the
    input of a read and the answer to anything else.
    """
    parts = {part for value in values for part in (value if isinstance(value, tuple) else (value,))}
    wanted = {None, *values, *parts, *map(str, parts)}

    def concerns(value: Value) -> bool:
        return value in wanted or str(value) in wanted or (isinstance(value, tuple) and any(map(concerns, value)))

    columns = history.columns
    simple = wanted | {int(each) for each in wanted if type(each) is str and re.fullmatch(r"-?[0-9]{1,99}", each)}
    are_simple = {*map(type, columns.values)} <= {int, str, type(None)}
    concerned = {*compress(count(), map(simple.__contains__ if are_simple else concerns, columns.values))}
    nothing = {number for number in concerned if columns.values[number] is None}
    reads = {number for number in distinct(columns.f) if columns.values[number] in READS}
    asking, others = (rows_with(columns.f, each) for each in (reads, distinct(columns.f) - reads))
    rows = among(asking, columns.output, concerned) + among(asking, columns.input, concerned - nothing)
    rows += among(others, columns.input, concerned) + among(others, columns.output, concerned - nothing)
    return history.at(sorted({*among(rows, columns.key, _numbers(history, (key,))), *places}))
