"""Finds out whether a value that nobody wrote to its key was written to another key."""

from dataclasses import replace
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.histories.selection import given

from ...models.values import same
from ...verdict import Evidence

UNWRITTEN: Final = "value nobody wrote"
ANOTHER_KEY: Final = "value of another key"


def with_other_keys(evidence: Evidence, history: History) -> Evidence:
    """The evidence under its more exact name, if its value belongs to another key."""
    if evidence.anomaly == UNWRITTEN and write_to_another_key(history, evidence):
        return replace(evidence, anomaly=ANOTHER_KEY, formerly=UNWRITTEN)
    return evidence


def write_to_another_key(history: History, evidence: Evidence) -> Operation | None:
    """The last write of the value that the culprit found, if it began in time and all writes of it have one other key.

    A value that several keys get, or an empty one such as 0, may be equal by chance.
    """
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    found = _pair(culprit)[0] if culprit.f == "cas" else culprit.output
    if not found or culprit.return_ is None:
        return None
    writes = [each for each in given(history, found) if same(_written(each), found)]
    keys = {each.key for each in writes}
    if len(keys) != 1 or culprit.key in keys:
        return None
    return next((each for each in reversed(writes) if each.call < culprit.return_ and each.outcome != "fail"), None)


def _written(operation: Operation) -> Value:
    if operation.f == "cas":
        return None if operation.output is False else _pair(operation)[1]
    return operation.input if operation.f in ("write", "put") else None


def _pair(cas: Operation) -> tuple[Value, ...]:
    return cas.input if isinstance(cas.input, tuple) and len(cas.input) == 2 else (None, None)
