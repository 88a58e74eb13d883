"""Sorts the events of a run. The position of an event is its id."""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from typing import Final, get_args

from splitbrain.histories.operation import Operation, Value

from ...traffic.transfer import Transfer
from . import refs
from .faults import FaultEnd
from .refs import Ref, Stage

_RANKS: Final = {stage: rank for rank, stage in enumerate(get_args(Stage))}
"""The order of simultaneous events."""
_INVOKE: Final = _RANKS["invoke"]
_COMPLETE: Final = _RANKS["complete"]
_LAST: Final = _RANKS["other"]
"""The rank of an end that has the same time as its start, and must still follow it."""


class EventOrder:
    """The invocations and completions of `operations`, merged with all `others`.

    A trace has only a few thousand events, even of a million operations. So an operation's `Ref` is created on demand.
    """

    def __init__(self, operations: Sequence[Operation], others: Iterable[Ref]) -> None:
        self._operations = operations
        # A sort key is (time, rank, position). The positions of the others follow those of the operations.
        by_position = dict(enumerate(others, len(operations)))
        other_keys = sorted((ref.time, _rank(ref), position) for position, ref in by_position.items())
        invocations = [(op.invoked, _INVOKE, position) for position, op in enumerate(operations)]
        completions = [
            (op.completed, _LAST if op.completed == op.invoked else _COMPLETE, position)
            for position, op in enumerate(operations)
            if op.completed is not None
        ]
        self._keys = sorted([*invocations, *completions, *other_keys])
        self.others = {bisect_left(self._keys, key): by_position[key[-1]] for key in other_keys}
        """The events that are not those of operations, by ascending id."""

    def __len__(self) -> int:
        return len(self._keys)

    def __getitem__(self, id: int) -> Ref:
        if id in self.others:
            return self.others[id]
        _, rank, position = self._keys[id]
        operation = self._operations[position]
        return refs.invocation(operation) if rank == _INVOKE else refs.outcome(operation)

    def ids_at(self, time: int) -> range:
        return range(bisect_left(self._keys, (time,)), bisect_left(self._keys, (time + 1,)))

    def ids_of(self, ref: Ref) -> list[int]:
        return [id for id in self.ids_at(ref.time) if self[id] == ref]

    def ids_on(self, key: Value) -> list[int]:
        """Return the invocations and completions of the operations on a key."""
        positions = {position for position, op in enumerate(self._operations) if op.key == key}
        return [id for id, (_, _, position) in enumerate(self._keys) if position in positions]


def _rank(ref: Ref) -> int:
    match ref:
        case (_, "deliver", Transfer() as transfer) if transfer.sent == ref.time:
            return _LAST
        case (_, _, FaultEnd() as end) if end.fault.start == ref.time:
            return _LAST
    return _RANKS[ref.stage]
