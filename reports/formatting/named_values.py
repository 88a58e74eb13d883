"""Finds the operations whose values a text mentions. For example, "order 3 is not paid" mentions the input 3.

A failed check or assertion gives only a message. Traces and shrinking use this heuristic to find related operations.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.histories.operation import Operation, Value

MAX_OCCURRENCES: Final = 3
"""A value that occurs in more operations than this does not identify them."""

_WORD: Final = re.compile(r"\w+(?:[-.:]\w+)*")
_LONG_NUMBER: Final = re.compile(r"(?<!\d)(?<!\d\.)\d{6,}")
"""Six or more digits count as a value anywhere, as in `[700012]` and `user700012`, except after a decimal point."""
_NO_VALUES: Final = re.compile(
    r"\([^()]*:\d+\)$"  # an assertion's source location
    r"|\b(?:code|status|line|error|attempt):? \d+|\(\d+\)"
    r"|\b\d+ of \d+|\b\d+ ?(?:ms|s|seconds)\b"
    r"|\b\d\d? [A-Z][a-z]{2} \d{4}\b|\b\d{4}-\d\d-\d\d\b|\[\d+\]",
    re.IGNORECASE,
)
"""Matches counts, codes, times and process ids, which could be mistaken for the small values of operations."""


def operations_by_mentioned_value(text: str, operations: Sequence[Operation]) -> dict[str, list[Operation]]:
    """Map each rare value in the text, in order, to the operations that have it as their key, input or output."""
    by_value: defaultdict[str, dict[int, Operation]] = defaultdict(dict)
    for op in operations:
        for value in atoms((op.key, op.input)):
            by_value[value][op.index] = op
    request_values = set(by_value)
    for op in operations:
        # An output counts if no request has that value, such as the id of a new order.
        if isinstance(op.output, int | str) and str(op.output) not in request_values:
            by_value[str(op.output)][op.index] = op
    return {
        word: [*by_value[word].values()]
        for word in words_of(text)
        if 0 < len(by_value.get(word, ())) <= MAX_OCCURRENCES
    }


def words_of(text: str) -> Iterator[str]:
    """Yield the words that may be values. `mail-7` also yields `7`, but `0.7` and `10:07` are not split."""
    for word in _WORD.findall(_NO_VALUES.sub(" ", text)):
        yield word
        if numbered := re.fullmatch(r"[^\W\d]+[-_:](\d+)", word):
            yield numbered[1]
    yield from _LONG_NUMBER.findall(text)


def atoms(value: Value) -> Iterator[str]:
    """Yield the integers and strings in a nested value, as strings."""
    if isinstance(value, tuple):
        for part in value:
            yield from atoms(part)
    elif isinstance(value, int | str) and not isinstance(value, bool):
        yield str(value)
