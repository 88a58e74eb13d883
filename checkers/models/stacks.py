"""Stacks: `push` adds a value, and `pop` takes the newest one, or nil if there is none."""

from collections.abc import Callable
from typing import Final

from splitbrain.errors import HistoryError
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Adapted, Model, Step
from .operation_names import renamed

_NAMES: Final = {"enqueue": "push", "insert": "push", "add": "push", "dequeue": "pop"}


def stack() -> Model:
    """A stack, empty at first."""
    summary = "empty at first: pop and peek → the newest value, null if there is none"
    return push_and_pop("stack", summary, lambda values, value: (*values, value), lambda values: [len(values) - 1])


def push_and_pop(
    name: str,
    summary: str,
    pushed: Callable[[tuple[Value, ...], Value], tuple[Value, ...]],
    tops: Callable[[tuple[Value, ...]], list[int]],
) -> Model:
    """A model with `push`, `pop` and `peek`.

    `pushed` gives the values after a push, and `tops` the places of the values that a pop may take.
    """

    def step(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
        if operation.f == "push":
            if operation.input is None:
                raise HistoryError(f"operation {operation.index} pushes nil, which pop answers if there is no value")
            return ((ANY, pushed(state, operation.input)),)
        if not state:
            return ((None, state),)
        peek = operation.f == "peek"
        return tuple((state[at], state if peek else state[:at] + state[at + 1 :]) for at in tops(state))

    return Model(
        name=name,
        functions=frozenset({"push", "pop", "peek"}),
        initial=(),
        step=step,
        is_read=lambda each: each.f == "peek" or (each.f == "pop" and each.outcome == "ok" and each.output is None),
        adapt=lambda model, history: Adapted(model, renamed(history, _NAMES)),
        summary=summary,
    )
