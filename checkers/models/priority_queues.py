"""Priority queues: `push` adds a value, and `pop` takes a least or a greatest one, or nil if there is none."""

from bisect import bisect_left
from typing import Any

from splitbrain.errors import UsageError
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Model, Step
from .sizes import SIZE_QUERIES, size_steps
from .stacks import push_and_pop, pushed_value
from .step_kinds import kind


def priority_queue(first: str = "min") -> Model:
    """Return the model of a `min` or `max` priority queue. The priority of a list is its first element."""
    if first not in ("min", "max"):
        raise UsageError("the order of a priority queue must be min or max, as in priority-queue:max")
    summary = "pop and peek → a smallest value; [priority, value] pairs are ordered by priority"
    return push_and_pop("priority-queue", summary, _least_first if first == "min" else _greatest_first)


def takes_least(model: Model) -> bool:
    """Whether this priority queue pops its least value."""
    return model.step is _least_first


def priority_of(value: Value) -> tuple[bool, Any]:
    """Return a sort key for any value. Numbers sort before strings and NaN."""
    first = value[0] if isinstance(value, tuple) and value else value
    return (False, first) if isinstance(first, (int, float)) and first == first else (True, str(first))


@kind("priority-queue")
def _least_first(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
    return _step(state, operation, range(len(state)))


@kind("priority-queue")
def _greatest_first(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
    return _step(state, operation, range(len(state) - 1, -1, -1))


def _step(state: tuple[Value, ...], operation: Operation, indexes: range) -> tuple[Step, ...]:
    """Apply an operation. A state is sorted by priority and then by `repr`. `indexes` starts at the end to pop."""
    if operation.f == "push":
        value = pushed_value(operation)
        priority = priority_of(value)
        index = bisect_left(state, priority, key=priority_of)
        while index < len(state) and priority_of(state[index]) == priority and repr(state[index]) < repr(value):
            index += 1
        values = list(state)
        values.insert(index, value)
        return ((ANY, tuple(values)),)
    if operation.f in SIZE_QUERIES:
        return size_steps(state, operation)
    if not state:
        return ((None, state),)
    # Any value with the best priority may be returned, so each gives one (output, next state) pair.
    best, steps = priority_of(state[indexes[0]]), []
    for index in indexes:
        if priority_of(state[index]) != best:
            break
        steps.append((state[index], state if operation.f == "peek" else state[:index] + state[index + 1 :]))
    return tuple(steps)
