"""Extends the lock models to check an acquire or a release that completed with the result false.

Such an operation changes nothing, and is legal only in a state in which it could not have succeeded.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from .model import ANY, Adapted, Anomaly, Model, State, Step
from .operation_names import map_operations

_REJECTED: Final = "rejected "
"""The prefix of such an operation's name, because `step` must not read the output."""


def adapted_to_rejections(model: Model, history: History) -> Adapted:
    """Adapt the history like `model.adapt`, which would treat these operations as failed."""
    rejected = {each.index for each in history if each.outcome == "ok" and each.output is False}
    adapted = model.adapt(model, history)
    lock = adapted.model

    def renamed(operation: Operation) -> Operation:
        return replace(operation, f=_REJECTED + operation.f, outcome="ok") if operation.index in rejected else operation

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        if not _is_rejected(operation):
            return lock.step(state, operation)
        could_succeed = lock.step(state, replace(operation, f=operation.f.removeprefix(_REJECTED)))
        return () if could_succeed else ((ANY, state),)

    checking = Model(
        lock.name,
        {*lock.functions, *(_REJECTED + f for f in lock.functions)},
        lock.initial,
        step,
        is_read=_is_rejected,
        is_reset=lambda operation: not _is_rejected(operation) and lock.is_reset(operation),
        beside=lock.beside,
        assumes=lock.assumes,
        anomaly=_anomaly,
        describe=lock.describe,
        describe_state=lock.describe_state,
    )
    return Adapted(checking, map_operations(adapted.history, renamed), adapted.notes)


def _anomaly(culprit: Operation, _kept: Sequence[Operation], _operations: Sequence[Operation]) -> Anomaly:
    names = {
        "acquire": "acquired while it was held",
        "release": "released without being held",
        f"{_REJECTED}acquire": "refused while it was free",
        f"{_REJECTED}release": "its holder could not release it",
    }
    return names[culprit.f], ()


def _is_rejected(operation: Operation) -> bool:
    return operation.f.startswith(_REJECTED)
