"""Detects update responses that may be counts, so that they can be checked.

Redis's `SADD a → 1` says that `a` was new, so two such responses for one element reveal a bug. In another store, 1 may
be a status code. By default, a number therefore only reports success (`--answers 'SADD:<all>=ok'`), and `<all>=count`
is recorded as an alternative. That can only add violations (`only_adds`).

`f` is a recorded operation name (`SADD`), `stems(f)[0]` its normal form (`sadd`), and its kind the models' name
(`add`). `index.responses[f]` holds the distinct responses that no rule has explained yet.
"""

from typing import Final

from ...field_mapping import ALL, COUNT, Ambiguity, option_token
from ..vocabulary import WRITE_OPS, stems, words
from .hints import types
from .response_index import ResponseIndex, known_text_meaning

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
    wildcard = ("answers", f"{option_token(f)}:{ALL}")
    numbers = {response for response in index.responses[f] if isinstance(response, int)}
    # `<all>` must not swallow a response that is neither a count nor a status.
    may_count = meaning is None and _may_count(index, f, numbers) and not any(map(_is_data, index.responses[f]))
    if may_count and not any(builder.user_meaning(f, option_token(number)) for number in numbers):
        choices = {"only success": {wildcard: "ok"}, _COUNT_LABELS[kind]: {wildcard: COUNT}}
        builder.ambiguities[subject] = Ambiguity(subject, choices, only_adds=True)
        meaning = "ok"
    # For a missing key, memcached returns a different word.
    elif meaning is None and kind == "delete" and index.responses[f] == {"DELETED"}:
        deleted_key = ("answers", f"{option_token(f)}:DELETED")
        choices = {"only success": {wildcard: "ok"}, _COUNT_LABELS[kind]: {wildcard: COUNT, deleted_key: "1"}}
        builder.ambiguities[subject] = Ambiguity(subject, choices, only_adds=True)

    if meaning in ("ok", "input", COUNT):
        builder.responses.setdefault(f, {})[ALL] = meaning
        if meaning != "ok" or stems(f)[0] in _REDIS_COMMANDS or kind in ("append", "delete"):
            index.responses[f] -= numbers  # Keep later rules from reading 0 as a failure.
        if meaning == "input" or not may_count:  # The user has said that they are no previous values.
            index.responses[f] = {each for each in index.responses[f] if _may_be_status(index, each)}


def _may_be_status(index: ResponseIndex, response: object) -> bool:
    return response in (None, 0, 1, -1) or (type(response) is str and not index.is_written(response))


def _is_data(response: object) -> bool:
    """Whether it is a list, a fraction, or a text such as `7` that no later rule takes for a status."""
    if type(response) is str:
        return any(map(str.isdecimal, response)) and " " not in response and not known_text_meaning(response)
    return type(response) is float or (type(response) is tuple and bool(response))


def _may_count(index: ResponseIndex, f: str, numbers: set[int]) -> bool:
    """Whether the numbers are plausible counts. In a store with version tags, they may be versions instead."""
    kind = index.names[f]
    if not numbers or not index.kinds.isdisjoint(("put-if", "delete-if")) or index.builder.fields_for("tag"):
        return False
    if kind == "delete":
        return _may_count_deleted(index, f, numbers)
    if stems(f)[0] in _REDIS_COMMANDS:
        return True

    echoes_inputs = all(argument == response for argument, response in index.pairs(f) if type(response) is int)
    if echoes_inputs and int in types(numbers):
        return False
    if kind == "add":
        return numbers <= {0, 1} and (1 in numbers or types(numbers) == {bool})

    # In a CSV file, `append 2 → 12` may return the new text, which was parsed as a number.
    may_be_text = kind == "append" and not index.has_lists and index.are_numbers
    if kind in ("put", "write") or bool in types(numbers) or may_be_text:
        return False
    # A queue cannot have more elements than the history has operations, but a string can be longer.
    lengths = [number for number in numbers if number > 0 and (kind == "append" or number <= len(index.columns))]
    return 2 * len(lengths) >= len(numbers)


def _may_count_deleted(index: ResponseIndex, f: str, numbers: set[int]) -> bool:
    """Return whether deletes may return counts. `deletes.py` handles 0 and 1 in a plain store, with a faster model."""
    is_plain = index.kinds <= {"read", "get", "write", "put", "create", "delete"}
    if is_plain and (numbers == {0, 1} or [*map(repr, numbers)] == ["False"]):
        return False
    # A response that writes return too is only an acknowledgement. `repr` keeps 1 and True apart.
    write_responses = {
        repr(response)
        for name in index.names_of(WRITE_OPS - {"create", "append"})
        for response in index.responses[name]
    }
    are_informative = numbers <= {0, 1} and 1 in numbers and not write_responses.issuperset(map(repr, numbers))
    is_redis_count = stems(f)[0] in _REDIS_COMMANDS and types(numbers) == {int}
    has_placeholders = "0" in write_responses and stems(f)[0] != "hdel"  # Go records 0 for every operation.
    return are_informative or (is_redis_count and not has_placeholders)
