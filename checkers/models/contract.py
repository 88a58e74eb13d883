"""Diagnoses a custom model after a check with it has raised an exception."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from inspect import signature
from typing import Final

from splitbrain.histories.operation import Operation

from .model import Model, State, describe

MAX_STATES: Final = 1000
"""The diagnosis stops after reaching this many states."""
RETURN_TYPE_ADVICE: Final = "return a tuple of (allowed output, next state) pairs, as in ((None, state),)"


def diagnose_step(model: Model, operations: Iterable[Operation]) -> str:
    """Describe how `step` violates its contract. Return "" if no violation is found or `step` raises an exception."""
    with suppress(ValueError):  # Some callables have no inspectable signature.
        parameters = signature(model.step)
        try:
            parameters.bind(None, None)
        except TypeError:
            return f"the step of the model {model.name} takes {parameters}: it must accept a state and an operation"
    states: set[State] = {model.initial}
    for operation in operations:
        for state in [*states]:
            try:
                steps = model.step(state, operation)
            except Exception:
                return ""
            problem = _result_problem(steps)
            if problem:
                return (
                    f"the step of the model {model.name} returned {steps!r:.100} for {describe(operation)}: {problem}"
                )
            states.update(step[1] for step in steps)
        if len(states) > MAX_STATES:
            break
    return ""


def _result_problem(steps: object) -> str:
    if not isinstance(steps, Sequence) or not all(isinstance(step, tuple) and len(step) == 2 for step in steps):
        return RETURN_TYPE_ADVICE
    for _, state in steps:
        try:
            hash(state)
        except TypeError:
            return "states must be hashable: use tuples and frozensets"
    return ""
