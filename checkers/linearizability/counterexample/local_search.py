"""Finds a counterexample for a columnar register, using only the values that occur near the violation.

A read observes only the writes of its value. Operations on other values can therefore be omitted, and need no
`Operation` objects. This does not hold with compare-and-sets, each of which may bring in another value.

The *culprit* is the operation at whose return the history stops being linearizable. `register.rows` maps the rows of
`register.columns` to those of `history.columns`, whose inputs and outputs are indexes into `columns.values`.
"""

from bisect import bisect_left
from itertools import islice
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import concerning

from ...models.model import Model
from ...verdict import Evidence
from ..engines.columns import READ, WRITE
from ..engines.engine import EngineResult
from ..engines.registers import Register
from ..remaining_budget import Deadline
from .excerpt import LOOK_BACK_OPERATIONS, WINDOW_SIZES
from .find import evidence_for
from .first_failure import BASE_CONFIGURATIONS, CONFIGURATIONS_PER_OPERATION, culprit_row

NEARBY_OPERATIONS: Final = WINDOW_SIZES[-1] + 2 * LOOK_BACK_OPERATIONS
"""Number of operations before the violation whose values are used. It exceeds the largest window of excerpt.py."""


def has_only_reads_and_writes(register: Register) -> bool:
    """Return whether the register has only reads and writes."""
    # `translate` deletes these two kinds without a loop in Python.
    return not register.columns.kind.tobytes().translate(None, bytes((READ, WRITE)))


def culprit_in(history: History, register: Register, clock: Deadline) -> Operation | None:
    """Return the register's culprit, or None if the search cannot locate it."""
    row = culprit_row(
        register.columns, clock.limits(BASE_CONFIGURATIONS + CONFIGURATIONS_PER_OPERATION * len(register.rows))
    )
    return None if row is None else history.at([register.rows[row]])[0]


def evidence_near(
    model: Model, history: History, register: Register, result: EngineResult, culprit: Operation | None, clock: Deadline
) -> Evidence | None:
    """Return a verified counterexample for the violation at the culprit's return, or None."""
    if culprit is None or culprit.return_ is None:
        return None
    columns = history.columns
    until = bisect_left(register.rows, culprit.return_, key=columns.call.__getitem__)
    # The final read distinguishes a lost write from an overwritten one.
    later_reads = (i for i in reversed(range(until, len(register.rows))) if register.columns.kind[i] == READ)
    nearby_rows = [
        *register.rows[max(0, until - NEARBY_OPERATIONS) : until],
        *(register.rows[i] for i in islice(later_reads, 1)),
    ]
    values = {columns.values[number] for row in nearby_rows for number in (columns.input[row], columns.output[row])}
    # `concerning` selects the key's operations on these values.
    return evidence_for(model, concerning(history, register.key, values), result, culprit, clock)
