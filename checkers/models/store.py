"""One key of a store of any values: `put`, `get`, `delete`, and `append` to a text or to a list.

The model of whatever is not simpler. Nothing is said of what `delete` answers, for systems answer all kinds of things.
"""

from typing import cast

from splitbrain.histories.operation import Operation, Value

from .model import ANY, Model, State, Step
from .values import format_model_value


def store(nothing: tuple[Value, ...], *, lists: bool = False) -> Model:
    """A store in which a key that is not there reads as any of `nothing`. With `lists`, append adds an element."""

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        # A state is empty, or holds the value.
        held = cast("tuple[Value, ...]", state)
        if operation.f == "get":
            return ((held[0], state),) if held else tuple((value, state) for value in nothing + ((),) * lists)
        if operation.f == "put":
            return ((ANY, (operation.input,)),)
        if operation.f == "delete":
            return ((ANY, ()),)
        longer = _appended(held, operation.input, lists)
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
    """What there is afterwards; None if it cannot be added to what there is."""
    there = held[0] if held else () if lists else ""
    if lists:
        return (*there, added) if isinstance(there, tuple) else None
    return there + added if isinstance(there, str) and isinstance(added, str) else None
