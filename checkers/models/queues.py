"""A queue, first in, first out: `enqueue` of a value, `dequeue` → the oldest value, or nil from an empty queue.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent for native code.
"""

from collections.abc import Hashable, Sequence
from dataclasses import replace
from typing import Any, Final, cast

from msgspec import structs

from splitbrain.errors import OperationError
from splitbrain.histories.operation import Operation, Value

from .bytecode import CompiledStep, Elements, Instruction, NoProgramError, Opcode
from .drains import as_dequeues
from .model import ANY, Anomaly, Model, State, Step, unnamed
from .sizes import SIZE_QUERIES, size_steps, with_size_queries
from .step_kinds import kind
from .values import canonical

MAX_COMPARED_VALUES: Final = 8
"""The number of values at the tail of a queue that a new value is compared with. It affects only the search time."""


def queue() -> Model:
    """Return the model of an initially empty FIFO queue with `enqueue`, `dequeue` and `peek`."""
    return Model(
        name="queue",
        functions=frozenset({"enqueue", "dequeue", "peek"}),
        initial=(),
        step=COMPILED_STEP,
        is_read=lambda each: each.f == "peek" or (each.f == "dequeue" and each.outcome == "ok" and each.output is None),
        observes=observes,
        adapt=lambda model, history: as_dequeues(with_size_queries(model, history), history),
        summary="initially empty; dequeue and peek → the oldest value or null; drain → all values; size; is-empty",
        others=SIZE_QUERIES | {"drain"},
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
    if operation.f in SIZE_QUERIES:
        return size_steps(values, operation)
    if not values:
        return ((None, ()),)
    return ((values[0], values if operation.f == "peek" else values[1:]),)


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation. Cell 0 holds the list of values."""
    if operation.f == "enqueue":
        step((), operation)  # Raises an error for nil.
        return [Instruction(Opcode.APPEND, 0, Elements((operation.input,)))]
    if operation.f != "dequeue":
        # No instruction tests the first element or the length, so the checker falls back to `step`.
        raise NoProgramError
    if operation.outcome != "ok":
        return [Instruction(Opcode.DROP, 0)]
    empty = operation.output is None
    return [Instruction(Opcode.IS, 0, Elements(())) if empty else Instruction(Opcode.TAKE, 0, operation.output)]


COMPILED_STEP: Final = CompiledStep(step, program, cells=lambda state: {0: Elements(state)})


def in_order_of_dequeues(queue: Model, operations: Sequence[Operation]) -> Model:
    """Return a faster queue model that rejects an enqueue order as soon as later dequeues contradict it.

    For example, if a was dequeued before b, then a cannot be enqueued behind b. Without this, the search keeps both
    orders until the dequeues. Values that no operation returns are all replaced by one, so that their order does not
    matter either. This needs unique values; otherwise the model is returned unchanged.
    """
    added = [canonical(each.input) for each in operations if each.f == "enqueue"]
    dequeues = [each for each in operations if each.f == "dequeue"]
    dequeue_of = {canonical(dequeue.output): dequeue for dequeue in dequeues if dequeue.outcome == "ok"}
    indeterminate = [dequeue for dequeue in dequeues if dequeue.outcome == "info"]
    returned = {*dequeue_of, *(canonical(each.output) for each in operations if each.f == "peek")}
    unreturned = (each.input for each in operations if each.f == "enqueue" and canonical(each.input) not in returned)
    placeholder = next(unreturned, None)

    def may_leave_first(value: Value, taker: Operation) -> bool:
        """Return whether `value`, which is ahead in the queue, can be removed before the dequeue `taker`."""
        its_dequeue = dequeue_of.get(canonical(value))
        return not taker.precedes(its_dequeue) if its_dequeue else not all(map(taker.precedes, indeterminate))

    def step(state: Any, operation: Operation) -> tuple[Step, ...]:
        if operation.f == "enqueue":
            if canonical(operation.input) not in returned:
                return queue.step(state, structs.replace(operation, input=placeholder))
            taker = dequeue_of.get(canonical(operation.input))
            if taker and not all(may_leave_first(value, taker) for value in state[-MAX_COMPARED_VALUES:]):
                return ()
        return queue.step(state, operation)

    return replace(queue, step=step) if len({*added}) == len(added) else queue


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
