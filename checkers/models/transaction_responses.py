"""Checks that a transaction's response repeats the requested steps. Only their results may be new."""

from splitbrain.histories.operation import Value

from .values import format_model_value

STEPS_WITH_RESULTS = ("r", "s", "d")
"""The first letters of the steps whose values are results: reads, scans and deletes."""


def unrequested_step(request: Value, response: Value) -> str:
    """Describe the first step of the response that was not requested, or return "" if there is none.

    Steps may be omitted or reordered, and a requested write of nil matches any value.
    """
    if not isinstance(request, tuple) or not isinstance(response, tuple) or response == request:
        return ""
    requested = {*map(_normalized, request)} - {None}
    if not requested:
        return ""
    for step in response:
        returned = _normalized(step)
        if returned is None or requested.isdisjoint({returned, (*returned[:2], str(None))}):
            return f"the response contains the step {format_model_value(step)}, which was not requested"
    return ""


def _normalized(step: Value) -> tuple[str, str, str] | None:
    """Return a step's initial letter, key and written value as strings, or None if it is not a step."""
    if not isinstance(step, tuple) or len(step) < 2:
        return None
    f = str(step[0]).lstrip(":")[:1]
    return f, str(step[1]), str(None if f in STEPS_WITH_RESULTS or len(step) == 2 else step[2])
