"""Stacks: `push` adds a value, and `pop` takes the newest one, or nil if there is none."""

from collections.abc import Callable
from typing import Final

from splitbrain.errors import HistoryError
from splitbrain.histories.operation import Operation, Value

from .model import ANY, Adapted, Model, Step
from .operation_names import renamed
from .queues import observes
from .sizes import SIZE_QUERIES, size_steps, with_size_queries
from .step_kinds import kind

_NAMES: Final = {"enqueue": "push", "insert": "push", "add": "push", "dequeue": "pop"}


def stack() -> Model:
    """Return the model of an initially empty stack."""
    summary = "initially empty; pop and peek → the newest value, null if there is none"
    return push_and_pop("stack", summary, _step)


def pushed_value(push: Operation) -> Value:
    """The input of a push. Raises HistoryError for nil."""
    if push.input is None:
        raise HistoryError(f"operation {push.index} pushes nil, which is reserved for an empty container")
    return push.input


def push_and_pop(name: str, summary: str, step: Callable[[tuple[Value, ...], Operation], tuple[Step, ...]]) -> Model:
    """A model with `push`, `pop` and `peek`."""
    return Model(
        name=name,
        functions=frozenset({"push", "pop", "peek"}),
        initial=(),
        step=step,
        is_read=lambda each: each.f == "peek" or (each.f == "pop" and each.outcome == "ok" and each.output is None),
        observes=observes,
        adapt=lambda model, history: Adapted(with_size_queries(model, history), renamed(history, _NAMES)),
        others=SIZE_QUERIES,
        summary=summary,
    )


@kind("stack")
def _step(state: tuple[Value, ...], operation: Operation) -> tuple[Step, ...]:
    if operation.f == "push":
        return ((ANY, (*state, pushed_value(operation))),)
    if operation.f in SIZE_QUERIES:
        return size_steps(state, operation)
    return ((state[-1] if state else None, state if operation.f == "peek" else state[:-1]),)
