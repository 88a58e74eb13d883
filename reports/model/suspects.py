"""Derives approximate counterexamples, which tell a report which operations and key to show. No verdict uses them.

- Some checkers return no counterexample, but only *findings* such as
  `{"anomaly": "lost", "value": 7, "operations": [3, 9]}`. `named_operations` builds one from operations 3 and 9.
- A counterexample of transactions may span several keys. If one transaction writes x and y, and another sees the new x
  but the old y, `one_key_of` reduces them to a plain write and a plain read of y.

The *culprit* is the operation to look at first. A transaction consists of steps `(function, key, value)`.
The function is `read` or `write` for the findings of read_committed.py (`_steps_with_value`), but `r`, `w`, `append` or
`scan` in the isolation checker's counterexamples (`one_key_of`).
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace as replace_data
from typing import Any, Final, cast

from msgspec.structs import replace

from splitbrain.checkers.data_types.queues import leaves_empty
from splitbrain.checkers.verdict import Evidence, Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from ..formatting.implied_values import READS
from ..formatting.operation_values import written

MAX_FINDINGS: Final = 5
"""The maximum number of findings examined per checker."""


def named_operations(verdicts: Sequence[Verdict], history: History) -> Iterator[Evidence]:
    """Yield an `Evidence` for the operations that invalid verdicts without a counterexample name."""
    for verdict in verdicts:
        if verdict.validity is Validity.INVALID and not verdict.evidence:
            yield from _evidence_of_findings(verdict, history)


def _evidence_of_findings(verdict: Verdict, history: History) -> Iterator[Evidence]:
    """Yield an `Evidence` for each of the first findings. By default, the operation that ended last is the culprit."""
    # A user's checker may have no findings, and name operations only in its reason.
    named = [{"operations": [int(index)]} for index in re.findall(r"\boperation (\d+)\b", verdict.reason)]
    findings = verdict.details.get("findings") or named
    if not isinstance(findings, Sequence):
        return
    by_index = {operation.index: operation for operation in history.operations}
    for finding in cast(Sequence[Mapping[str, object]], findings[:MAX_FINDINGS]):
        indexes = cast(Sequence[int], finding.get("operations", ()))
        operations = [
            part
            for index in indexes
            if index in by_index
            for part in _steps_with_value(by_index[index], finding.get("value"))
        ]
        if not operations:
            continue
        if _is_lost_element(finding.get("value"), operations):
            operations += _found_empty(operations[0].key, history)

        culprit = max(operations, key=lambda operation: operation.completed or 0)
        reads = [operation for operation in operations if operation.f in READS]
        if len(reads) == len(operations) > 1:
            # The finding names only reads, which disagree. The one with the oldest value is the culprit.
            writer_of = {read.index: _writer(read, history) for read in reads}
            culprit = min(reads, key=lambda read: -1 if (writer := writer_of[read.index]) is None else writer.invoked)
            operations = [*filter(None, writer_of.values()), culprit]
        key = culprit.key if all(operation.key == culprit.key for operation in operations) else None
        yield Evidence(
            key=key, operations=tuple(operations), anomaly=str(finding.get("anomaly", "")), culprit=culprit.index
        )


def _is_lost_element(value: object, operations: Sequence[Operation]) -> bool:
    """Return whether a finding shows an element that was enqueued, and no operation that removed it."""
    return value is not None and all(op.f == "enqueue" and op.outcome == "ok" for op in operations)


def _found_empty(key: Value, history: History) -> list[Operation]:
    """Return the last operation that drained the queue or found it empty, if any. A lost element was gone by then."""
    return [op for op in history.operations if op.key == key and leaves_empty(op)][-1:]


def _steps_with_value(operation: Operation, value: object) -> Iterator[Operation]:
    """Yield the steps of a transaction that concern `value`, as separate operations. Yield other operations whole.

    If the transaction wrote the value, these are all its writes to that key. Otherwise, it is the first matching read.
    """
    if operation.f != "txn":
        yield operation
        return
    requested, returned = _steps(operation.input), _steps(operation.output)
    keys = [key for f, key, step_value in requested if f == "write" and step_value == value]
    if keys:
        writes = (step_value for f, key, step_value in requested if f == "write" and key == keys[0])
        yield from (replace(operation, f="write", key=keys[0], input=step_value, output=None) for step_value in writes)
    else:
        # The `value` of a finding may also be a key. The finding does not say which it is, so match both.
        reads = [(key, step_value) for f, key, step_value in returned if f == "read" and value in (step_value, key)]
        yield from (
            replace(operation, f="read", key=key, input=None, output=step_value) for key, step_value in reads[:1]
        )


def one_key_of(evidence: Evidence) -> Evidence | None:
    """Project a counterexample of `r`, `w` and `append` transactions onto the key with the suspect read.

    This is the key for which the culprit's read misses the most writes of the other transactions. Return None if the
    culprit reads nothing. A counterexample whose culprit is not a transaction is returned unchanged.
    """
    culprit = evidence.culprit_operation
    if culprit is None or culprit.f != "txn":
        return evidence
    others = [op for op in evidence.operations if op is not culprit]
    scored_projections: list[tuple[int, Evidence]] = []
    steps = _steps(culprit.output)
    written_keys = dict.fromkeys(key for op in others for f, key, _ in _steps(op.input) if f not in ("r", "scan"))
    scanned_reads = [read for step in steps for read in _scanned(step, written_keys)]

    # Build a projection for each of the culprit's reads, scored by the number of writes that it missed.
    for f, key, value in steps + scanned_reads:
        if f == "r":
            writes = [write for op in others if (write := _write(op, key)) is not None]
            # A read has seen a write if it returned that value, or a list that contains it.
            missed_count = sum(
                write.input != value and not (isinstance(value, tuple) and write.input in value) for write in writes
            )
            read = replace(culprit, f="read", key=key, input=None, output=value)
            scored_projections.append((missed_count, replace_data(evidence, operations=(*writes, read), key=key)))
    return max(scored_projections, key=lambda pair: pair[0])[1] if scored_projections else None


def _scanned(step: Any, keys: Iterable[Value]) -> Iterator[tuple[Value, Value, Value]]:
    """If the step scans an integer range, yield a read step for each of the `keys` in that range."""
    match step:
        case ("scan", (int(low), int(high)), tuple(rows)):
            yield from (("r", key, dict(rows).get(key)) for key in keys if isinstance(key, int) and low <= key < high)


def _write(transaction: Operation, key: Value) -> Operation | None:
    """Return a transaction's last write to a key as a separate operation, if there is one."""
    writes = [(f, value) for f, step_key, value in _steps(transaction.input) if f != "r" and step_key == key]
    if not writes:
        return None
    f, value = writes[-1]
    return replace(transaction, f="write" if f in ("w", "w-if-empty") else f, key=key, input=value, output=None)


def _steps(transaction: Value) -> list[tuple[Value, Value, Value]]:
    steps = transaction if isinstance(transaction, tuple) else ()
    return [(step[0], step[1], step[2]) for step in steps if isinstance(step, tuple) and len(step) == 3]


def _writer(read: Operation, history: History) -> Operation | None:
    """Return the last operation that may have written the value of `read` (a delete, for null), or None."""
    updates = (op for op in history.operations if op.key == read.key and op.f not in READS and op.outcome != "fail")
    updates = (op for op in updates if read.completed is None or op.invoked <= read.completed)
    if read.output is None:
        writers = (op for op in updates if op.f == "delete")
    else:
        writers = (op for op in updates if written(op) == read.output)
    return max(writers, key=lambda operation: operation.invoked, default=None)
