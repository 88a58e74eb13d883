"""Recognizes the operations of Jepsen's Kafka workload."""

from typing import Final

from ...column_functions import distinct, rows_with
from ...columns import Columns

_KAFKA_STEPS: Final = ((("send",), 3), (("poll",), 1), (("poll",), 2))
"""The first element and the length of each type of step."""


def are_kafka_steps(columns: Columns) -> bool:
    """Return whether these are Kafka workload operations, with inputs such as `[[:send log 1] [:poll]]`.

    Their values must not be interpreted as keys or status tokens.
    """
    # Columns hold indices into `values`. Only the first operation with one of these names is inspected.
    named = {number for number in distinct(columns.f) if columns.values[number] in ("send", "poll", "txn")}
    first = columns.values[columns.input[rows_with(columns.f, named)[0]]] if named else None
    steps = first if isinstance(first, tuple) else ()
    return bool(steps) and all(type(s) is tuple and (s[:1], len(s)) in _KAFKA_STEPS for s in steps)
