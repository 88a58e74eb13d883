"""Checks that a transaction's response repeats the requested steps.

    request     [["w", "x", 1], ["r", "y", null]]
    response    [["w", "x", 1], ["r", "y", 5]]        correct: it only fills in a null
                [["w", "x", 1], ["r", "z", 5]]        malformed: another key
                [["r", "y", 5]]                       malformed, unless no response of the history lists its writes

`histories/transactions/_native/reader.hpp` accepts only the first form, and leaves all others to this module.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import zip_longest
from typing import Any, Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.histories.transactions.columns import APPEND, IF_EMPTY, READS, SCAN, WRITES
from splitbrain.histories.transactions.step_lists import QUERIES, STEPS, are_steps
lazy from splitbrain.histories.formats.vocabulary import known_meaning

from .values import format_model_value

_SYNONYMS: Final = {**dict.fromkeys(READS, "r"), **dict.fromkeys((*WRITES, IF_EMPTY), "w")}
_FUNCTIONS: Final = {name: _SYNONYMS.get(f, f) for name, f in STEPS.items()}


def step_mismatch(history: History) -> Callable[[Value, Value], str]:
    """Return a function that says how a response in this history differs from its request, or "" if it does not."""
    columns = history.columns
    responses: Iterable[Any] = filter(are_steps, map(columns.values.__getitem__, columns.output))
    lists_writes = any(STEPS[step[0]] not in QUERIES for response in responses for step in response)
    return partial(_mismatch, lists_writes)


def missing_results(request: Value, response: Value) -> str:
    """Describe a null response to a transaction that reads. Return "" for any other."""
    return "the response lacks the results of the reads" if response is None and _reads(request) else ""


def _reads(request: Any) -> bool:
    return are_steps(request) and any(STEPS[step[0]] in QUERIES for step in request)


def _mismatch(lists_writes: bool, request: Any, response: Any) -> str:
    if not are_steps(response):
        may_acknowledge = not isinstance(response, tuple) and (not lists_writes or known_meaning(response) == "ok")
        if response is None or (may_acknowledge and are_steps(request) and not _reads(request)):
            return ""
        return f'the response must be a list of steps like ["r", "x", 1], not {format_model_value(response)[:80]}'
    if not request or not are_steps(request):  # The response defines the steps.
        return ""
    if len(request) == len(response) and all(map(_repeats, request, response, strict=True)):
        return ""

    if all(STEPS[step[0]] in QUERIES for step in response):
        optional = {IF_EMPTY} if lists_writes else {*STEPS.values()} - QUERIES
        request = [step for step in request if STEPS[step[0]] not in optional]
    if len(request) == len(response) and all(map(_repeats, _by_key(request), _by_key(response), strict=True)):
        return ""
    for requested, returned in zip_longest(request, response):
        if returned is None:
            return f"the response lacks the step {format_model_value(requested)}"
        if requested is None:
            return f"the response has the extra step {format_model_value(returned)}"
        if not _repeats(requested, returned):
            return f"the response has the step {format_model_value(returned)} for {format_model_value(requested)}"
    return ""


def _repeats(requested: Sequence[Any], returned: Sequence[Any]) -> bool:
    """Return whether two steps have the same function, key and written value. A requested null matches anything."""
    f = _FUNCTIONS[requested[0]]
    if f != _FUNCTIONS[returned[0]]:
        return False
    if f == SCAN:  # A scan is (f, bounds, rows) or (f, low, high, rows).
        bounds, covered = (step[1:3] if len(step) == 4 else step[1] for step in (requested, returned))
        return bounds in (covered, None) or _is_within(covered, bounds)
    if requested[1] not in (returned[1], None):
        return False
    return f not in ("w", APPEND) or requested[2:3] in (returned[2:3], (None,), ())


def _is_within(covered: Any, requested: Any) -> bool:
    """Return whether a scan stopped early, as at a `LIMIT`. A range is (low, high), perhaps with a predicate."""
    match covered, requested:
        case (low, high, *predicate), (lowest, highest, *requested_predicate) if predicate == requested_predicate:
            bounds = [bound for bound in (lowest, low, high, highest) if bound is not None]
            is_widened = (low is None and lowest is not None) or (high is None and highest is not None)
            return not is_widened and {*map(type, bounds)} in ({int}, {str}) and bounds == sorted(bounds)
    return False


def _by_key(steps: Sequence[Any]) -> list[Any]:
    """Group the steps by key, because a client may list the results of different keys in any order."""
    return sorted(steps, key=lambda step: repr(step[1]))
