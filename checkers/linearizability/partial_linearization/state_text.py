"""Formats a model's states and expected responses in JSON notation, to match the recorded responses."""

from collections.abc import Hashable
from json import dumps

from splitbrain.histories.operation import Operation

from ...models import values
from ...models.model import Model, State


def state_text(model: Model, state: State) -> str:
    """Format a state, using the model's `describe_state` if it defines one."""
    describe = value_text if model.describe_state is values.format_model_value else model.describe_state
    return str(describe(state)) or "empty"


def expected_outputs(model: Model, state: State, operation: Operation) -> list[Hashable]:
    """Return the allowed outputs. Drop None, which can stand for an omitted response, unless it is the only one."""
    outputs = [output for output, _ in model.step(state, operation)]
    return [each for each in outputs if each is not None] or outputs


def expected_text(model: Model, state: State, operation: Operation) -> str:
    """Format the allowed responses, as in `1 or 2`. Return "" if there are none, or only `agrees` can read them."""
    outputs = expected_outputs(model, state, operation)
    if values.same(tuple(outputs), (state,)):
        return state_text(model, state)
    # `agrees` compares a response with an output. If a model has its own, its outputs need not be plain values.
    if model.agrees is values.same or all(isinstance(output, int | str | None) for output in outputs):
        return " or ".join(dict.fromkeys(map(value_text, outputs)))
    return ""


def value_text(value: object) -> str:
    """Format a state or an output. Sets are sorted, so that reports are deterministic."""
    if type(value) is int:  # `dumps` would dominate the time for a large state.
        return str(value)
    if isinstance(value, frozenset):
        return f"{{{', '.join(sorted(map(value_text, value)))}}}"
    if isinstance(value, tuple) and not hasattr(value, "_fields"):  # A named tuple keeps its repr.
        return f"[{', '.join(map(value_text, value))}]"
    return dumps(value, ensure_ascii=False) if isinstance(value, int | str | None) else repr(value)
