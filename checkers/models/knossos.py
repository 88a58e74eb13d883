"""The register of Knossos' test data: it starts at 0, and a read of nil means that the result is unknown."""

from dataclasses import replace

from splitbrain.histories.operation import Operation

from .model import ANY, Access, Model, State, Step
from .registers import access as access_of_register
from .registers import blind, cas_register
from .registers import step as step_of_register


def cas_register0() -> Model:
    """Return the model of a compare-and-set register that starts at 0, where a read of nil matches any value."""
    return replace(
        cas_register(0),
        name="cas-register0",
        summary="for Knossos test data: a cas-register that starts at 0, where a read of null matches any value",
        step=step,
        # `step` depends on the output, which `beside` must declare. An unknown read constrains no value (`access`), and
        # cannot be replaced by a write of its result (`blind`).
        beside=is_unknown_read,
        access=access,
        blind=lambda operation: None if is_unknown_read(operation) else blind(operation),
    )


def is_unknown_read(operation: Operation) -> bool:
    """Return whether the operation is a read without a result."""
    return operation.f == "read" and operation.output is None


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    return ((ANY, state),) if is_unknown_read(operation) else step_of_register(state, operation)


def access(operation: Operation) -> Access:
    return Access() if is_unknown_read(operation) else access_of_register(operation)
