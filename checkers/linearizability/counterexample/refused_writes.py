"""Finds the refused writes of a register that would explain a wrong answer, although nobody has read their value."""

from collections.abc import Sequence
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model
from ...verdict import Validity, weakened
from ..engines import choose
from ..prepare import relevant
from ..remaining_budget import Deadline
from .confirm import LOOK
from .excerpt import prefix

MOST_SUSPECTS: Final = 20
"""If more writes were refused before the answer, none is tried."""

LONGEST: Final = 5_000
"""Maximum number of operations of a register up to the answer."""


def explaining_refusals(
    model: Model, operations: Sequence[Operation], culprit: Operation, clock: Deadline
) -> tuple[Operation, ...]:
    """Each refused write with which alone the register is linearizable, if it may have taken effect.

    The answers after the culprit count too, until the register is overwritten: they may show that the value was not
    there. Only writes that were refused since the last acknowledged change are tried. Nothing if a search gives up.
    """
    assert model.access is not None
    assert culprit.return_ is not None
    access, end = model.access, culprit.return_
    changes = [each for each in operations if each.outcome == "ok" and access(each).writes is not ANY]
    since = max((each.call for each in changes if each.precedes(culprit)), default=-1)
    refused = [
        each
        for each in operations
        if each.outcome == "fail" and each.call < end and since < (each.return_ or 0)
        if access(each).writes is not ANY
    ]
    overwritten = (each.return_ or 0 for each in changes if culprit.precedes(each) and access(each).reads is ANY)
    cut = min(overwritten, default=max(each.return_ or each.call for each in operations)) + 1
    known = prefix(model, relevant(model, operations), cut) if 0 < len(refused) <= MOST_SUSPECTS else []
    if not 0 < len(known) <= LONGEST:
        return ()
    found = []
    for write in refused:
        together = sorted((*known, weakened(write)), key=lambda each: each.index)
        validity = choose.decide(model, together, clock.within(LOOK)).validity
        if validity is Validity.UNKNOWN:
            return ()
        found += [write] * (validity is Validity.VALID)
    return tuple(found)
