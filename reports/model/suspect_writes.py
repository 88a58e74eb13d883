"""Finds the write that a counterexample is about, so that all parts of a report describe the same one.

The *culprit* is the operation with the invalid result. `written(op)` is None for a read.
"""

from collections.abc import Iterable

from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.operation import Operation

from ..formatting.operation_values import denied, mentions, occurrences, written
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
    missed = [op for op in acknowledged if not mentions(culprit.output, written(op))]
    if expected := [op for op in missed if format_value(written(op)) in evidence.answers]:
        return expected[-1]
    if not isinstance(culprit.output, str):
        return None

    # A string consists of several writes. Skip those that a put may have replaced.
    puts = [op for op in on_key.values() if op.f == "put" and mentions(culprit.output, written(op))]
    indexes = {op.index for op in evidence.operations}
    for write in missed:
        is_expected = any(mentions(result, written(write)) for result in evidence.answers)
        if (is_expected or write.index in indexes) and all(put.precedes(write) for put in puts):
            return write
    return None


def duplicated_write(culprit: Operation, operations: Iterable[Operation]) -> Operation | None:
    """Return the first write whose value occurs in the culprit's string or list more often than it was written."""
    result = culprit.output
    writes = [op for op in operations if op.key == culprit.key and written(op) is not None]
    values = list(map(written, writes))
    for write, value in zip(writes, values, strict=True):
        if isinstance(result, str) and isinstance(value, str):
            count = occurrences(result, value)
        else:
            count = result.count(value) if isinstance(result, tuple) else 0
        if count > 1 and count > values.count(value):
            return write
    return None


def is_acknowledged_write(operation: Operation) -> bool:
    return operation.outcome == "ok" and written(operation) is not None and not denied(operation)
