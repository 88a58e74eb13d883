"""Rules that determine an operation's kind when its name alone is ambiguous."""

from typing import Any, Final

from ..vocabulary import is_blank
from .hints import types
from .response_index import ResponseIndex, known_text
from .rules import Meanings, first


def rename_by_company(survey: ResponseIndex) -> None:
    """Resolve names such as `pop` and `insert` from the file's other operations. Each rule sees earlier results."""
    for rule in COMPANY_RULES:
        for f in survey.names:
            if kinds := rule(survey, f):
                survey.rename(f, *kinds)
    survey.kinds = {*survey.names.values()}


def rename_by_answers(survey: ResponseIndex, f: str) -> None:
    """Resolve an operation's kind from its responses. For example, an update may return the value that it replaced."""
    if kinds := first(ANSWER_RULES, survey, f):
        survey.rename(f, *kinds)


def _pop(survey: ResponseIndex, f: str) -> Meanings:
    """`pop` with `push` may be a stack or a queue. With `enqueue`, it is a queue."""
    if survey.names[f] != "pop":
        return None
    if "push" in survey.kinds:
        return ["pop", "dequeue"]
    return ["dequeue" if "enqueue" in survey.kinds else "pop"]


def _take(survey: ResponseIndex, f: str) -> Meanings:
    """`take` with `put` is a dequeue, as in Java."""
    return ["dequeue"] if survey.names[f] == "take" and survey.kinds & {"put", "enqueue"} else None


def _beside_dequeue(survey: ResponseIndex, f: str) -> Meanings:
    """`add`, `put` or `push` is an enqueue if the file has dequeues."""
    return ["enqueue"] if survey.names[f] in ("push", "put", "add") and survey.named({"dequeue"}) else None


def _insert(survey: ResponseIndex, f: str) -> Meanings:
    """`insert` adds to a set if reads return lists. Otherwise it writes, perhaps only if the key is missing."""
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

    No model supports this together with `incr`. In that case, if all adds were rejected, they remain failures, so that
    the other operations can be checked.
    """
    applies = survey.names[f] == "add" and not survey.has_lists and survey.said[f] & {"STORED", "NOT_STORED"}
    lacks_model = not survey.kinds <= {"add", "read", "get", "write", "put", "delete", "cas"}
    return ["create"] if applies and ("STORED" in survey.said[f] or not lacks_model) else None


COMPANY_RULES: Final = (_pop, _take, _beside_dequeue, _insert, _add_of_memcached)


def _told(survey: ResponseIndex, f: str) -> set[Any]:
    """Return an update's responses that may be values of the object, which excludes booleans and known statuses."""
    if survey.has_lists or survey.names[f] not in ("write", "put", "delete", "cas", "inc", "add"):
        return set()
    return {each for each in survey.said[f] - {None} if type(each) is not bool and not known_text(each)}


def _exchange_that_answers_truths(survey: ResponseIndex, f: str) -> Meanings:
    """`compare-exchange → true` is a cas."""
    response_types = types(survey.said[f] - {None})
    if survey.names[f] != "compare-exchange" or not response_types <= {bool}:
        return None
    return ["cas"] if response_types else ["compare-exchange", "cas"]


def _sum_before_the_addition(survey: ResponseIndex, f: str) -> Meanings:
    """`inc → 0`, on a counter that only grows, may be the sum before the addition."""
    if not survey.is_sum(f) or "decr" in survey.kinds or 0 not in _told(survey, f):
        return None
    grows = all(type(each) is not int or each > 0 for each in survey.inputs(f))
    return [survey.names[f], "fetch-add"] if grows else [survey.names[f]]


def _write_that_answers_written_values(survey: ResponseIndex, f: str) -> Meanings:
    """`put b → a` may return the value that it replaced. One or two distinct numbers are more likely status codes."""
    kind = survey.names[f]
    returned = _told(survey, f) if kind in ("write", "put") else set()
    if not returned or 2 * len(returned & survey.written) < len(returned):
        return None
    are_values = any(map(is_blank, survey.said[f])) or len(returned) > 2 or str in types(returned)
    return [kind, "exchange"] if are_values else [kind]


def _previous_value_as_in_java(survey: ResponseIndex, f: str) -> Meanings:
    """`remove → 5`, or both `put → null` and `put → 5`, may return the old value. Such a delete swaps in null."""
    kind = survey.names[f]
    returned = _told(survey, f) - {0, 1} if kind in ("write", "put", "delete") else set()
    is_plain_store = survey.kinds <= {"read", "get", "write", "put", "delete", "cas"}
    if not returned or not types(returned) <= types(survey.written) or not is_plain_store:
        return None
    if kind != "delete":
        may_be_previous = None in survey.said[f] and (returned & survey.written or survey.are_numbers)
        return [kind, "exchange"] if may_be_previous else None
    may_be_values = f.lower() == "remove" or 2 * len(returned & survey.written) > len(returned)
    return [kind, "exchange"] if may_be_values and survey.inputs(f) == {None} else None


def _cas_of_bits(survey: ResponseIndex, f: str) -> Meanings:
    """`cas [0, 1] → 0` is a refusal or the old value, where the register holds 0 and 1."""
    returned = _told(survey, f) if survey.names[f] == "cas" else set()
    if 0 not in returned:
        return None
    register_values = survey.written | {argument[0] for argument in survey.inputs(f)}
    return ["cas", "compare-exchange"] if returned <= {0, 1} & register_values else None


def _cas_that_answers_values(survey: ResponseIndex, f: str) -> Meanings:
    """`cas [3, 4] → 3` returns the old value, unless every successful cas returns the new one."""
    returned = _told(survey, f) if survey.names[f] == "cas" else set()
    if not (returned - {0, 1} and returned & survey.written) or bool in types(survey.said[f]):
        return None
    is_new = {response == argument[1] for argument, response in survey.pairs(f) if response in argument}
    return ["cas" if is_new == {True} else "compare-exchange"]


ANSWER_RULES: Final = (
    _exchange_that_answers_truths,
    _sum_before_the_addition,
    _write_that_answers_written_values,
    _previous_value_as_in_java,
    _cas_of_bits,
    _cas_that_answers_values,
)
