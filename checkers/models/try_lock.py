"""Recognizes unsuccessful `tryLock` calls, which recorders often log as `ok` with a result such as false."""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.formats.vocabulary import TAKEN, known_meaning, normalize_name
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

NOTE: Final = "acquires that returned {} are treated as unsuccessful, because others returned {}"

_TAKEN: Final = TAKEN | {"unavailable", "no", "n", "false"}
"""Additional results that mean that the lock was not acquired."""


def without_refusals(history: History) -> tuple[History, tuple[str, ...]]:
    """Mark rejected acquires and releases as failed. Return the history, and notes on any guesses.

    False and words such as `busy` always mean rejection. Null and 0 do so only if other results clearly mean success,
    because they can also be the result of every acquire, or the first fencing token.
    """
    results = {_typed(each.output) for each in history.operations if _is_answered(each, "acquire")}
    refused = {each for each in results if _refuses(each[1])}
    notes: tuple[str, ...] = ()
    if refused == results:  # No acquire would have succeeded, so `locked` must mean success.
        refused = {each for each in refused if normalize_name(str(each[1]))[0] != "locked"}
    granted = results - refused
    unsure = granted & {(type(None), None), (int, 0)}
    others = granted - unsure
    if unsure and (others == {(int, 1)} if (int, 0) in unsure else others and all(map(_grants, others))):
        refused |= unsure
        notes = (NOTE.format(_listed(unsure), _listed(others)),)
    if not refused and not any(_is_answered(each, "release") and each.output is False for each in history.operations):
        return history, ()

    def told(each: Operation) -> Operation:
        is_refused = _typed(each.output) in refused if each.f == "acquire" else each.output is False
        if not (is_refused and _is_answered(each, each.f) and each.f in ("acquire", "release")):
            return each
        return replace(each, outcome="fail", output=None)

    return history.with_operations(map(told, history.operations)), notes


def _is_answered(operation: Operation, f: str) -> bool:
    return operation.f == f and operation.outcome == "ok"


def _typed(value: Value) -> tuple[type, Value]:
    """Pair the value with its type, because 0 == False in Python."""
    return type(value), value


def _refuses(result: Value) -> bool:
    return result is False or (
        isinstance(result, str) and (normalize_name(result)[0] in _TAKEN or known_meaning(result) == "fail")
    )


def _grants(result: tuple[type, Value]) -> bool:
    """Return whether the result means success: true, a word such as `ok`, or a fencing token."""
    return (
        result == (bool, True) or result[0] is int or (isinstance(result[1], str) and known_meaning(result[1]) == "ok")
    )


def _listed(results: Iterable[tuple[type, Value]]) -> str:
    return " or ".join(sorted("null" if value is None else repr(value) for _, value in results)[:3])
