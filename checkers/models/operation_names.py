"""Looks up and renames the operations of a history by their names.

An operation's name is its *function*, `f`. For speed, this module works on `history.columns`: arrays with one row per
operation, whose names, inputs and outputs are indexes into `columns.values` (0 is None). A subset of a history (not
`is_whole`) is rewritten by operation instead, to preserve its indexes.
"""

from array import array
from collections.abc import Callable, Iterable, Mapping, Set
from itertools import compress
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.histories.column_functions import (
    distinct,
    distinct_values,
    filter_rows,
    group_equal_rows,
    rows_with,
    scatter,
    take_rows,
)
from splitbrain.histories.columns import OUTCOMES, Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.garbage_collection import without_collector
from splitbrain.support.option_lists import split, unquoted
lazy from splitbrain.histories.formats.vocabulary import operation, set_operations, size_queries

OK: Final = OUTCOMES.index("ok")


def functions(history: History) -> frozenset[str]:
    """The names of the functions that occur in a history."""
    return frozenset(f for f, _ in history.counts)


def outputs_of(history: History, f: str) -> frozenset[Value]:
    """Return the outputs of the successful operations named `f`. As in any set, 1, 1.0 and True are merged."""
    return frozenset(listed_outputs(history, f))


def inputs(history: History, names: Set[str]) -> frozenset[Value]:
    """All inputs of operations of these names."""
    return frozenset(listed_inputs(history, names))


def listed_outputs(history: History, f: str, prefix_length: int = 0) -> list[Value]:
    """Like `outputs_of`, but without hashing the values, so the list may have duplicates. See `distinct_values`."""
    columns = history.columns
    rows = _rows_of(columns, {f})
    successful = rows_with(take_rows(columns.outcome, rows), {OK})
    return distinct_values(take_rows(take_rows(columns.output, rows), successful), columns.values, prefix_length)


def listed_inputs(history: History, names: Set[str], prefix_length: int = 0) -> list[Value]:
    """Like `inputs`, but without hashing the values, so the list may have duplicates. See `distinct_values`."""
    columns = history.columns
    return distinct_values(take_rows(columns.input, _rows_of(columns, names)), columns.values, prefix_length)


def _rows_of(columns: Columns, names: Set[str]) -> array[int]:
    return rows_with(columns.f, {number for number in distinct(columns.f) if columns.values[number] in names})


def have_no_input(history: History, names: Set[str]) -> bool:
    """Whether all operations of these names have the input None."""
    columns = history.columns
    named = {number for number in distinct(columns.f) if columns.values[number] in names}
    input_ids = compress(columns.input, map(named.__contains__, columns.f))
    return all(columns.values[each] is None for each in input_ids)


def renamed(history: History, names: Mapping[str, str]) -> History:
    """Rename operations by a mapping from old to new names. Return the same history if none of them occurs."""
    if not names.keys() & functions(history):
        return history
    if not history.is_whole:
        return map_operations(history, lambda operation: replace(operation, f=names.get(operation.f, operation.f)))
    columns = history.columns
    values = [*columns.values]
    numbers: dict[int, int] = {}
    for number in distinct(columns.f):
        name = names.get(str(values[number]))
        if name is not None:
            numbers[number] = len(values)
            values.append(name)
    group_of_row, first_rows = group_equal_rows(columns.f)
    f = take_rows(
        array("i", [numbers.get(number, number) for number in take_rows(columns.f, first_rows)]), group_of_row
    )
    renamed = replace(columns, f=f, values=values)
    return history.with_columns(renamed)


def map_operations(history: History, transform: Callable[[Operation], Operation]) -> History:
    """Apply the function `transform` to each operation, preserving their order."""
    return history.with_operations(map(transform, history.operations))


def with_values(history: History, transform: Callable[[Operation], Operation]) -> History:
    """Like `map_operations`, but call `transform` only once per distinct (`f`, outcome, input, output) where possible.

    `transform` may depend only on these four fields, and may change only the input and output.
    """
    if not history.is_whole:
        return map_operations(history, transform)
    columns = history.columns
    group_of_row, first_rows = group_equal_rows(columns.f, columns.outcome, columns.input, columns.output)
    values = [*columns.values]
    input_ids = take_rows(columns.input, first_rows)
    output_ids = take_rows(columns.output, first_rows)
    with without_collector():
        for index, each in enumerate(map(transform, columns.operations(first_rows))):
            for numbers, value in ((input_ids, each.input), (output_ids, each.output)):
                if value is not values[numbers[index]]:
                    numbers[index] = 0 if value is None else len(values)
                    values.append(value)
    return history.with_columns(
        replace(
            columns, input=take_rows(input_ids, group_of_row), output=take_rows(output_ids, group_of_row), values=values
        )
    )


def with_inputs_by_key(history: History, f: str, inputs_by_key: Mapping[Value, Value]) -> History:
    """Give each successful operation named `f` that has no input the one for its key."""
    if not history.is_whole:
        return map_operations(
            history,
            lambda each: (
                replace(each, input=inputs_by_key[each.key])
                if (each.f, each.outcome, each.input) == (f, "ok", None)
                else each
            ),
        )
    columns = history.columns
    rows = filter_rows(filter_rows(_rows_of(columns, {f}), columns.outcome, {OK}), columns.input, {0})
    keys = take_rows(columns.key, rows)
    group_of_row, first_rows = group_equal_rows(keys)
    values = [*columns.values, *(inputs_by_key[columns.values[key]] for key in take_rows(keys, first_rows))]
    input_ids = columns.input[:]
    scatter(input_ids, rows, take_rows(array("i", range(len(columns.values), len(values))), group_of_row))
    return history.with_columns(replace(columns, input=input_ids, values=values))


def with_standard_names(history: History, user_names: Mapping[str, str], known: Set[str] = frozenset()) -> History:
    """Rename operations to the models' standard names, such as `compare_and_set` to `cas`.

    The user's mapping takes precedence. Other names are translated by the history's field mapping or the built-in
    vocabulary, unless they are already `known`.
    """
    names = {}
    if unknown := functions(history) - known:
        # The field mapping of an imported file. For a custom model, it leaves the names as they were recorded.
        reading = history.reading
        if reading is not None and reading.is_for_own_model:  # the model would refuse the recorded name
            names = {f: operation(f) for f in unknown if operation(f) in known}
        else:
            names = {f: reading.names.get(f, f) if reading else operation(f) for f in unknown}
            if reading is None and set_operations(functions(history)) and not have_no_input(history, {"remove"}):
                names.pop("remove", None)  # It removes an element of a set, and does not delete a key.
            names |= size_queries([names.get(f, f) for f in functions(history)])
    return renamed(history, {f: ours for f, ours in {**names, **user_names}.items() if f != ours})


def parse_names(texts: Iterable[str]) -> Mapping[str, str]:
    """Parse options such as `--f put=write` into a mapping. Raise UsageError for a malformed pair."""
    names: dict[str, str] = {}
    for text in texts:
        for pair in split(text, ",") or [text]:
            parts = split(pair, "=")
            if len(parts) != 2:
                raise UsageError(f"{pair!r}: expected NAME=OPERATION, as in put=write")
            recorded, standard = map(unquoted, parts)
            names[recorded] = standard
    return names
