"""The value that an operation writes, and whether a result contains that value."""

import re
from typing import Final

from splitbrain.histories.operation import Operation, Value

from .implied_values import READS, refused

QUERIES: Final = READS | {"committed", "dequeue", "drain", "generate", "multi_get", "poll", "query", "snapshot", "time"}
"""The operations that write no value."""

_INDIRECT: Final = frozenset({"increment", "multi_put", "swap", "transfer", "txn"})
"""The operations whose input is not the value that they write."""


def written(operation: Operation) -> Value:
    """The value that the operation writes or adds; None if there is no single one."""
    if operation.f in QUERIES or operation.f in _INDIRECT:
        return None
    return operation.input[-1] if operation.f == "cas" and isinstance(operation.input, tuple) else operation.input


def denied(operation: Operation) -> bool:
    """Whether the system said that the operation did not take effect, also because its condition did not hold."""
    return refused(operation) or (isinstance(operation.input, tuple) and operation.output is False)


def mentions(result: Value, value: Value) -> bool:
    """Whether the result is the value or contains it. None is in every result."""
    if value is None or (type(result) is type(value) and result == value):
        return True
    if isinstance(result, str):
        return isinstance(value, str) and occurrences(result, value) > 0
    return isinstance(result, tuple) and any(mentions(part, value) for part in result)


def occurrences(text: str, piece: str) -> int:
    """How often a piece is in a text; `1 ` is not in `11 `."""
    if len(piece) < 2 or piece not in text:
        return int(text == piece)
    begins = r"(?<![0-9A-Za-z])" if piece[0].isalnum() else ""
    return len(re.findall(begins + re.escape(piece), text))
