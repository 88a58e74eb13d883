"""The rules for what an operation does, where its name alone does not say it."""

from typing import Any, Final

from ..vocabulary import is_blank
from .hints import types
from .response_index import ResponseIndex, known_text
from .rules import Meanings, first


def rename_by_company(survey: ResponseIndex) -> None:
    """Names such as `pop` and `insert` depend on the operations beside them. Each rule sees the earlier results."""
    for rule in COMPANY_RULES:
        for f in survey.names:
            if kinds := rule(survey, f):
                survey.rename(f, *kinds)
    survey.kinds = {*survey.names.values()}


def rename_by_answers(survey: ResponseIndex, f: str) -> None:
    """A change may answer the value that it replaced."""
    if kinds := first(ANSWER_RULES, survey, f):
        survey.rename(f, *kinds)


def _pop(survey: ResponseIndex, f: str) -> Meanings:
    """`pop` beside `push` is of a stack or of a queue. Beside `enqueue` it is of a queue."""
    if survey.names[f] != "pop":
        return None
    if "push" in survey.kinds:
        return ["pop", "dequeue"]
    return ["dequeue" if "enqueue" in survey.kinds else "pop"]


def _take(survey: ResponseIndex, f: str) -> Meanings:
    """`take` beside `put` is a dequeue, as in Java."""
    return ["dequeue"] if survey.names[f] == "take" and survey.kinds & {"put", "enqueue"} else None


def _beside_dequeue(survey: ResponseIndex, f: str) -> Meanings:
    """`add`, `put` or `push` beside a dequeue is an enqueue."""
    return ["enqueue"] if survey.names[f] in ("push", "put", "add") and survey.named({"dequeue"}) else None


def _insert(survey: ResponseIndex, f: str) -> Meanings:
    """`insert` adds to a set if reads answer lists. Else it writes, perhaps only if the key is missing."""
    if survey.names[f] != "insert":
        return None
    if survey.has_lists:
        return ["add"]
    if not survey.kinds <= {"insert", "read", "get", "delete"}:
        return None
    keys = survey.of(f, survey.columns.key)
    return ["write", "create"] if len(survey.distinct(keys)) < len(keys) else ["write"]


def _add_of_memcached(survey: ResponseIndex, f: str) -> Meanings:
    """`add → STORED` or `NOT_STORED` writes only if the key is missing.

    No model has that beside `incr`. There, adds that were all refused stay failures, so that the rest is judged.
    """
    is_so = survey.names[f] == "add" and not survey.has_lists and survey.said[f] & {"STORED", "NOT_STORED"}
    lacks_model = not survey.kinds <= {"add", "read", "get", "write", "put", "delete", "cas"}
    return ["create"] if is_so and ("STORED" in survey.said[f] or not lacks_model) else None


COMPANY_RULES: Final = (_pop, _take, _beside_dequeue, _insert, _add_of_memcached)


def _told(survey: ResponseIndex, f: str) -> set[Any]:
    """The answers of a change that may be values of the object: no truths, and no known words."""
    if survey.has_lists or survey.names[f] not in ("write", "put", "delete", "cas", "inc", "add"):
        return set()
    return {each for each in survey.said[f] - {None} if type(each) is not bool and not known_text(each)}


def _exchange_that_answers_truths(survey: ResponseIndex, f: str) -> Meanings:
    """`compare-exchange → true` is a cas."""
    answered = types(survey.said[f] - {None})
    if survey.names[f] != "compare-exchange" or not answered <= {bool}:
        return None
    return ["cas"] if answered else ["compare-exchange", "cas"]


def _sum_before_the_addition(survey: ResponseIndex, f: str) -> Meanings:
    """`inc → 0`, on a counter that only grows, may be the sum before the addition."""
    if not survey.is_sum(f) or "decr" in survey.kinds or 0 not in _told(survey, f):
        return None
    grows = all(type(each) is not int or each > 0 for each in survey.inputs(f))
    return [survey.names[f], "fetch-add"] if grows else [survey.names[f]]


def _write_that_answers_written_values(survey: ResponseIndex, f: str) -> Meanings:
    """`put b → a` may tell the value that it replaced. One or two numbers are more likely codes."""
    kind = survey.names[f]
    told = _told(survey, f) if kind in ("write", "put") else set()
    if not told or 2 * len(told & survey.written) < len(told):
        return None
    are_values = any(map(is_blank, survey.said[f])) or len(told) > 2 or str in types(told)
    return [kind, "exchange"] if are_values else [kind]


def _previous_value_as_in_java(survey: ResponseIndex, f: str) -> Meanings:
    """`remove → 5`, or `put → null` beside `put → 5`, may tell the old value. Such a delete exchanges it for null."""
    kind = survey.names[f]
    told = _told(survey, f) - {0, 1} if kind in ("write", "put", "delete") else set()
    if (
        not told
        or not types(told) <= types(survey.written)
        or not survey.kinds <= {"read", "get", "write", "put", "delete", "cas"}
    ):
        return None
    if kind != "delete":
        return [kind, "exchange"] if None in survey.said[f] and (told & survey.written or survey.are_numbers) else None
    may_be_values = f.lower() == "remove" or 2 * len(told & survey.written) > len(told)
    return [kind, "exchange"] if may_be_values and survey.inputs(f) == {None} else None


def _cas_of_bits(survey: ResponseIndex, f: str) -> Meanings:
    """`cas [0, 1] → 0` is a refusal or the old value, where the register holds 0 and 1."""
    if survey.names[f] != "cas" or 0 not in (told := _told(survey, f)):
        return None
    held = survey.written | {given[0] for given in survey.inputs(f)}
    return ["cas", "compare-exchange"] if told <= {0, 1} & held else None


def _cas_that_answers_values(survey: ResponseIndex, f: str) -> Meanings:
    """`cas [3, 4] → 3` tells the old value, unless all that succeed answer the new one."""
    told = _told(survey, f) if survey.names[f] == "cas" else set()
    if not (told - {0, 1} and told & survey.written) or bool in types(survey.said[f]):
        return None
    is_new = {answer == given[1] for given, answer in survey.pairs(f) if answer in given}
    return ["cas" if is_new == {True} else "compare-exchange"]


ANSWER_RULES: Final = (
    _exchange_that_answers_truths,
    _sum_before_the_addition,
    _write_that_answers_written_values,
    _previous_value_as_in_java,
    _cas_of_bits,
    _cas_that_answers_values,
)
