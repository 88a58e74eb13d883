"""Separates the results of updates from mere acknowledgements, for all bundled models and checkers.

Some updates may return a result or nothing: a sum, a fencing token, or the value after an `append` or a `swap`. Many
recorders store an acknowledgement there instead:

    add 5 → "OK"     cannot be a sum, so `normalize_responses` drops it
    add 5 → 200      may be a sum or a status code, so `check_both_meanings` tries both

A file's field mapping can declare the meaning of a response. Such a response is never reinterpreted. Neither is a
possible result in a literal history, such as that of a `Recorder`.
"""

from collections.abc import Callable, Collection, Iterator, Sequence, Set
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.field_mapping import ALL, ECHO, option_token
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
lazy from splitbrain.histories.formats.vocabulary import known_meaning

from .models.operation_names import functions, listed_inputs, listed_outputs, with_values
from .verdict import Validity, Verdict

COUNTER_UPDATES: Final = frozenset({"add", "inc", "decr"})
STATUS_CODES: Final = "status_codes"
"""The key in a verdict's details for the ambiguous responses on which it depends."""

_RETURN_CODES: Final = frozenset({-1, 0, 1})
_HTTP_SUCCESSES: Final = frozenset({200, 201, 202, 204})
_MAX_DOUBTFUL_UPDATES: Final = 4
"""If more updates than this all return a status code, it is the recorder's convention, and not a lost update."""


def normalize_responses(history: History, supported: Set[str]) -> History:
    """Drop the responses that certainly are only acknowledgements. `supported` has the checker's operation names."""
    updates = counter_updates(supported) & functions(history)
    candidates = updates | (functions(history) & supported & {"append", "swap"})
    acknowledging = {f for f in candidates if _only_acknowledges(history, f)}
    if _is_convention(history, updates - acknowledging):
        acknowledging |= updates
    return without_responses(history, acknowledging)


def check_both_meanings(
    check: Callable[[History], Iterator[Verdict]], history: History, updates: Set[str], results: str
) -> Iterator[Verdict]:
    """Yield the stages of a check, or unknown if a violation disappears once possible status codes are ignored.

    `results` names the results that the `updates` may return, such as "sums".
    """
    literal_stages = check(history)
    literal = next(literal_stages)
    suspects = sorted(updates) if literal.validity is Validity.INVALID else []
    codes = {f: tokens for f in suspects if (tokens := _possible_status_codes(history, {f}))}
    if not codes:
        yield literal
        yield from literal_stages
        return

    lenient_stages = check(without_responses(history, codes))
    lenient = next(lenient_stages)
    if lenient.validity is Validity.INVALID:
        yield lenient
        yield from lenient_stages
        return
    reason = (
        f"the responses to {' and '.join(codes)} show a violation if they are {results}, but may be status codes: "
        "record null instead of a status code"
    )
    yield Verdict(literal.checker, Validity.UNKNOWN, reason, details={**lenient.details, STATUS_CODES: codes})


def counter_updates(supported: Set[str]) -> frozenset[str]:
    """Return the supported operations that may return a sum. A set has an `add` too, but no `inc`."""
    return COUNTER_UPDATES if supported >= COUNTER_UPDATES else frozenset()


def resembles_status_code(response: Value) -> bool:
    return response in _RETURN_CODES | _HTTP_SUCCESSES


def with_null_as_zero(history: History) -> History:
    """Let a counter's reads return 0 instead of null, which many stores return until the first update."""

    def convert(operation: Operation) -> Operation:
        is_null_read = operation.f == "read" and operation.outcome == "ok" and operation.output is None
        return replace(operation, output=0) if is_null_read else operation

    return with_values(history, convert) if None in listed_outputs(history, "read") else history


def without_responses(history: History, names: Collection[str]) -> History:
    if not names:
        return history
    return with_values(history, lambda each: replace(each, output=None) if each.f in names else each)


def _only_acknowledges(history: History, f: str) -> bool:
    """Return whether the operation has responses, and none can be its result. One `OK` among sums stays a violation."""
    responses = _responses(history, {f})
    if not responses:
        return False

    def is_acknowledgement(response: Value) -> bool:
        if type(response) is str:
            is_success = not response.isdecimal() and known_meaning(response) == "ok"
            return is_success and response not in listed_inputs(history, {f})
        if type(response) is int:  # An append may return the new length.
            return f == "append" or (f == "swap" and resembles_status_code(response))
        return response is True

    return all(map(is_acknowledgement, responses)) and not _is_declared(history, {f}, responses)


def _is_convention(history: History, updates: Set[str]) -> bool:
    """Return whether many updates return one constant or status codes, and a later read returns another sum."""
    update_count = sum(history.counts.get((f, "ok"), 0) for f in updates if _responses(history, {f}))
    if history.source.is_literal or update_count <= _MAX_DOUBTFUL_UPDATES:
        return False
    responses = _responses(history, updates)
    is_constant = len(set(responses)) == 1 and not _is_declared(history, updates, responses)
    if not is_constant and not _possible_status_codes(history, updates):
        return False
    uninformative = {None, 0, *responses}
    first_updates: dict[Value, Operation] = {}
    for operation in history:
        if operation.f in updates and operation.output is not None:
            first_updates.setdefault(operation.key, operation)
        elif operation.f in ("read", "get") and operation.output not in uninformative:
            update = first_updates.get(operation.key)
            if update is not None and update.precedes(operation):
                return True
    return False


def _possible_status_codes(history: History, names: Set[str]) -> list[str]:
    """Return the responses as `--answers` tokens, if they are HTTP statuses, one return code, or echoed inputs."""
    responses = _responses(history, names)
    if history.source.is_literal or {*map(type, responses)} != {int} or _is_declared(history, names, responses):
        return []
    numbers = set(responses)
    if numbers <= _HTTP_SUCCESSES:
        return sorted(map(option_token, numbers))
    if names <= COUNTER_UPDATES and functions(history) <= COUNTER_UPDATES:
        return []  # A test without reads observes only the sums, and `inc → 1` twice is the classic lost update.
    if len(numbers) == 1 and numbers <= _RETURN_CODES:
        return [option_token(responses[0])]
    if not numbers.issubset(listed_inputs(history, names)):  # This avoids creating the operations of a long history.
        return []
    echoes = all(operation.output in (None, operation.input) for operation in history if operation.f in names)
    return [ECHO] if echoes else []


def _is_declared(history: History, names: Set[str], responses: Sequence[Value]) -> bool:
    """Return whether the field mapping takes any of these responses literally, as `--answers add:1=value` does."""
    mapping = history.reading
    if mapping is None:
        return False
    literal_tokens: set[str] = set()
    for f, meanings in mapping.answers.items():
        if mapping.names.get(f) in names:
            literal_tokens.update(token for token, meaning in meanings.items() if meaning == "value")
    return bool(literal_tokens) and not literal_tokens.isdisjoint((ALL, ECHO, *map(option_token, responses)))


def _responses(history: History, names: Set[str]) -> list[Value]:
    return [output for f in names for output in listed_outputs(history, f) if output is not None]
