"""A queue without an order: `enqueue` of a value, `dequeue` → any value that is there, or nil where there is none."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, cast

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Instruction, NoProgramError, Opcode
from .drains import as_dequeues
from .model import ANY, Model, State, Step
from .queues import anomaly, observes
from .step_kinds import kind
from .values import canonical


def unordered_queue() -> Model:
    """A queue with `enqueue` and `dequeue`, empty at first, out of which values come in any order."""
    return Model(
        name="unordered-queue",
        functions=frozenset({"enqueue", "dequeue"}),
        initial=(),
        step=PROGRAMMED,
        is_read=lambda each: each.f == "dequeue" and each.outcome == "ok" and each.output is None,
        observes=observes,
        adapt=as_dequeues,
        summary="a queue whose values may be dequeued in any order",
        others=frozenset({"drain"}),
        anomaly=anomaly,
    )


@kind("bag")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the queue does. A state holds the values, in an order that says nothing.

    Raises OperationError where nil is enqueued: it is the answer of an empty queue.
    """
    values = cast("tuple[Value, ...]", state)
    if operation.f == "enqueue":
        if operation.input is None:
            raise OperationError(
                f"operation {operation.index} enqueues nil, which is reserved for an empty queue", operation.index
            )
        return ((ANY, tuple(sorted((*values, operation.input), key=lambda value: repr(canonical(value))))),)
    if not values:
        return ((None, ()),)
    places = {canonical(value): place for place, value in enumerate(values)}.values()
    return tuple((values[place], (*values[:place], *values[place + 1 :])) for place in places)


SIZE: Final = ("size",)
"""The name of the cell that says how many values there are."""


def program(operation: Operation) -> Sequence[Instruction]:
    """What the operation does to the cells: for each value how often it is there, and how many there are together."""
    if operation.f == "enqueue":
        step((), operation)  # which raises where nil is enqueued
        return [Instruction(Opcode.ADD, canonical(operation.input), 1), Instruction(Opcode.ADD, SIZE, 1)]
    if operation.outcome != "ok":
        raise NoProgramError  # It takes any value.
    if operation.output is None:
        return [Instruction(Opcode.IS, SIZE, 0)]
    value = canonical(operation.output)
    return [Instruction(Opcode.LEAST, value, 1), Instruction(Opcode.ADD, value, -1), Instruction(Opcode.ADD, SIZE, -1)]


def cells(state: tuple[Value, ...]) -> Mapping[object, object]:
    """Their contents in a state."""
    return {**Counter(map(canonical, state)), SIZE: len(state)}


PROGRAMMED: Final = CompiledStep(step, program, cells, rest=0)
