"""Splits a columnar history into objects, and searches them with one `Operation` per distinct operation.

Most operations of a long history differ from an earlier one only in their process and times, so each distinct operation
is translated only once.

An *object* is an independent part of the history, usually one key. Columns hold value numbers, and are processed whole:
`take_rows(column, rows)` is `[column[row] for row in rows]`, and `group_equal_rows` returns each row's group and each
group's first row. A model *with programs* can compile its steps for native code (cells.py).
"""

from array import array
from collections.abc import Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.column_functions import group_equal_rows, rows_with, sort_into_groups, take_rows
from splitbrain.histories.columns import OUTCOMES, Columns
from splitbrain.histories.operation import Value

from ...models.model import Model
from ...models.step_kinds import kind_of
from . import kernel
from .cells import CellColumns, cell_columns
from .columns import TableColumns, Times, table_columns
from .meter import Limits

MIN_AVERAGE_OCCURRENCES: Final = 8
"""A set, or a model without programs, is searched here only if each distinct operation occurs this often on average."""

MAX_STATES: Final = 2_000
"""Maximum number of model states in that search."""


class Objects(Struct, frozen=True):
    """History rows grouped by object, without failures. The counts in `operations` include failures."""

    keys: Sequence[Value]
    operations: Sequence[int]
    ends: array[int]
    rows: array[int]

    def rows_of(self, index: int) -> array[int]:
        """Return the rows of the object `keys[index]`."""
        return self.rows[self.ends[index - 1] if index else 0 : self.ends[index]]


def objects(model: Model, history: Columns) -> Objects:
    """Group rows by object, in order of first use. The model's partition must depend only on the key."""
    key_of_row, first_rows = group_equal_rows(history.key)
    object_ids: dict[Value, int] = {}  # A key may have several numbers.
    object_of_key = [
        object_ids.setdefault(model.partition(each), len(object_ids)) for each in history.operations(first_rows)
    ]
    row_objects = take_rows(array("i", object_of_key), key_of_row)
    rows, ends = sort_into_groups(row_objects, len(object_ids))
    sizes = [end - begin for begin, end in zip((0, *ends), ends, strict=False)]
    unfailed_outcomes = history.outcomes - {OUTCOMES.index("fail")}
    if unfailed_outcomes != history.outcomes:
        unfailed_rows = rows_with(history.outcome, unfailed_outcomes)
        rows, ends = sort_into_groups(take_rows(row_objects, unfailed_rows), len(object_ids))
        rows = take_rows(unfailed_rows, rows)
    return Objects([*object_ids], sizes, ends, rows)


def columns_of(model: Model, history: Columns, rows: array[int], limits: Limits) -> CellColumns | TableColumns | None:
    """Encode one object's rows for a search. Return None if most of them would need a step in Python.

    May raise TooManyStatesError, LimitReachedError, or HistoryError for an operation that the model rejects.
    """
    example_of_row, first_rows = group_equal_rows(
        *(take_rows(column, rows) for column in (history.f, history.outcome, history.input, history.output))
    )
    has_repeats = len(first_rows) * MIN_AVERAGE_OCCURRENCES <= len(rows)
    if kind_of(model) == "set" and not has_repeats:  # Its specialized engine needs no search if elements are unique.
        return None
    examples = history.operations(take_rows(rows, first_rows))
    # One example may stand for all rows, so `repeats` makes the overflow check allow for that.
    columns: CellColumns | TableColumns | None = cell_columns(model, examples, repeats=len(rows) + 1)
    if columns is None:
        # With its own `beside`, a step has further inputs, such as the process, which the grouping above ignores.
        if model.beside is not Model.beside or not has_repeats:
            return None
        columns = table_columns(model, examples, MAX_STATES, limits)
    times = Times(take_rows(history.call, rows), take_rows(history.return_, rows))
    return replace(columns, times=times, code=take_rows(columns.code, example_of_row))


def decide(columns: CellColumns | TableColumns, rows: array[int], limits: Limits) -> kernel.Decision:
    """Search one object, and verify the order that is found. Raises TooManyStatesError and LimitReachedError."""
    result = kernel.search(columns, limits)
    order = array("i", result.order)
    is_rejected = result.valid and not kernel.is_linearization(columns, order, limits)
    return kernel.Decision(None if is_rejected else result.valid, True, result.configurations, take_rows(rows, order))
