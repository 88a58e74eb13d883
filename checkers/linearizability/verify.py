"""Verifies in linear time that an order of operations is a linearization. Shares no code with the engines."""

from collections.abc import Sequence

from splitbrain.histories.operation import Operation

from ..models.model import Model, State
from ..models.values import canonical


def is_linearization(model: Model, operations: Sequence[Operation], order: Sequence[int]) -> bool:
    """Return whether `order`, a sequence of operation indexes, is a linearization of one object's operations.

    It must contain each successful operation once, each pending one at most once, and no failed one. It must respect
    real-time order, and the model must allow every response.
    """
    by_index = {operation.index: operation for operation in operations}
    required = {operation.index for operation in operations if operation.outcome == "ok"}
    if len(set(order)) != len(order) or not required <= set(order) <= by_index.keys():
        return False
    states: list[State] = [model.initial]  # A nondeterministic model can be in several states.
    latest_call = -1
    for operation in map(by_index.__getitem__, order):
        # Real time is violated if the operation returned before the call of one that is ordered earlier.
        if operation.outcome == "fail" or (operation.return_ is not None and operation.return_ < latest_call):
            return False
        latest_call = max(latest_call, operation.call)
        states = [following for state in states for following in model.after(state, operation)]
        if len(states) > 1:
            states = list({canonical(state): state for state in states}.values())
        if not states:
            return False
    return True
