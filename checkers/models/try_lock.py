"""Recognizes unsuccessful `tryLock` calls, which recorders often log as `ok` with a result such as false."""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.fencing_tokens import tokens_start_at_zero
from splitbrain.histories.formats.vocabulary import LOCK_HELD_TOKENS, known_meaning, normalize_name
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

NOTE: Final = "acquires that returned {} are treated as unsuccessful, because others returned {}"

_TAKEN: Final = LOCK_HELD_TOKENS | {"unavailable", "no", "n", "false"}
"""Additional results that mean that the lock was not acquired."""


def with_rejections_failed(history: History) -> tuple[History, tuple[str, ...]]:
    """Mark rejected acquires and releases as failed. Return the history, and notes on any guesses."""
    operations = history.operations
    results = {_typed(each.output) for each in operations if _is_ok(each, "acquire")}
    if _typed(0) in results and tokens_start_at_zero(operations, {}):
        results.remove(_typed(0))
    rejections, notes = _rejections(results)

    def is_rejected(operation: Operation) -> bool:
        if _is_ok(operation, "acquire"):
            return _typed(operation.output) in rejections
        return _is_ok(operation, "release") and operation.output is False

    if not rejections and not any(_is_ok(each, "release") and each.output is False for each in operations):
        return history, ()
    corrected = (replace(each, outcome="fail", output=None) if is_rejected(each) else each for each in operations)
    return history.with_operations(corrected), notes


def _rejections(results: set[tuple[type, Value]]) -> tuple[set[tuple[type, Value]], tuple[str, ...]]:
    """Return the acquire results that mean rejection, and notes on any guesses.

    False and words such as `busy` always mean rejection. Null and 0 do so only if other results clearly mean success,
    because they can also be the result of every acquire, or the first fencing token.
    """
    rejections = {(kind, value) for kind, value in results if _means_rejection(value)}
    if rejections == results:  # No acquire would have succeeded, so `locked` must mean success.
        rejections = {(kind, value) for kind, value in rejections if normalize_name(str(value))[0] != "locked"}

    ambiguous = (results - rejections) & {_typed(None), _typed(0)}
    others = results - rejections - ambiguous
    if not ambiguous or not others:
        return rejections, ()
    # In the results {0, 1}, 0 is a rejection. In {0, 1, 2}, it may be a fencing token.
    others_mean_success = others == {_typed(1)} if _typed(0) in ambiguous else all(map(_means_success, others))
    if not others_mean_success:
        return rejections, ()
    return rejections | ambiguous, (NOTE.format(_format_results(ambiguous), _format_results(others)),)


def _is_ok(operation: Operation, f: str) -> bool:
    return operation.f == f and operation.outcome == "ok"


def _typed(value: Value) -> tuple[type, Value]:
    """Pair the value with its type, because 0 == False in Python."""
    return type(value), value


def _means_rejection(result: Value) -> bool:
    return result is False or (
        isinstance(result, str) and (normalize_name(result)[0] in _TAKEN or known_meaning(result) == "fail")
    )


def _means_success(result: tuple[type, Value]) -> bool:
    """Return whether the result means success: true, a word such as `ok`, or a fencing token."""
    kind, value = result
    return value is True or kind is int or (isinstance(value, str) and known_meaning(value) == "ok")


def _format_results(results: Iterable[tuple[type, Value]]) -> str:
    return " or ".join(sorted("null" if value is None else repr(value) for _, value in results)[:3])
