"""Models in which each key has a first value of its own, as in `register:{"x": 5, "y": 6}`."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from ...histories.history import History
from ...histories.operation import Operation, Value
from .model import Adapted, Model, State, Step, unnamed
from .values import same

_UNTOUCHED: Final = frozenset({"first value"})
"""The state of a key that holds its first value. A model has one initial state, so `step` looks up the value."""


def by_key(make: Callable[..., Model], first: Mapping[str, Value]) -> Model:
    """The model that `make(value)` gives, with these first values. Other keys begin as those of `make()` do."""
    plain = make()
    if plain.name == "kv":
        return replace(plain, adapt=lambda model, history: _store(model, history, first))
    model = _with_states(plain, {key: make(value).initial for key, value in first.items()})
    return replace(model, adapt=lambda model, history: Adapted(model, plain.adapt(plain, history).history))


def _store(model: Model, history: History, first: Mapping[str, Value]) -> Adapted:
    from .key_values import NOTHING
    from .operation_names import renamed
    from .store import store

    plain = replace(store(NOTHING, lists=tuple in map(type, first.values())), name=model.name)
    states = {key: (value,) for key, value in first.items() if value is not None}
    return Adapted(_with_states(plain, states), renamed(history, {"read": "get", "write": "put"}))


def _with_states(model: Model, states: Mapping[str, State]) -> Model:
    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        first = states.get(str(operation.key), model.initial)
        steps = model.step(first if state == _UNTOUCHED else state, operation)
        return tuple((output, _UNTOUCHED if same(after, first) else after) for output, after in steps)

    return replace(
        model,
        initial=_UNTOUCHED,
        step=step,
        access=None,
        beside=lambda operation: (operation.key, model.beside(operation)),
        anomaly=unnamed,
        describe_state=lambda state: "its first value" if state == _UNTOUCHED else model.describe_state(state),
    )
