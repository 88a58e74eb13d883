"""Reads Jepsen's test of G2 (`jepsen.tests.adya`), whose operations are transactions with a predicate.

    {:type :ok, :f :insert, :value [KEY [A-ID nil]]}      or [KEY [nil B-ID]]

A client looks for rows of the key in the tables a and b. It inserts its row only if it finds none, and else fails.
"""

from typing import Any

from msgspec.structs import replace

from ..history import History
from ..operation import Operation
from .columns import SCAN
from .session_files import request_of


def as_transactions(history: History) -> History:
    """Rewrite each insert as a scan and a write. A history of any other workload is returned unchanged."""
    if {f for f, _ in history.counts} != {"insert"} or not all(map(_parts, history)):
        return history
    converted = history.with_operations(map(_transaction, history))
    # The workload is known now, so drop the field mapping's guesses and ambiguities about `insert`.
    settled = history.reading and replace(history.reading, questions=(), names={}, answers={})
    resolved_warnings = set(map(str, history.reading.questions if history.reading else ()))
    warnings = (warning for warning in history.warnings if warning not in resolved_warnings)
    return converted.with_source(reading=settled, file=None).with_warnings(warnings)


def _parts(operation: Operation) -> tuple[int, str, int] | None:
    """The key, the table and the id of the row."""
    value: Any = operation.input if operation.key is None else (operation.key, operation.input)
    match value:
        case (int(key), (int(row), None)):
            return key, "a", row
        case (int(key), (None, int(row))):
            return key, "b", row
    return None


def _transaction(operation: Operation) -> Operation:
    parts: Any = _parts(operation)
    key, table, row = parts
    # A row is the register (key, table, id), so this empty range scan covers the key's rows in both tables.
    steps = (SCAN, ((key,), (key + 1,)), ()), ("w", (key, table, row), row)
    output = steps if operation.outcome == "ok" else None
    return replace(operation, f="txn", key=None, input=request_of(steps), output=output)
