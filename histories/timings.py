"""The times of a history's operations by type and outcome, for statistics that need no `Operation` objects."""

from array import array
from collections.abc import Sequence
from functools import cached_property
from itertools import pairwise
from operator import sub

from .column_functions import GREATER, compare_columns, group_equal_rows, sort_into_groups, take_rows
from .columns import NO_TIME, OUTCOMES, Columns
from .history import History


class Timings:
    """Operations with the same type `f` and `outcome`, of which all or none have a completion time.

    `rows`, `invoked` and `latencies` are ordered by invocation time. Without completions, `latencies` is empty.
    """

    def __init__(self, columns: Columns, rows: "array[int]") -> None:
        self.f = str(columns.values[columns.f[rows[0]]])
        self.outcome = OUTCOMES[columns.outcome[rows[0]]]
        self.is_completed = columns.completed[rows[0]] != NO_TIME
        self.rows = _sorted_by(columns.invoked, rows)
        self.invoked = take_rows(columns.invoked, self.rows)
        self._ended = take_rows(columns.completed, self.rows) if self.is_completed else self.invoked
        self.latencies: Sequence[int] = [*map(sub, self._ended, self.invoked)] if self.is_completed else []

    def __len__(self) -> int:
        return len(self.rows)

    @cached_property
    def ends(self) -> Sequence[int]:
        """The sorted completion times, or else the invocation times."""
        return sorted(self._ended)


def timings_of(history: History) -> list[Timings]:
    """Divide all operations into groups. Several groups may have the same type and outcome."""
    columns = history.outline
    has_completion = compare_columns(columns.completed, array("q", [NO_TIME]) * len(columns))
    groups, first_rows = group_equal_rows(columns.f, columns.outcome, has_completion)
    rows, ends = sort_into_groups(groups, len(first_rows))
    return [Timings(columns, rows[start:end]) for start, end in pairwise([0, *ends])]


def _sorted_by(times: "array[int]", rows: "array[int]") -> "array[int]":
    """Rows are in order already, unless the recorder's clock went backwards."""
    selected = take_rows(times, rows)
    if GREATER not in compare_columns(selected[:-1], selected[1:]).tobytes():
        return rows
    return array("i", sorted(rows, key=times.__getitem__))
