"""A register with atomic read-modify-write operations, as in Redis or an atomic variable."""

from typing import Final

from msgspec.structs import replace

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..responses import with_null_as_zero
from . import registers
from .counters import change
from .model import Adapted, Model, Step
from .operation_names import functions
from .values import same

_SUMS: Final = frozenset({"add", "inc", "decr", "fetch-add"})


def rmw_register(initial: Value = None) -> Model:
    """Return the model of a register with counter updates and operations that return the previous value."""
    return Model(
        name="rmw-register",
        functions=_SUMS | {"read", "write", "cas", "exchange", "compare-exchange"},
        initial=initial,
        step=step,
        is_read=registers.is_read,
        is_reset=lambda operation: operation.f == "write",
        adapt=adapt,
        summary="a cas-register and a counter in one; exchange, compare-exchange and fetch-add → the previous value",
        others=frozenset({*registers.NAMES, "delete"}),  # The additional operation names that `adapt` accepts.
    )


def adapt(model: Model, history: History) -> Adapted:
    """Translate operation names as for a register. If it is used only as a counter from 0, null means 0."""
    history = registers.adapt(model, history).history
    is_counter = same(model.initial, 0) and functions(history) <= _SUMS | {"read"}
    return Adapted(model, with_null_as_zero(history) if is_counter else history)


def step(state: Value, operation: Operation) -> tuple[Step, ...]:
    """Return each allowed `(output, next state)`, if any. Counter updates treat a missing value as 0."""
    if operation.f == "exchange":
        return ((state, operation.input),)
    if operation.f == "compare-exchange":
        # `arguments` validates a cas, whose output must be a boolean. Only the input matters here.
        expected, new = registers.arguments(replace(operation, output=True))
        return ((state, new if same(state, expected) else state),)
    if operation.f not in _SUMS:
        return registers.step(state, operation)
    before = 0 if state is None else state
    if type(before) is not int:
        return ()
    after = before + change(operation)
    # `fetch-add` returns the old value. Other updates return nothing or the new value.
    return ((before, after),) if operation.f == "fetch-add" else ((None, after), (after, after))
