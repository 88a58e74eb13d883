"""Finds failed register writes that would explain a violation, although their values were never read.

For example: `write 1`, a failed `write 2`, and then `cas 1 3` returns False. That operation is the *culprit*, whose
response is impossible. It would be legal if the failed write had taken effect. naming.py shows such writes as hints.
"""

from collections.abc import Sequence
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model
from ...verdict import Validity, weakened
from ..engines import choose
from ..prepare import relevant
from ..remaining_budget import Deadline
from .confirm import REFERENCE_BUDGET
from .excerpt import prefix

MAX_SUSPECTS: Final = 20
"""If there are more candidate writes, none is tried."""

MAX_PREFIX_OPERATIONS: Final = 5_000
"""Maximum number of operations in the prefix that is checked."""


def explaining_failed_writes(
    model: Model, operations: Sequence[Operation], culprit: Operation, clock: Deadline
) -> tuple[Operation, ...]:
    """Return each failed write that alone makes the register linearizable if it is allowed to take effect.

    Responses after the culprit count too, until the register is overwritten, because they may rule out the value. Only
    writes that failed since the last acknowledged change are tried. The result is empty if a search gives up.
    """
    assert model.access is not None
    assert culprit.return_ is not None
    access, end = model.access, culprit.return_  # `access` gives the values read and written, with ANY for none.
    changes = [each for each in operations if each.outcome == "ok" and access(each).writes is not ANY]
    last_change_call = max((operation.call for operation in changes if operation.precedes(culprit)), default=-1)
    suspects = [
        operation
        for operation in operations
        if operation.outcome == "fail" and operation.call < end and last_change_call < (operation.return_ or 0)
        if access(operation).writes is not ANY
    ]
    # Check up to the return of the first plain write after the culprit, or else up to the end.
    overwrite_returns = (each.return_ or 0 for each in changes if culprit.precedes(each) and access(each).reads is ANY)
    cut = min(overwrite_returns, default=max(operation.return_ or operation.call for operation in operations)) + 1
    checked_prefix = prefix(model, relevant(model, operations), cut) if 0 < len(suspects) <= MAX_SUSPECTS else []
    if not 0 < len(checked_prefix) <= MAX_PREFIX_OPERATIONS:
        return ()
    explaining = []
    for write in suspects:
        # `weakened` makes the outcome unknown, so the write may take effect at any time after its call.
        together = sorted((*checked_prefix, weakened(write)), key=lambda operation: operation.index)
        validity = choose.decide(model, together, clock.within(REFERENCE_BUDGET)).validity
        if validity is Validity.UNKNOWN:
            return ()
        if validity is Validity.VALID:
            explaining.append(write)
    return tuple(explaining)
