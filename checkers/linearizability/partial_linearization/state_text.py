"""States and expected responses of a model as text, in JSON's notation like the recorded responses beside them."""

from collections.abc import Hashable
from json import dumps

from splitbrain.histories.operation import Operation

from ...models import values
from ...models.model import Model, State


def state_text(model: Model, state: State) -> str:
    """The state, in the model's own words if it has any."""
    describe = value_text if model.describe_state is values.format_model_value else model.describe_state
    return str(describe(state)) or "empty"


def expected_outputs(model: Model, state: State, operation: Operation) -> list[Hashable]:
    """The outputs that the model allows. Some models also accept None, from a system that omits the response."""
    outputs = [output for output, _ in model.step(state, operation)]
    return [each for each in outputs if each is not None] or outputs


def expected_text(model: Model, state: State, operation: Operation) -> str:
    """The allowed responses, as in `1 or 2`; "" if there are none, or if only the model's `agrees` understands them."""
    outputs = expected_outputs(model, state, operation)
    if outputs == [state]:
        return state_text(model, state)
    if model.agrees is values.same or all(isinstance(each, int | str | None) for each in outputs):
        return " or ".join(dict.fromkeys(map(value_text, outputs)))
    return ""


def value_text(value: object) -> str:
    """A state or an output. Sets are sorted, so that reports are deterministic."""
    if isinstance(value, frozenset):
        return f"{{{', '.join(sorted(map(value_text, value)))}}}"
    if isinstance(value, tuple) and not hasattr(value, "_fields"):
        return f"[{', '.join(map(value_text, value))}]"
    return dumps(value, ensure_ascii=False) if isinstance(value, int | str | None) else repr(value)
