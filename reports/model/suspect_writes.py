"""Finds the write that a counterexample is about, so that all parts of a report describe the same one.

The *culprit* is the operation with the invalid result. `written(op)` is None for a read.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.operation import Operation

from ..formatting.operation_values import denied, mentions, repeated_pieces, written
from ..formatting.text import format_value


def missed_write(evidence: Evidence, operations: Iterable[Operation]) -> Operation | None:
    """Return an acknowledged write that the culprit should have observed, from all `operations` on its key.

    After `write 1`, `write 9` and `read → null`, it is the write of 9, even if the counterexample needs only that of 1.
    After `append a`, `append b` and `get → b`, it is the first append.
    """
    on_key = {op.index: op for op in operations if op.key == evidence.key}
    culprit = on_key.get(evidence.culprit)
    if culprit is None:
        return None
    acknowledged = [op for op in on_key.values() if is_acknowledged_write(op) and op.precedes(culprit)]

    def is_missed(write: Operation) -> bool:
        """Search the result. It can be as long as the history, so cheaper tests go first."""
        return not mentions(culprit.output, written(write))

    expected = (
        op for op in reversed(acknowledged) if evidence.answers and format_value(written(op)) in evidence.answers
    )
    if last_expected := next(filter(is_missed, expected), None):
        return last_expected
    if not isinstance(culprit.output, str):
        return None

    # A string consists of several writes. Skip those that a put may have replaced.
    puts = [op for op in on_key.values() if op.f == "put" and mentions(culprit.output, written(op))]
    indexes = {op.index for op in evidence.operations}
    for write in acknowledged:
        is_expected = any(mentions(result, written(write)) for result in evidence.answers)
        if (is_expected or write.index in indexes) and is_missed(write) and all(put.precedes(write) for put in puts):
            return write
    return None


def duplicated_write(culprit: Operation, operations: Iterable[Operation]) -> Operation | None:
    """Return the first write whose value occurs in the culprit's string or list more often than it was written."""
    result = culprit.output
    writes = [op for op in operations if op.key == culprit.key and written(op) is not None]
    times_written = Counter(map(written, writes))
    times_read: Mapping[Any, int] = Counter(result if isinstance(result, tuple) else ())
    if isinstance(result, str):
        times_read = repeated_pieces(result, {value for value in times_written if isinstance(value, str)})
    return next((write for write in writes if times_read.get(written(write), 0) > times_written[written(write)]), None)


def is_acknowledged_write(operation: Operation) -> bool:
    return operation.outcome == "ok" and written(operation) is not None and not denied(operation)
