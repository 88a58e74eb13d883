"""The answer of a transaction repeats its steps. Only the values that it read may be new."""

from splitbrain.histories.operation import Value

from .values import format_model_value

ANSWERED = ("r", "s", "d")
"""The first letters of the steps whose values are answers: reads, scans and deletes."""


def invented(request: Value, answer: Value) -> str:
    """Names the first step of the answer that the request lacks; "" if there is none.

    Steps may be left out or reordered, and a request may leave open (nil) what it writes.
    """
    if not isinstance(request, tuple) or not isinstance(answer, tuple) or answer == request:
        return ""
    asked = {*map(_plain, request)} - {None}
    if not asked:
        return ""
    for step in answer:
        found = _plain(step)
        if found is None or asked.isdisjoint({found, (*found[:2], str(None))}):
            return f"the response contains the step {format_model_value(step)}, which was not requested"
    return ""


def _plain(step: Value) -> tuple[str, str, str] | None:
    """The first letter of a step's name, its key and the value that it writes, as texts; None if it is no step."""
    if not isinstance(step, tuple) or len(step) < 2:
        return None
    f = str(step[0]).lstrip(":")[:1]
    return f, str(step[1]), str(None if f in ANSWERED or len(step) == 2 else step[2])
