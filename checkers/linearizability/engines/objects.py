"""Splits a history in columns into its objects, and searches these with one `Operation` for each kind of operation.

Most operations of a long history differ from an earlier one only in their process and times. The model is asked about
each kind once.
"""

from array import array
from collections.abc import Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.histories.column_functions import grouped, kinds, rows_with, take_rows
from splitbrain.histories.columns import OUTCOMES, Columns
from splitbrain.histories.operation import Value

from ...models.model import Model
from . import kernel
from .cells import CellColumns, cell_columns
from .columns import TableColumns, Times, table_columns
from .meter import Limits

REPEATED: Final = 8
"""A model without programs is searched here if there are at least this many operations for each kind."""

STATES: Final = 2_000
"""The number of its states at which that search gives up."""


class Objects(Struct, frozen=True):
    """The rows of one object after another, without failures. `operations` counts the failures too."""

    keys: Sequence[Value]
    operations: Sequence[int]
    ends: "array[int]"
    rows: "array[int]"

    def rows_of(self, place: int) -> "array[int]":
        """The rows of the object at this place in `keys`."""
        return self.rows[self.ends[place - 1] if place else 0 : self.ends[place]]


def objects(model: Model, history: Columns) -> Objects:
    """The objects in the order of first use, for a model whose partition depends on the key alone."""
    of_rows, first = kinds(history.key)
    places: dict[Value, int] = {}  # A key may have several numbers.
    of_kinds = [places.setdefault(model.partition(each), len(places)) for each in history.operations(first)]
    place = take_rows(array("i", of_kinds), of_rows)
    rows, ends = grouped(place, len(places))
    operations = [end - begin for begin, end in zip((0, *ends), ends, strict=False)]
    happened = history.outcomes - {OUTCOMES.index("fail")}
    if happened != history.outcomes:
        kept = rows_with(history.outcome, happened)
        rows, ends = grouped(take_rows(place, kept), len(places))
        rows = take_rows(kept, rows)
    return Objects([*places], operations, ends, rows)


def columns_of(model: Model, history: Columns, rows: "array[int]", limits: Limits) -> CellColumns | TableColumns | None:
    """The rows of one object in the form for a search; None if that would take a step in Python for most of them.

    Raises TooManyStatesError, LimitReachedError, and HistoryError for an operation that the model does not understand.
    """
    kind, first = kinds(
        *(take_rows(each, rows) for each in (history.f, history.outcome, history.input, history.output))
    )
    examples = history.operations(take_rows(rows, first))
    columns: CellColumns | TableColumns | None = cell_columns(model, examples, repeats=len(rows) + 1)
    if columns is None:
        if model.beside is not Model.beside or len(examples) * REPEATED > len(rows):
            return None
        columns = table_columns(model, examples, STATES, limits)
    times = Times(take_rows(history.call, rows), take_rows(history.return_, rows))
    return replace(columns, times=times, code=take_rows(columns.code, kind))


def decide(columns: CellColumns | TableColumns, rows: "array[int]", limits: Limits) -> kernel.Decision:
    """Search one object, and verify the order that is found. Raises TooManyStatesError and LimitReachedError."""
    answer = kernel.search(columns, limits)
    order = array("i", answer.order)
    is_rejected = answer.valid and not kernel.is_linearization(columns, order, limits)
    return kernel.Decision(None if is_rejected else answer.valid, True, answer.configurations, take_rows(rows, order))
