"""Finds evidence for a register in columns, among the operations near the violation and those on the same values.

A read observes only the writes of its value. So operations on other values can be left out, and no `Operation` objects
are created for them. A compare-and-set may add one more value at each step.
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
from .excerpt import LOOK_BACK, SIZES
from .find import evidence_for
from .first_failure import CONFIGURATIONS, PER_OPERATION, culprit_at

NEAR: Final = SIZES[-1] + 2 * LOOK_BACK
"""How many of the last operations are looked at, at least: more than the largest part of excerpt.py has."""


def is_read_and_written(register: Register) -> bool:
    """Whether nothing else is done to the register."""
    return not register.columns.kind.tobytes().translate(None, bytes((READ, WRITE)))


def culprit_in(history: History, register: Register, clock: Deadline) -> Operation | None:
    """The operation at whose return the register was no longer linearizable; None if that was not found out."""
    found = culprit_at(register.columns, clock.limits(CONFIGURATIONS + PER_OPERATION * len(register.rows)))
    return None if found is None else history.at([register.rows[found]])[0]


def evidence_near(
    model: Model, history: History, register: Register, result: EngineResult, culprit: Operation | None, clock: Deadline
) -> Evidence | None:
    """Evidence for a register that is not linearizable since the return of the culprit; None if none was confirmed."""
    if culprit is None or culprit.return_ is None:
        return None
    columns = history.columns
    until = bisect_left(register.rows, culprit.return_, key=columns.call.__getitem__)
    # The last read of all tells a write that is lost from one that was overwritten.
    final = (at for at in reversed(range(until, len(register.rows))) if register.columns.kind[at] == READ)
    last = [*register.rows[max(0, until - NEAR) : until], *(register.rows[at] for at in islice(final, 1))]
    values = {columns.values[number] for row in last for number in (columns.input[row], columns.output[row])}
    return evidence_for(model, concerning(history, register.key, values), result, culprit, clock)
