"""Finds the operations and log lines whose values a text names, as "order 3 is not paid" names the input 3."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.histories.operation import Operation, Value

RARE: Final = 3
"""A value identifies operations only if no more than so many have it."""

_WORD: Final = re.compile(r"\w+(?:[-.:]\w+)*")
_LONG_NUMBER: Final = re.compile(r"(?<!\d)(?<!\d\.)\d{6,}")
"""Such a number is a value wherever it stands, as in `[700012]` and `user700012`, except after a decimal point."""
_NO_VALUES: Final = re.compile(
    r"\([^()]*:\d+\)$"  # the place of an assertion
    r"|\b(?:code|status|line|error|attempt):? \d+|\(\d+\)"
    r"|\b\d+ of \d+|\b\d+ ?(?:ms|s|seconds)\b"
    r"|\b\d\d? [A-Z][a-z]{2} \d{4}\b|\b\d{4}-\d\d-\d\d\b|\[\d+\]",
    re.IGNORECASE,
)
"""Counts, codes, times and process ids, which are often as small as the numbers of operations."""


def named_by(text: str, operations: Sequence[Operation]) -> dict[str, list[Operation]]:
    """The values that the text names, in its order. Each has the few operations whose key, input or output it is."""
    having: defaultdict[str, dict[int, Operation]] = defaultdict(dict)
    for each in operations:
        for value in atoms((each.key, each.input)):
            having[value][each.index] = each
    asked = set(having)
    for each in operations:
        if isinstance(each.output, int | str) and str(each.output) not in asked:  # such as the id of a new order
            having[str(each.output)][each.index] = each
    return {word: [*having[word].values()] for word in words_of(text) if 0 < len(having.get(word, ())) <= RARE}


def words_of(text: str) -> Iterator[str]:
    """The words that may be values. `mail-7` is one, and so is its `7`. The parts of `0.7` and `10:07` are none."""
    for word in _WORD.findall(_NO_VALUES.sub(" ", text)):
        yield word
        if numbered := re.fullmatch(r"[^\W\d]+[-_:](\d+)", word):
            yield numbered[1]
    yield from _LONG_NUMBER.findall(text)


def atoms(value: Value) -> Iterator[str]:
    """The numbers and texts in a value, as texts."""
    if isinstance(value, tuple):
        for part in value:
            yield from atoms(part)
    elif isinstance(value, int | str) and not isinstance(value, bool):
        yield str(value)
