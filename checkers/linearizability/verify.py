"""Verifies in linear time that an order of operations is a linearization. Shares no code with the engines."""

from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import OutOfTimeError

from ..models.model import Model
from .remaining_budget import STEPS_PER_CLOCK_READ, UNLIMITED, Deadline
from .replay import replay_of

UNTIMED_STEPS: Final = 1000
"""A shorter order is verified even if its search has used up the time."""


def is_linearization(
    model: Model, operations: Sequence[Operation], order: Sequence[int], clock: Deadline = UNLIMITED
) -> bool:
    """Return whether `order`, a sequence of operation indexes, is a linearization of one object's operations.

    It must contain each successful operation once, each pending one at most once, and no failed one. It must respect
    real-time order, and the model must allow every response. Raises OutOfTimeError.
    """
    by_index = {operation.index: operation for operation in operations}
    required = {operation.index for operation in operations if operation.outcome == "ok"}
    if len(set(order)) != len(order) or not required <= set(order) <= by_index.keys():
        return False
    ordered = [by_index[index] for index in order]
    latest_call = -1
    for operation in ordered:
        # Real time is violated if the operation returned before the call of one that is ordered earlier.
        if operation.outcome == "fail" or (operation.return_ is not None and operation.return_ < latest_call):
            return False
        latest_call = max(latest_call, operation.call)
    return all(map(replay_of(model, ordered).apply, until_deadline(ordered, clock)))


def until_deadline(operations: Sequence[Operation], clock: Deadline) -> Iterator[Operation]:
    """Yield the operations of a replay. Raise OutOfTimeError if the time runs out first."""
    for steps, operation in enumerate(operations):
        if steps >= UNTIMED_STEPS and steps % STEPS_PER_CLOCK_READ == 0 and clock.spent():
            raise OutOfTimeError
        yield operation
