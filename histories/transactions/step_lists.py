"""Recognizes the steps of a transaction in their usual form, a list such as `["append", "x", 3]`."""

from typing import Final

from ..column_functions import take_rows
from ..formats.rows.lazy_values import LazyValues
from ..history import History
from ..operation import Value
from .columns import APPEND, DELETE, EXISTS, IF_EMPTY, READS, SCAN, WRITES

_NAMES: Final = {
    **{f: f for f in (*READS, *WRITES, APPEND, DELETE, SCAN, EXISTS, IF_EMPTY)},
    "insert": "w",
    **dict.fromkeys(("d", "del"), DELETE),
    "range": SCAN,
}
STEPS: Final = {f"{colon}{name}": f for name, f in _NAMES.items() for colon in ("", ":")}
"""The names of steps. Keywords of EDN may keep their colon in JSON."""

QUERIES: Final = READS | {SCAN, EXISTS}
"""The steps that change nothing."""


def are_steps(value: Value) -> bool:
    """Whether a value is a list of steps, each with a key, and perhaps a value and its version."""
    return isinstance(value, tuple) and all(
        isinstance(step, tuple) and 2 <= len(step) <= 4 and step[0] in STEPS for step in value
    )


def has_lazy_steps(history: History) -> bool:
    """Whether every input is a step list that the loader has validated without decoding it."""
    columns = history.columns
    values = columns.values
    return isinstance(values, LazyValues) and all(take_rows(values.step_counts, columns.input))


def are_transactions(history: History) -> bool:
    """Whether the operations of a history are transactions, and nothing else."""
    if "transactions" in vars(history) or has_lazy_steps(history):
        return True
    columns = history.columns
    # A sample rejects most other histories quickly. Empty lists alone do not count as transactions.
    if not len(columns) or not all(are_steps(columns.values[input_id]) for input_id in columns.input[:100]):
        return False
    inputs = [columns.values[input_id] for input_id in dict.fromkeys(columns.input)]
    return all(map(are_steps, inputs)) and any(columns.values[input_id] for input_id in columns.input[:1000])
