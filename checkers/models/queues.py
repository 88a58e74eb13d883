"""A queue, first in, first out: `enqueue` of a value, `dequeue` → the oldest value, or nil from an empty queue.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent for native code.
"""

from collections.abc import Hashable, Sequence
from typing import Final, cast

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Elements, Instruction, NoProgramError, Opcode
from .drains import as_dequeues
from .model import ANY, Anomaly, Model, State, Step, unnamed
from .step_kinds import kind
from .values import canonical


def queue() -> Model:
    """Return the model of an initially empty FIFO queue with `enqueue`, `dequeue` and `peek`."""
    return Model(
        name="queue",
        functions=frozenset({"enqueue", "dequeue", "peek"}),
        initial=(),
        step=COMPILED_STEP,
        is_read=lambda each: each.f == "peek" or (each.f == "dequeue" and each.outcome == "ok" and each.output is None),
        observes=observes,
        adapt=as_dequeues,
        summary="initially empty; dequeue and peek → the oldest value, null if there is none; drain → all values",
        others=frozenset({"drain"}),
        anomaly=anomaly,
    )


@kind("queue")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation. A state is a tuple of values, oldest first.

    Raise OperationError for an enqueue of nil, which is reserved for an empty queue.
    """
    values = cast("tuple[Value, ...]", state)
    if operation.f == "enqueue":
        if operation.input is None:
            raise OperationError(
                f"operation {operation.index} enqueues nil, which is reserved for an empty queue", operation.index
            )
        return ((ANY, (*values, operation.input)),)
    if not values:
        return ((None, ()),)
    return ((values[0], values if operation.f == "peek" else values[1:]),)


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation. Cell 0 holds the list of values."""
    if operation.f == "enqueue":
        step((), operation)  # Raises an error for nil.
        return [Instruction(Opcode.APPEND, 0, Elements((operation.input,)))]
    if operation.f == "peek":
        # No instruction tests the first element without removing it, so the checker falls back to `step`.
        raise NoProgramError
    if operation.outcome != "ok":
        return [Instruction(Opcode.DROP, 0)]
    empty = operation.output is None
    return [Instruction(Opcode.IS, 0, Elements(())) if empty else Instruction(Opcode.TAKE, 0, operation.output)]


COMPILED_STEP: Final = CompiledStep(step, program, cells=lambda state: {0: Elements(state)})


def observes(operation: Operation, mutator: Operation) -> bool:
    """Operations on one value observe each other; a dequeue of an unknown value observes all, and all observe it.

    A legal sequence stays legal if all operations on some of the values are left out.
    """
    value, other = _value(operation), _value(mutator)
    return value is ANY or other is ANY or value == other


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Name the anomaly if the culprit dequeued a value whose enqueues all failed."""
    value = _value(culprit)
    enqueues = [operation for operation in operations if operation.f == "enqueue" and _value(operation) == value]
    if culprit.f == "dequeue" and enqueues and all(enqueue.outcome == "fail" for enqueue in enqueues):
        return "refused, yet visible", tuple(enqueues[:3])
    return unnamed(culprit, counterexample, operations)


def _value(operation: Operation) -> Hashable:
    """Return the inserted or returned value in `canonical` form, or ANY if it is unknown."""
    if operation.f in ("enqueue", "push"):
        return canonical(operation.input)
    return canonical(operation.output) if operation.outcome == "ok" else ANY
