"""Priority queues: `push` adds a value, and `pop` takes a least or a greatest one, or nil if there is none."""

from bisect import bisect_left
from typing import Any

from splitbrain.errors import UsageError
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Model, Step
from .stacks import push_and_pop, pushed_value
from .step_kinds import kind


def priority_queue(first: str = "min") -> Model:
    """A queue that gives out the least value first, or with `max` the greatest. Of a list, the first element counts."""
    if first not in ("min", "max"):
        raise UsageError("the order of a priority queue must be min or max, as in priority-queue:max")
    summary = "pop and peek → a smallest value; [priority, value] pairs are ordered by priority"
    return push_and_pop("priority-queue", summary, _least_first if first == "min" else _greatest_first)


def takes_least(model: Model) -> bool:
    """Whether this priority queue pops its least value."""
    return model.step is _least_first


def priority_of(value: Value) -> tuple[bool, Any]:
    """A key by which any values can be compared: numbers come before texts and NaN."""
    first = value[0] if isinstance(value, tuple) and value else value
    return (False, first) if isinstance(first, (int, float)) and first == first else (True, str(first))


@kind("priority-queue")
def _least_first(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
    return _step(state, operation, range(len(state)))


@kind("priority-queue")
def _greatest_first(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
    return _step(state, operation, range(len(state) - 1, -1, -1))


def _step(state: tuple[Value, ...], operation: Operation, places: range) -> tuple[Step, ...]:
    """A state is sorted by priority, and equal priorities by `repr`. `places` begins at the end that is popped."""
    if operation.f == "push":
        value = pushed_value(operation)
        priority = priority_of(value)
        at = bisect_left(state, priority, key=priority_of)
        while at < len(state) and priority_of(state[at]) == priority and repr(state[at]) < repr(value):
            at += 1
        values = list(state)
        values.insert(at, value)
        return ((ANY, tuple(values)),)
    if not state:
        return ((None, state),)
    best, steps = priority_of(state[places[0]]), []
    for at in places:
        if priority_of(state[at]) != best:
            break
        steps.append((state[at], state if operation.f == "peek" else state[:at] + state[at + 1 :]))
    return tuple(steps)
