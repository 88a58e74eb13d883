"""Sorts the events of a run. The position of an event is its id."""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from typing import Final, get_args

from splitbrain.histories.column_functions import (
    EQUAL,
    GREATER,
    LESS,
    clamped_time,
    compare_columns,
    filter_rows,
    rows_by_time,
    rows_with,
    take_rows,
)
from splitbrain.histories.columns import Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.histories.selection import indexes_of, rows_on
from splitbrain.histories.timings import completion_flags

from ...traffic.transfer import Transfer
from .faults import FaultEnd
from .refs import Ref, Stage

_RANKS: Final = {stage: rank for rank, stage in enumerate(get_args(Stage))}
"""The order of simultaneous events."""
_INVOKE: Final = _RANKS["invoke"]
_COMPLETE: Final = _RANKS["complete"]
_LAST: Final = _RANKS["other"]
"""The rank of an end that has the same time as its start, and must still follow it."""


class EventOrder:
    """The invocations and completions of a history, merged with all `others`.

    A trace has only a few thousand events, even of a million operations. So an operation's `Ref` is created on demand.
    """

    def __init__(self, history: History, others: Iterable[Ref]) -> None:
        self._history = history
        self._indexes = indexes_of(history)
        # An operation's position is its row. The positions of the others follow.
        by_position = dict(enumerate(others, len(history)))
        positions = [array("i") for _ in _RANKS]
        times = [array("q") for _ in _RANKS]
        for rank, rows, column in _operation_events(history.outline):
            positions[rank] += rows
            times[rank] += take_rows(column, rows)
        for position, ref in by_position.items():
            rank = _rank(ref)
            positions[rank].append(position)
            times[rank].append(clamped_time(ref.time))

        # List the events by rank. A stable sort by time then orders them by (time, rank, position), without tuples.
        listed_times = array("q", b"".join(times))
        self._order = rows_by_time(listed_times)
        self._times = take_rows(listed_times, self._order)
        self._positions = take_rows(array("i", b"".join(positions)), self._order)
        first_invocation = sum(map(len, positions[:_INVOKE]))
        self._invocations = range(first_invocation, first_invocation + len(history))
        self.others = {id: by_position[self._positions[id]] for id in rows_with(self._positions, by_position.keys())}
        """The events that are not those of operations, by ascending id."""

    def __len__(self) -> int:
        return len(self._order)

    def __getitem__(self, id: int) -> Ref:
        if id in self.others:
            return self.others[id]
        stage: Stage = "invoke" if self._order[id] in self._invocations else "complete"
        return Ref(self._times[id], stage, self._indexes[self._positions[id]])

    def ids_at(self, time: int) -> range:
        time = clamped_time(time)
        return range(bisect_left(self._times, time), bisect_right(self._times, time))

    def ids_of(self, ref: Ref) -> list[int]:
        return [id for id in self.ids_at(ref.time) if self[id] == ref]

    def ids_on(self, key: Value) -> list[int]:
        """Return the invocations and completions of the operations on a key."""
        return rows_with(self._positions, {*rows_on(self._history, [key])}).tolist()


def _operation_events(columns: Columns) -> Iterator[tuple[int, array[int], array[int]]]:
    """Yield each rank of operation events, with the rows that have such an event and the column of its times."""
    to_invocation = compare_columns(columns.completed, columns.invoked)
    completed_rows = rows_with(completion_flags(columns), {GREATER})
    yield _INVOKE, array("i", range(len(columns))), columns.invoked
    yield _COMPLETE, filter_rows(completed_rows, to_invocation, {LESS, GREATER}), columns.completed
    yield _LAST, filter_rows(completed_rows, to_invocation, {EQUAL}), columns.completed


def _rank(ref: Ref) -> int:
    match ref:
        case (_, "deliver", Transfer() as transfer) if transfer.sent == ref.time:
            return _LAST
        case (_, _, FaultEnd() as end) if end.fault.start == ref.time:
            return _LAST
    return _RANKS[ref.stage]
