"""Sorts the events of a run. The position of an event is its id."""

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Final, get_args

from splitbrain.histories.column_functions import (
    EQUAL,
    GREATER,
    LESS,
    compare_columns,
    filter_rows,
    rows_with,
    take_rows,
)
from splitbrain.histories.columns import NO_TIME, Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.histories.selection import indexes_of, rows_on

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
        times: list[list[int]] = [[] for _ in _RANKS]
        for rank, rows, column in _operation_events(history.outline):
            positions[rank] += rows
            times[rank] += take_rows(column, rows)
        for position, ref in by_position.items():
            rank = _rank(ref)
            positions[rank].append(position)
            times[rank].append(ref.time)

        # List the events by rank. A stable sort by time then orders them by (time, rank, position), without tuples.
        self._times = [*chain.from_iterable(times)]
        self._order = array("i", sorted(range(len(self._times)), key=self._times.__getitem__))
        self._positions = take_rows(sum(positions, array("i")), self._order)
        first_invocation = sum(map(len, positions[:_INVOKE]))
        self._invocations = range(first_invocation, first_invocation + len(history))
        self.others = {id: by_position[self._positions[id]] for id in rows_with(self._positions, by_position.keys())}
        """The events that are not those of operations, by ascending id."""

    def __len__(self) -> int:
        return len(self._order)

    def __getitem__(self, id: int) -> Ref:
        if id in self.others:
            return self.others[id]
        listed_at = self._order[id]
        stage: Stage = "invoke" if listed_at in self._invocations else "complete"
        return Ref(self._times[listed_at], stage, self._indexes[self._positions[id]])

    def ids_at(self, time: int) -> range:
        time_of = self._times.__getitem__
        return range(bisect_left(self._order, time, key=time_of), bisect_left(self._order, time + 1, key=time_of))

    def ids_of(self, ref: Ref) -> list[int]:
        return [id for id in self.ids_at(ref.time) if self[id] == ref]

    def ids_on(self, key: Value) -> list[int]:
        """Return the invocations and completions of the operations on a key."""
        return rows_with(self._positions, {*rows_on(self._history, [key])}).tolist()


def _operation_events(columns: Columns) -> "Iterator[tuple[int, array[int], array[int]]]":
    """Yield each rank of operation events, with the rows that have such an event and the column of its times."""
    to_invocation = compare_columns(columns.completed, columns.invoked)
    completed_rows = rows_with(compare_columns(columns.completed, array("q", [NO_TIME]) * len(columns)), {GREATER})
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
