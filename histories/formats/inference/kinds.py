"""Rules that determine an operation's kind when its name alone is ambiguous.

Each rule gets a recorded name `f`. It returns the possible kinds, most likely first, or None if it does not apply.

A *kind* is the name that models use, and `index.names[f]` is the current one. `exchange`, `compare-exchange` and
`fetch-add` are the variants of write, cas and increment that return the old value. `index.has_lists` says whether some
read returns a list, and `index.written` holds all written values.
"""

from typing import Any, Final

from ..vocabulary import is_blank
from .hints import types
from .response_index import ResponseIndex, known_text_meaning
from .rules import Meanings, first_result


def rename_by_context(index: ResponseIndex) -> None:
    """Resolve names such as `pop` and `insert` from the file's other operations. Each rule sees earlier results."""
    for rule in CONTEXT_RULES:
        for f in index.names:
            if kinds := rule(index, f):
                index.rename(f, *kinds)
    index.kinds = {*index.names.values()}


def rename_by_responses(index: ResponseIndex, f: str) -> None:
    """Resolve an operation's kind from its responses. For example, an update may return the value that it replaced."""
    if kinds := first_result(RESPONSE_RULES, index, f):
        index.rename(f, *kinds)


def _pop(index: ResponseIndex, f: str) -> Meanings:
    """`pop` with `push` may be a stack or a queue. With `enqueue`, it is a queue."""
    if index.names[f] != "pop":
        return None
    if "push" in index.kinds:
        return ["pop", "dequeue"]
    return ["dequeue" if "enqueue" in index.kinds else "pop"]


def _take(index: ResponseIndex, f: str) -> Meanings:
    """`take` with `put` is a dequeue, as in Java."""
    return ["dequeue"] if index.names[f] == "take" and index.kinds & {"put", "enqueue"} else None


def _beside_dequeue(index: ResponseIndex, f: str) -> Meanings:
    """`add`, `put` or `push` is an enqueue if the file has dequeues."""
    return ["enqueue"] if index.names[f] in ("push", "put", "add") and index.names_of({"dequeue"}) else None


def _insert(index: ResponseIndex, f: str) -> Meanings:
    """`insert` adds to a set if reads return lists. Otherwise it writes, perhaps only if the key is missing."""
    if index.names[f] != "insert":
        return None
    if index.has_lists:
        return ["add"]
    if not index.kinds <= {"insert", "read", "get", "delete"}:
        return None
    keys = index.cells_of(f, index.columns.key)
    # The two differ only if some key is inserted twice.
    return ["write", "create"] if len(index.distinct(keys)) < len(keys) else ["write"]


def _add_of_memcached(index: ResponseIndex, f: str) -> Meanings:
    """`add → STORED` or `NOT_STORED` writes only if the key is missing.

    No model supports this together with `incr`. In that case, if all adds were rejected, they remain failures, so that
    the other operations can be checked.
    """
    applies = index.names[f] == "add" and not index.has_lists and index.responses[f] & {"STORED", "NOT_STORED"}
    lacks_model = not index.kinds <= {"add", "read", "get", "write", "put", "delete", "cas"}
    return ["create"] if applies and ("STORED" in index.responses[f] or not lacks_model) else None


CONTEXT_RULES: Final = (_pop, _take, _beside_dequeue, _insert, _add_of_memcached)


def _returned_values(index: ResponseIndex, f: str) -> set[Any]:
    """Return an update's responses that may be values of the object, which excludes booleans and known statuses."""
    if index.has_lists or index.names[f] not in ("write", "put", "delete", "cas", "inc", "add"):
        return set()
    return {
        response
        for response in index.responses[f] - {None}
        if type(response) is not bool and not known_text_meaning(response)
    }


def _exchange_that_returns_booleans(index: ResponseIndex, f: str) -> Meanings:
    """`compare-exchange → true` is a cas."""
    response_types = types(index.responses[f] - {None})
    if index.names[f] != "compare-exchange" or not response_types <= {bool}:
        return None
    return ["cas"] if response_types else ["compare-exchange", "cas"]


def _sum_before_the_addition(index: ResponseIndex, f: str) -> Meanings:
    """`inc → 0`, on a counter that only grows, may be the sum before the addition."""
    if not index.updates_counter(f) or "decr" in index.kinds or 0 not in _returned_values(index, f):
        return None
    grows = all(type(amount) is not int or amount > 0 for amount in index.inputs(f))
    return [index.names[f], "fetch-add"] if grows else [index.names[f]]


def _write_that_returns_written_values(index: ResponseIndex, f: str) -> Meanings:
    """`put b → a` may return the value that it replaced. One or two distinct numbers are more likely status codes."""
    kind = index.names[f]
    returned = _returned_values(index, f) if kind in ("write", "put") else set()
    if not returned or 2 * len(returned & index.written) < len(returned):
        return None
    are_values = any(map(is_blank, index.responses[f])) or len(returned) > 2 or str in types(returned)
    return [kind, "exchange"] if are_values else [kind]


def _previous_value_as_in_java(index: ResponseIndex, f: str) -> Meanings:
    """`remove → 5`, or both `put → null` and `put → 5`, may return the old value. Such a delete swaps in null."""
    kind = index.names[f]
    # 0 and 1 may be counts or status codes.
    returned = _returned_values(index, f) - {0, 1} if kind in ("write", "put", "delete") else set()
    is_plain_store = index.kinds <= {"read", "get", "write", "put", "delete", "cas"}
    if not returned or not types(returned) <= types(index.written) or not is_plain_store:
        return None
    if kind != "delete":
        may_be_previous = None in index.responses[f] and (returned & index.written or index.are_numbers)
        return [kind, "exchange"] if may_be_previous else None
    may_be_values = f.lower() == "remove" or 2 * len(returned & index.written) > len(returned)
    return [kind, "exchange"] if may_be_values and index.inputs(f) == {None} else None


def _cas_of_bits(index: ResponseIndex, f: str) -> Meanings:
    """`cas [0, 1] → 0` is a refusal or the old value, where the register holds 0 and 1."""
    returned = _returned_values(index, f) if index.names[f] == "cas" else set()
    if 0 not in returned:
        return None
    register_values = index.written | {argument[0] for argument in index.inputs(f)}
    return ["cas", "compare-exchange"] if returned <= {0, 1} & register_values else None


def _cas_that_returns_values(index: ResponseIndex, f: str) -> Meanings:
    """`cas [3, 4] → 3` returns the old value, unless every successful cas returns the new one."""
    returned = _returned_values(index, f) if index.names[f] == "cas" else set()
    if not (returned - {0, 1} and returned & index.written) or bool in types(index.responses[f]):
        return None
    # `argument` is (expected, new).
    is_new = {response == argument[1] for argument, response in index.pairs(f) if response in argument}
    return ["cas" if is_new == {True} else "compare-exchange"]


RESPONSE_RULES: Final = (
    _exchange_that_returns_booleans,
    _sum_before_the_addition,
    _write_that_returns_written_values,
    _previous_value_as_in_java,
    _cas_of_bits,
    _cas_that_returns_values,
)
