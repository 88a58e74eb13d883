"""The value that an operation writes, and whether a result contains that value."""

import re
from collections import Counter
from collections.abc import Set
from typing import Final

from splitbrain.histories.operation import Operation, Value

from .implied_values import READS, refused

QUERIES: Final = READS | {"committed", "dequeue", "drain", "generate", "multi_get", "poll", "query", "snapshot", "time"}
"""The operations that write no value."""

_INDIRECT: Final = frozenset({"increment", "multi_put", "swap", "transfer", "txn"})
"""The operations whose input is not the value that they write."""


def written(operation: Operation) -> Value:
    """Return the value that the operation writes or adds, or None if there is no single such value."""
    if operation.f in QUERIES or operation.f in _INDIRECT:
        return None
    return operation.input[-1] if operation.f == "cas" and isinstance(operation.input, tuple) else operation.input


def denied(operation: Operation) -> bool:
    """Return whether the system reported that the operation had no effect, including any failed condition."""
    # `refused` covers `fail` and `cas`. Other conditional writes also take a tuple, and return False on a mismatch.
    return refused(operation) or (isinstance(operation.input, tuple) and operation.output is False)


def mentions(result: Value, value: Value) -> bool:
    """Return whether the result equals or contains the value. A value of None matches every result."""
    if value is None or (type(result) is type(value) and result == value):
        return True
    if isinstance(result, str):
        return isinstance(value, str) and occurrences(result, value) > 0
    return isinstance(result, tuple) and any(mentions(part, value) for part in result)


def occurrences(text: str, piece: str) -> int:
    """Count the occurrences of `piece` that do not start inside a word: `1 ` does not occur in `11 `.

    A piece of fewer than two characters must equal the whole text.
    """
    if len(piece) < 2 or piece not in text:
        return int(text == piece)
    word_boundary = r"(?<![0-9A-Za-z])" if piece[0].isalnum() else ""
    return len(re.findall(word_boundary + re.escape(piece), text))


def repeated_pieces(text: str, pieces: Set[str]) -> dict[str, int]:
    """Return the `occurrences` of the pieces that have several.

    A long text has as many pieces as appends. So instead of searching for each, this looks up the text's own slices.
    """
    starts = [match.start() for match in re.finditer(r"[^0-9A-Za-z]|(?<![0-9A-Za-z]).", text)]
    slices = (text[start : start + length] for length in {*map(len, pieces)} for start in starts)
    candidates = Counter(filter(pieces.__contains__, slices))
    counts = {piece: occurrences(text, piece) for piece, matches in candidates.items() if matches > 1}
    return {piece: count for piece, count in counts.items() if count > 1}
