"""One key of a general key-value store: `put`, `get`, `delete`, and `append` to a string or list.

This is the fallback when no simpler model fits. The result of `delete` is not checked, because it varies by system.
"""

from typing import cast

from splitbrain.histories.operation import Operation, Value

from .model import ANY, Model, State, Step
from .values import format_model_value


def store(nothing: tuple[Value, ...], *, lists: bool = False) -> Model:
    """Return a model in which a missing key reads as any value in `nothing`. With `lists`, append adds an element."""

    missing_values = (*nothing, ()) if lists else nothing

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        # A state is () for a missing key, otherwise (value,).
        held = cast("tuple[Value, ...]", state)
        if operation.f == "get":
            return ((held[0], state),) if held else tuple((value, state) for value in missing_values)
        if operation.f == "put":
            return ((ANY, (operation.input,)),)
        if operation.f == "delete":
            return ((ANY, ()),)
        longer = _appended(held, operation.input, lists)
        # The allowed (output, next state) pairs: an append returns nothing or the new value.
        return () if longer is None else ((None, (longer,)), (longer, (longer,)))

    return Model(
        name="kv",
        functions=frozenset({"put", "get", "delete", "append"}),
        initial=(),
        step=step,
        is_read=lambda operation: operation.f == "get",
        is_reset=lambda operation: operation.f in ("put", "delete"),
        describe_state=lambda state: (
            "nothing" if not state else format_model_value(cast("tuple[Value, ...]", state)[0])
        ),
    )


def _appended(held: tuple[Value, ...], added: Value, lists: bool) -> Value:
    """Return the value after the append, or None if the types do not allow it."""
    empty: Value = () if lists else ""
    current = held[0] if held else empty
    if lists:
        return (*current, added) if isinstance(current, tuple) else None
    return current + added if isinstance(current, str) and isinstance(added, str) else None
