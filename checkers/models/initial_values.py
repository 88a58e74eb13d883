"""Sets a model's initial values: one for all keys, or one per key, as in `register:{"x": 5, "y": 6}`."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from msgspec import structs

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.initial import as_json, initial_value_of, values_by_key
from splitbrain.histories.operation import Operation, Value

from .catalogue import by_name, split_bank_argument
from .model import Adapted, Model, State, Step, unnamed
from .multi_register import steps
from .operation_names import functions, map_operations, outputs_of, renamed
from .registers import as_cas
from .values import canonical, same
lazy from .key_values import MISSING_VALUES
lazy from .store import store
lazy from .transactions import transactions

_MODELS_WITH_ARGUMENT: Final = (
    "register",
    "cas-register",
    "rmw-register",
    "kv",
    "counter",
    "versioned",
    "objects",
    "bank",
)
"""The models that accept initial values after their name."""
SINGLE_VALUE_MODELS: Final = ("register", "cas-register", "rmw-register", "kv")
"""The models in which a missing key reads as the initial value."""
_COLLECTIONS: Final = {
    "set": "add",
    "queue": "enqueue",
    "unordered-queue": "enqueue",
    "stack": "push",
    "priority-queue": "push",
}
"""The models whose initial value is a list, each with the operation that inserts an element."""

_UNTOUCHED: Final = frozenset({"first value"})
"""The state of a key that holds its initial value. A model has one initial state, so `step` looks up the value."""


def model_with_initial_values(model: Model, history: History) -> Model:
    """Return the model with `history.initial` as its initial values. Raise UsageError if it cannot accept them."""
    kind, _, argument = model.name.partition(":")
    initial = history.initial
    text = as_json(history.initial)
    per_key = values_by_key(initial)
    # The name may already have an argument that does not conflict: `bank:overdraft`, or the same initial values.
    argument, options = split_bank_argument(argument) if kind == "bank" else (argument, [])
    if kind in _MODELS_WITH_ARGUMENT and argument in ("", text):
        initialized = by_name(",".join((f"{kind}:{text}", *options)))
        may_be_missing = kind in SINGLE_VALUE_MODELS and not functions(history).isdisjoint(("delete", "create"))
        if may_be_missing and per_key is None and not argument:
            return with_missing_keys(initialized, initial)
        return initialized
    if kind in _MODELS_WITH_ARGUMENT:
        raise UsageError(f"the model {model.name} already has different initial values: specify them only once")
    if kind == "multi-register":
        keys = {canonical(key): key for operation in history for _, key, _ in steps(operation)}.values()
        held = ((key, value) for key in sorted(keys, key=repr) if (value := initial_value_of(initial, key)) is not None)
        return replace(model, name=f"{kind} holding {text}", initial=tuple(held))
    if kind == "transactions" and per_key is None:
        return transactions(initial)
    if kind not in _COLLECTIONS:
        raise UsageError(f"the model {model.name} does not accept these initial values")
    # A collection's hints assume that an operation inserted each element, so they are disabled.
    plain = replace(
        model, name=f"{model.name} holding {text}", observes=lambda *_: True, marks=Model.marks, narrowed=None
    )
    if per_key is None:
        return replace(plain, initial=_filled(model, initial))
    return _with_states(plain, {key: _filled(model, value) for key, value in per_key.items()})


def with_missing_keys(model: Model, initial: Value) -> Model:
    """Return a variant in which a delete removes the value. Plain `kv:5` reads a missing key as 5."""

    def adapt(own: Model, history: History) -> Adapted:
        if "append" in functions(history):
            return _store(own, history, dict.fromkeys((str(operation.key) for operation in history), initial))
        outputs = outputs_of(history, "get") | outputs_of(history, "read")
        # Some stores return "" for a missing key. Assume so only if no read returned null.
        absent_value = "" if model.name.startswith("kv") and "" in outputs and None not in outputs else None
        write = "put" if "put" in model.functions else "write"

        def translate(operation: Operation) -> Operation:
            if operation.f == "delete":
                return structs.replace(operation, f=write, input=absent_value, output=None)
            return as_cas(operation, absent_value) if operation.f == "create" else operation

        return model.adapt(own, map_operations(history, translate))

    return replace(model, adapt=adapt)


def elements(name: str, value: Value) -> tuple[Value, ...]:
    """Return a collection's initial elements. Raise UsageError unless the value is None or a list without nulls."""
    if value is not None and (not isinstance(value, tuple) or None in value):
        raise UsageError(f"the initial value of a {name} must be a list of elements, as in [1,2]")
    return value or ()


def by_key(make: Callable[..., Model], first: Mapping[str, Value]) -> Model:
    """Build a model in which each key of `first` starts as in `make(value)`, and other keys as in `make()`."""
    plain = make()
    if plain.name == "kv":
        return replace(plain, adapt=lambda model, history: _store(model, history, first))
    model = _with_states(plain, {key: make(value).initial for key, value in first.items()})
    return replace(model, adapt=lambda model, history: Adapted(model, plain.adapt(plain, history).history))


def _filled(model: Model, value: Value) -> State:
    """Return the state of a collection after inserting the elements of `value` in order."""
    kind = model.name.partition(":")[0]
    state = model.initial
    for element in elements(kind, value):
        (state,) = model.after(state, Operation(process=0, f=_COLLECTIONS[kind], input=element, call=0))
    return state


def _store(model: Model, history: History, first: Mapping[str, Value]) -> Adapted:
    """Switch to the general model of store.py, whose state is (value,), or () for a missing key."""
    plain = replace(store(MISSING_VALUES, lists=tuple in map(type, first.values())), name=model.name)
    states = {key: (value,) for key, value in first.items() if value is not None}
    return Adapted(_with_states(plain, states), renamed(history, {"read": "get", "write": "put"}))


def _with_states(model: Model, states: Mapping[str, State]) -> Model:
    """Return the model with an initial state per key. `states` is indexed by `str(key)`."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        first = states.get(str(operation.key), model.initial)
        allowed = model.step(first if state == _UNTOUCHED else state, operation)
        return tuple((output, _UNTOUCHED if same(after, first) else after) for output, after in allowed)

    return replace(
        model,
        initial=_UNTOUCHED,
        step=step,
        # `access` and `specialised` would bypass this `step`. `beside` declares that it depends on the key.
        access=None,
        among=None if model.specialised else model.among,
        specialised=None,
        beside=lambda operation: (operation.key, model.beside(operation)),
        anomaly=unnamed,
        describe_state=lambda state: "its initial value" if state == _UNTOUCHED else model.describe_state(state),
    )
