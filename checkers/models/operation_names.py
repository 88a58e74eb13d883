"""Looks up and renames the operations of a history by their names."""

from array import array
from collections.abc import Callable, Iterable, Mapping, Set
from itertools import compress
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.histories.column_functions import distinct, kinds, rows_with, take_rows
from splitbrain.histories.columns import OUTCOMES, Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.garbage_collection import without_collector

OK: Final = OUTCOMES.index("ok")


def functions(history: History) -> frozenset[str]:
    """The names of the functions that occur in a history."""
    return frozenset(f for f, _ in history.counts)


def outputs_of(history: History, f: str) -> frozenset[Value]:
    """All that operations `f` answered. (1 stands for True and 1.0 too, as in any set.)"""
    return frozenset(listed_answers(history, f))


def inputs(history: History, names: Set[str]) -> frozenset[Value]:
    """All inputs of operations of these names."""
    return frozenset(listed_inputs(history, names))


def listed_answers(history: History, f: str) -> list[Value]:
    """The same as `answers` without hashing them, so that some may appear twice."""
    columns = history.columns
    rows = _rows_of(columns, {f})
    return _listed(
        columns, take_rows(take_rows(columns.output, rows), rows_with(take_rows(columns.outcome, rows), {OK}))
    )


def listed_inputs(history: History, names: Set[str]) -> list[Value]:
    """The same for `inputs`."""
    columns = history.columns
    return _listed(columns, take_rows(columns.input, _rows_of(columns, names)))


def _rows_of(columns: Columns, names: Set[str]) -> "array[int]":
    return rows_with(columns.f, {number for number in distinct(columns.f) if columns.values[number] in names})


def _listed(columns: Columns, cells: "array[int]") -> list[Value]:
    values = columns.values
    return [values[number] for number in take_rows(cells, kinds(cells)[1])]


def have_no_input(history: History, names: Set[str]) -> bool:
    """Whether all operations of these names have the input None."""
    columns = history.columns
    named = {number for number in distinct(columns.f) if columns.values[number] in names}
    given = compress(columns.input, map(named.__contains__, columns.f))
    return all(columns.values[each] is None for each in given)


def renamed(history: History, names: Mapping[str, str]) -> History:
    """The history with the `f` on the left called as on the right; the same one if it has none of them."""
    if not names.keys() & functions(history):
        return history
    if not history.is_whole:
        return map_operations(history, lambda each: replace(each, f=names.get(each.f, each.f)))
    columns = history.columns
    values = [*columns.values]
    numbers: dict[int, int] = {}
    for number in distinct(columns.f):
        name = names.get(str(values[number]))
        if name is not None:
            numbers[number] = len(values)
            values.append(name)
    kind, first = kinds(columns.f)
    f = take_rows(array("i", [numbers.get(number, number) for number in take_rows(columns.f, first)]), kind)
    renamed = replace(columns, f=f, values=values)
    return history.with_columns(renamed)


def map_operations(history: History, word: Callable[[Operation], Operation]) -> History:
    """The history with each operation in other words; its place stays what it is."""
    return history.with_operations(map(word, history.operations))


def with_values(history: History, word: Callable[[Operation], Operation]) -> History:
    """The same as `reworded`, where `word` changes only input and output, by these, `f` and the outcome.

    It is called once for all operations that are equal in these four.
    """
    if not history.is_whole:
        return map_operations(history, word)
    columns = history.columns
    kind, first = kinds(columns.f, columns.outcome, columns.input, columns.output)
    values, given, answered = [*columns.values], take_rows(columns.input, first), take_rows(columns.output, first)
    with without_collector():
        for place, each in enumerate(map(word, columns.operations(first))):
            for numbers, value in ((given, each.input), (answered, each.output)):
                if value is not values[numbers[place]]:
                    numbers[place] = 0 if value is None else len(values)
                    values.append(value)
    return history.with_columns(
        replace(columns, input=take_rows(given, kind), output=take_rows(answered, kind), values=values)
    )


def with_usual_names(history: History, given: Mapping[str, str], known: Set[str] = frozenset()) -> History:
    """The history with the names that models have for its operations, such as `cas` for `compare_and_set`.

    They are those that the user has `given`, else those of its reading. A name that is `known` stays.
    """
    names = {}
    if unknown := functions(history) - known:
        from splitbrain.histories.formats.vocabulary import operation

        reading = history.reading
        if reading is not None and reading.is_for_own_model:  # the model would refuse the recorded name
            names = {f: operation(f) for f in unknown if operation(f) in known}
        else:
            names = {f: reading.names.get(f, f) if reading else operation(f) for f in unknown}
    return renamed(history, {f: ours for f, ours in {**names, **given}.items() if f != ours})


def parse_names(texts: Iterable[str]) -> Mapping[str, str]:
    """What `--f put=write` says, by name. Raises UsageError for anything that is no pair of names."""
    names: dict[str, str] = {}
    for text in texts:
        for pair in text.split(","):
            recorded, equals, meant = (part.strip() for part in pair.partition("="))
            if not (recorded and equals and meant):
                raise UsageError(f"{pair!r}: expected NAME=OPERATION, as in put=write")
            names[recorded] = meant
    return names
