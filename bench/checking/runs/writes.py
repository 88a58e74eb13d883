"""Identifies the writes in a history, to measure how much a run has tested and which keys need a final read.

Workloads may name their operations freely. If a model declares `peek` a read, its other operation `bump` counts as a
write. Without such a model, only well-known names such as `put` count.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from splitbrain.checkers.checker import Checker, model_in
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.verdict import weakened
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.transactions.columns import DELETE, IF_EMPTY, SCAN
from splitbrain.histories.transactions.step_lists import are_steps

WRITES: Final = frozenset({
    "write", "put", "set", "cas", "append", "delete", "remove", "insert", "update", "add", "increment", "decrement",
    "multi_put", "swap", "transfer", "enqueue", "push", "send", "acquire", "move", "join", "leave",
})  # fmt: skip
"""The operation names that count as writes if no model identifies them."""
READS: Final = ("r", "read", "scan")
"""The steps of a transaction that change nothing."""
NEVER_REFUSED: Final = frozenset({"read", "get", "write", "put", "set", "append", "add", "enqueue"})
"""A system that serves these operations has no reason to refuse them. A `cas` or a `dequeue` may rightly fail."""


def was_served(operation: Operation) -> bool:
    return operation.outcome == "ok" or (operation.outcome == "fail" and operation.f not in NEVER_REFUSED)


def acknowledged_writes(operations: Sequence[Operation], checkers: Sequence[Checker]) -> list[Operation] | None:
    """Return the successful operations that changed state, or None if no operation is known to be a write.

    A rejection, such as a `cas` that returns false, changes nothing.
    """
    succeeded = [op for op in operations if op.outcome == "ok"]
    # Prefer a model that recognizes some of the operations as reads.
    for model in filter(None, map(model_in, checkers)):
        if read_indices := _reads(model, succeeded):
            possible_write_names = set(model.functions) - {op.f for op in succeeded if op.index in read_indices}
            # Some write was attempted, so an empty result means that none succeeded.
            if any(op.f in possible_write_names or is_write(op) for op in operations):
                return [op for op in succeeded if op.index not in read_indices and _may_write(op, model)]
    # Without such a model, go by the names.
    if not any(map(is_write, operations)):
        return None
    return [op for op in succeeded if is_write(op) and not _was_rejected(op)]


def is_reading_transaction(op: Invocation) -> bool:
    """Whether the operation is a transaction whose steps all read."""
    return op.f == "txn" and isinstance(op.input, tuple) and are_steps(op.input) and not is_write(op)


def is_write(operation: Operation | Invocation) -> bool:
    """Return whether the operation's name or transaction steps identify it as a write."""
    if operation.f == "txn" and isinstance(steps := operation.input, tuple) and are_steps(steps):
        # A step is (function, key, value).
        return any(isinstance(step, tuple) and step[0] not in READS for step in steps)
    return operation.f in WRITES


def written_keys(op: Invocation) -> Sequence[Value]:
    """Return the keys that the operation may change. The keys of a bank are its accounts."""
    match op.f, op.input:
        case "read" | "get", _:
            return ()
        case "txn", tuple(steps) if are_steps(steps):
            return [step[1] for step in steps if isinstance(step, tuple) and step[0] not in READS]
        case "multi_put", tuple(pairs):
            return [pair[0] for pair in pairs if isinstance(pair, tuple) and pair]
        case "swap" | "transfer", tuple(arguments) if op.key is None:
            return arguments[:2]
    return () if op.key is None else (op.key,)


def _reads(model: Model, succeeded: Sequence[Operation]) -> set[int]:
    """Return the indices of the operations that `model.is_read` identifies. A model without this hint has none.

    The hint is about the model's state, which may learn from a response, as when a `get` reveals an object's tag. That
    changes nothing in the system, so an operation is also a read if it would be one without its response.
    """
    known = [op for op in succeeded if op.f in model.functions]
    reads: set[int] = set()
    with suppress(Exception):  # The checker reports model exceptions and malformed responses.
        reads |= {op.index for op in known if model.is_read(op)}
        reads |= {op.index for op in known if op.index not in reads and model.is_read(weakened(op))}
    return reads


def _may_write(operation: Operation, model: Model) -> bool:
    return (operation.f in model.functions or is_write(operation)) and not _was_rejected(operation)


def _was_rejected(operation: Operation) -> bool:
    """Whether the response is false, or shows that the condition of each writing step of a transaction was unmet."""
    steps = operation.output
    if not (operation.f == "txn" and steps and isinstance(steps, tuple) and are_steps(steps)):
        return operation.output is False
    has_rows = was_unmet = False
    for f, *_, result in (step for step in steps if isinstance(step, tuple)):
        if f == SCAN:
            has_rows = bool(result)
        elif (f == IF_EMPTY and has_rows) or (f == DELETE and result is False):
            was_unmet = True
        elif f not in READS:
            return False
    return was_unmet
