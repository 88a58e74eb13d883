"""An unordered queue: `enqueue` adds a value, and `dequeue` returns any stored value, or nil if there is none.

`step` defines the model: it returns the allowed (output, next state) pairs. `program` is its equivalent for native
code, on integer *cells* (bytecode.py): ADD changes a cell, IS requires a value, and LEAST requires a minimum.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, cast

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Instruction, NoProgramError, Opcode
from .drains import as_dequeues
from .model import ANY, Model, State, Step
from .queues import anomaly, observes
from .sizes import SIZE_QUERIES, size_steps, with_size_queries
from .step_kinds import kind
from .values import canonical


def unordered_queue() -> Model:
    """Return the model of an initially empty queue whose values may be dequeued in any order."""
    return Model(
        name="unordered-queue",
        functions=frozenset({"enqueue", "dequeue"}),
        initial=(),
        step=COMPILED_STEP,
        is_read=lambda operation: operation.f == "dequeue" and operation.outcome == "ok" and operation.output is None,
        observes=observes,
        adapt=lambda model, history: as_dequeues(with_size_queries(model, history), history),
        summary="a queue whose values may be dequeued in any order",
        others=SIZE_QUERIES | {"drain"},
        anomaly=anomaly,
    )


@kind("bag")  # Selects the specialized engine.
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation. A state is a tuple of values, sorted only to make equal states identical.

    Raise OperationError for an enqueue of nil, which is reserved for an empty queue.
    """
    values = cast("tuple[Value, ...]", state)
    if operation.f == "enqueue":
        if operation.input is None:
            raise OperationError(
                f"operation {operation.index} enqueues nil, which is reserved for an empty queue", operation.index
            )
        return ((ANY, tuple(sorted((*values, operation.input), key=lambda value: repr(canonical(value))))),)
    if operation.f in SIZE_QUERIES:
        return size_steps(values, operation)
    if not values:
        return ((None, ()),)
    indexes = {canonical(value): index for index, value in enumerate(values)}.values()
    return tuple((values[index], (*values[:index], *values[index + 1 :])) for index in indexes)


SIZE: Final = ("size",)
"""The cell that holds the total number of values."""


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation. Each value has a cell with its count, and `SIZE` has the total."""
    if operation.f == "enqueue":
        step((), operation)  # Raises an error for nil.
        return [Instruction(Opcode.ADD, canonical(operation.input), 1), Instruction(Opcode.ADD, SIZE, 1)]
    if operation.outcome != "ok" or operation.f in SIZE_QUERIES:
        raise NoProgramError  # A dequeue with an unknown outcome takes any value.
    if operation.output is None:
        return [Instruction(Opcode.IS, SIZE, 0)]
    value = canonical(operation.output)
    return [Instruction(Opcode.LEAST, value, 1), Instruction(Opcode.ADD, value, -1), Instruction(Opcode.ADD, SIZE, -1)]


def cells(state: tuple[Value, ...]) -> Mapping[object, object]:
    """Return the cell contents for a state."""
    return {**Counter(map(canonical, state)), SIZE: len(state)}


COMPILED_STEP: Final = CompiledStep(step, program, cells, rest=0)  # Cells that `cells` omits start at 0.
