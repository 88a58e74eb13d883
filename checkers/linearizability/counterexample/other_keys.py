"""Detects that a value which was never written to its key was written to a different key."""

from dataclasses import replace
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import with_input

from ...models.values import same
from ...verdict import Evidence

UNWRITTEN: Final = "value nobody wrote"
ANOTHER_KEY: Final = "value of another key"


def with_other_keys(evidence: Evidence, history: History) -> Evidence:
    """Refine the anomaly's name if the unexpected value belongs to a different key."""
    if evidence.anomaly == UNWRITTEN and write_to_another_key(history, evidence):
        return replace(evidence, anomaly=ANOTHER_KEY)
    return evidence


def write_to_another_key(history: History, evidence: Evidence) -> Operation | None:
    """Return the last write to a different key that could have supplied the culprit's value, or None.

    All writes of the value must have that one key. A value that is written to several keys, or an empty one such as 0,
    may match by chance.
    """
    # The culprit is the operation with the impossible result. A `cas` has the input (expected value, new value).
    culprit = next(operation for operation in evidence.operations if operation.index == evidence.culprit)
    observed = _pair(culprit)[0] if culprit.f == "cas" else culprit.output
    if not observed or culprit.return_ is None:
        return None
    writes = [each for each in with_input(history, observed) if same(_written(each), observed)]
    keys = {write.key for write in writes}
    if len(keys) != 1 or culprit.key in keys:
        return None
    return next((each for each in reversed(writes) if each.call < culprit.return_ and each.outcome != "fail"), None)


def _written(operation: Operation) -> Value:
    if operation.f == "cas":
        return None if operation.output is False else _pair(operation)[1]
    return operation.input if operation.f in ("write", "put") else None


def _pair(cas: Operation) -> tuple[Value, ...]:
    return cas.input if isinstance(cas.input, tuple) and len(cas.input) == 2 else (None, None)
