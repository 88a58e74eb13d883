"""Stacks and priority queues: `push` adds a value, and `pop` takes the next one, or nil if there is none."""

from collections.abc import Callable
from typing import Any, Final

from ...errors import OperationError, UsageError
from ...histories.operation import Operation, Value
from .model import ANY, Adapted, Model, Step
from .operation_names import renamed

_NAMES: Final = {"enqueue": "push", "insert": "push", "add": "push", "dequeue": "pop"}


def stack() -> Model:
    """A stack, empty at first."""
    return _model("stack", "empty at first: pop and peek → the newest value, null if there is none", None)


def priority_queue(first: str = "min") -> Model:
    """A queue that gives out the least value first, or with `max` the greatest. Of a list, the first element counts."""
    if first not in ("min", "max"):
        raise UsageError("a priority queue gives out min or max first, as in priority-queue:max")
    summary = "pop and peek → a least value; of [priority, value] the priority counts"
    return _model("priority-queue", summary, min if first == "min" else max)


def _model(name: str, summary: str, best: Callable[..., Any] | None) -> Model:
    def step(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
        if operation.f == "push":
            if operation.input is None:
                raise OperationError(
                    f"operation {operation.index} pushes nil, which pop answers if there is no value", operation.index
                )
            more = (*state, operation.input)
            return ((ANY, more if best is None else tuple(sorted(more, key=repr))),)
        if not state:
            return ((None, state),)
        places = [len(state) - 1]
        if best is not None:
            first = best(map(_priority, state))
            places = [place for place, value in enumerate(state) if _priority(value) == first]
        return tuple((state[at], state if operation.f == "peek" else state[:at] + state[at + 1 :]) for at in places)

    return Model(
        name=name,
        functions=frozenset({"push", "pop", "peek"}),
        initial=(),
        step=step,
        is_read=lambda each: each.f == "peek" or (each.f == "pop" and each.outcome == "ok" and each.output is None),
        adapt=lambda model, history: Adapted(model, renamed(history, _NAMES)),
        summary=summary,
    )


def _priority(value: Value) -> tuple[bool, Any]:
    """A key by which any values can be compared: numbers come before texts."""
    first = value[0] if isinstance(value, tuple) and value else value
    return (False, first) if isinstance(first, int | float) else (True, str(first))
