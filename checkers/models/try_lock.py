"""Locks that somebody did not get: recorders write the answer of a `tryLock` there, and call the operation done."""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.formats.vocabulary import TAKEN, known_meaning, normalize_name
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

NOTE: Final = "acquires that returned {} are treated as unsuccessful, because others returned {}"

_TAKEN: Final = TAKEN | {"unavailable", "no", "n", "false"}
"""What else an acquire answers that did not get the lock."""


def without_refusals(history: History) -> tuple[History, tuple[str, ...]]:
    """The history in which a lock that was refused is a failure, and notes on what had to be guessed for that.

    False, or a word such as `busy`, always refuses. Null and 0 do so only where others are told that they have it: else
    they are what a recorder writes for every acquire, or the first fencing token.
    """
    answers = {_typed(each.output) for each in history.operations if _is_answered(each, "acquire")}
    refused = {each for each in answers if _refuses(each[1])}
    notes: tuple[str, ...] = ()
    if refused == answers:  # Nobody would have got the lock: `locked` is then what those are told who have.
        refused = {each for each in refused if normalize_name(str(each[1]))[0] != "locked"}
    granted = answers - refused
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
    """The value with its type: Python takes 0 and False for the same."""
    return type(value), value


def _refuses(answer: Value) -> bool:
    return answer is False or (
        isinstance(answer, str) and (normalize_name(answer)[0] in _TAKEN or known_meaning(answer) == "fail")
    )


def _grants(answer: tuple[type, Value]) -> bool:
    """Whether it says that somebody got the lock, in so many words or with a fencing token."""
    return (
        answer == (bool, True) or answer[0] is int or (isinstance(answer[1], str) and known_meaning(answer[1]) == "ok")
    )


def _listed(answers: Iterable[tuple[type, Value]]) -> str:
    return " or ".join(sorted("null" if value is None else repr(value) for _, value in answers)[:3])
