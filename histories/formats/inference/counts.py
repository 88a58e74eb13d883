"""Asks whether the numbers that updates return are counts, as in Redis. They may also be status codes or ids.

By default, a number only reports success (`--answers 'SADD:<all>=ok'`). With `<all>=count`, it is checked too, which
can only add violations. `f` is a recorded operation name, and its kind is the name that models use.
"""

from typing import Final

from ...field_mapping import ALL, COUNT, Ambiguity, option_token
from ..vocabulary import WRITE_OPS, stems, words
from .hints import types
from .response_index import ResponseIndex

_COUNT_LABELS: Final = {
    "add": "whether the element was new",
    "put": "whether the key was new",
    "write": "whether the key was new",
    "delete": "whether the key existed",
    **dict.fromkeys(("append", "enqueue", "push"), "the new length"),
}
_REDIS_COMMANDS: Final = words("sadd hset rpush del hdel")


def counts_in_responses(index: ResponseIndex, f: str) -> None:
    """`SADD → 1` may say that the element was new, and `RPUSH → 3` that the queue has three elements."""
    builder = index.builder
    kind = index.names[f]
    if kind not in _COUNT_LABELS or (index.updates_counter(f) and stems(f)[0] not in _REDIS_COMMANDS):
        return

    meaning = builder.user_meaning(f, ALL, anywhere=False)
    subject = f"what the responses to {f} mean"
    key = ("answers", f"{option_token(f)}:{ALL}")
    numbers = {response for response in index.responses[f] if isinstance(response, int)}
    may_count = meaning is None and _may_count(index, f, numbers)
    if may_count and not any(builder.user_meaning(f, option_token(number)) for number in numbers):
        choices = {"only success": {key: "ok"}, _COUNT_LABELS[kind]: {key: COUNT}}
        builder.ambiguities[subject] = Ambiguity(subject, choices, only_adds=True)
        meaning = "ok"
    # For a missing key, memcached returns a different word.
    elif meaning is None and kind == "delete" and index.responses[f] == {"DELETED"}:
        deleted_key = ("answers", f"{option_token(f)}:DELETED")
        choices = {"only success": {key: "ok"}, _COUNT_LABELS[kind]: {key: COUNT, deleted_key: "1"}}
        builder.ambiguities[subject] = Ambiguity(subject, choices, only_adds=True)

    if meaning in ("ok", COUNT):
        builder.responses.setdefault(f, {})[ALL] = meaning
        if meaning == COUNT or stems(f)[0] in _REDIS_COMMANDS or kind in ("append", "delete"):
            index.responses[f] -= numbers  # none of them reports a failure


def _may_count(responses: ResponseIndex, f: str, numbers: set[int]) -> bool:
    """Whether the numbers are plausible counts. In a store with version tags, they may be versions instead."""
    kind = responses.names[f]
    if not numbers or not responses.kinds.isdisjoint(("put-if", "delete-if")) or responses.builder.fields_for("tag"):
        return False
    if kind == "delete":
        return _may_count_deleted(responses, f, numbers)
    if stems(f)[0] in _REDIS_COMMANDS:
        return True

    echoes_inputs = all(argument == response for argument, response in responses.pairs(f) if type(response) is int)
    if echoes_inputs and int in types(numbers):
        return False
    if kind == "add":
        return numbers <= {0, 1} and (1 in numbers or types(numbers) == {bool})

    # A table cell of digits is parsed as a number.
    may_be_text = kind == "append" and not responses.has_lists and responses.are_numbers
    if kind in ("put", "write") or bool in types(numbers) or may_be_text:
        return False
    # A queue cannot have more elements than the history has operations, but a string can be longer.
    lengths = [number for number in numbers if number > 0 and (kind == "append" or number <= len(responses.columns))]
    return 2 * len(lengths) >= len(numbers)


def _may_count_deleted(responses: ResponseIndex, f: str, numbers: set[int]) -> bool:
    """Return whether deletes may return counts. `deletes.py` handles 0 and 1 in a plain store, with a faster model."""
    is_plain = responses.kinds <= {"read", "get", "write", "put", "create", "delete"}
    if is_plain and (numbers == {0, 1} or [*map(repr, numbers)] == ["False"]):
        return False
    # A response that writes return too is only an acknowledgement. `repr` keeps 1 and True apart.
    confirmations = {
        repr(response)
        for name in responses.names_of(WRITE_OPS - {"create", "append"})
        for response in responses.responses[name]
    }
    are_informative = numbers <= {0, 1} and 1 in numbers and not confirmations.issuperset(map(repr, numbers))
    is_of_redis = stems(f)[0] in _REDIS_COMMANDS and types(numbers) == {int}
    has_placeholders = "0" in confirmations and stems(f)[0] != "hdel"  # Go records 0 for every operation.
    return are_informative or (is_of_redis and not has_placeholders)
