"""The times of a history's operations by type and outcome, for statistics that need no `Operation` objects."""

from array import array
from bisect import bisect_left
from collections.abc import Sequence
from functools import cached_property
from itertools import pairwise

from .column_functions import (
    compare_columns,
    group_equal_rows,
    rows_by_time,
    sort_into_groups,
    sorted_times,
    take_rows,
    time_differences,
)
from .columns import NO_TIME, OUTCOMES, Columns
from .history import History


class Timings:
    """Operations with the same type `f` and `outcome`, of which all or none have a completion time.

    `rows`, `invoked` and `latencies` are ordered by invocation time. Without completions, `latencies` is empty.
    """

    def __init__(self, columns: Columns, rows: array[int]) -> None:
        self.f = str(columns.values[columns.f[rows[0]]])
        self.outcome = OUTCOMES[columns.outcome[rows[0]]]
        self.is_completed = columns.completed[rows[0]] != NO_TIME
        self.rows = take_rows(rows, rows_by_time(take_rows(columns.invoked, rows)))
        self.invoked = take_rows(columns.invoked, self.rows)
        self._ended = take_rows(columns.completed, self.rows) if self.is_completed else self.invoked
        self.latencies = time_differences(self._ended, self.invoked) if self.is_completed else array("q")

    def __len__(self) -> int:
        return len(self.rows)

    @cached_property
    def ends(self) -> Sequence[int]:
        """The sorted completion times, or else the invocation times."""
        return sorted_times(self._ended)

    @cached_property
    def latency_order(self) -> array[int]:
        """The positions in `latencies`, from the shortest to the longest."""
        return rows_by_time(self.latencies)

    @cached_property
    def sorted_latencies(self) -> array[int]:
        return take_rows(self.latencies, self.latency_order)


def timings_of(history: History, since: int = 0) -> list[Timings]:
    """Divide the operations into groups. Several groups may have the same type and outcome.

    `since` omits those that were invoked earlier. It needs a history in invocation order, such as that of a run.
    """
    columns = history.outline
    groups, first_rows = group_equal_rows(columns.f, columns.outcome, completion_flags(columns))
    rows, ends = sort_into_groups(groups, len(first_rows))
    first_row = bisect_left(columns.invoked, since) if since else 0
    parts = (rows[bisect_left(rows, first_row, start, end) : end] for start, end in pairwise([0, *ends]))
    return [Timings(columns, part) for part in parts if part]


def completion_flags(columns: Columns) -> array[int]:
    """GREATER for each row that has a completion time, and EQUAL for the others."""
    return compare_columns(columns.completed, array("q", [NO_TIME]) * len(columns))
