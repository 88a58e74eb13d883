"""Confirms evidence before it is shown: it must not be linearizable, and be taken from the history soundly."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from splitbrain.histories.operation import Operation

from ...checker import Budget
from ...models.model import Model
from ...verdict import Evidence, Validity
from ..engines import choose, kernel
from ..engines.cells import cell_columns
from ..engines.porcupine_engine import search
from ..remaining_budget import UNLIMITED, Deadline
from .soundness import omissions_are_sound

REFERENCE: Final = Budget(seconds=None, configurations=200_000, bytes=None)
"""For the check of one candidate. Counted in steps, as in reduce.py."""

SURE: Final = 60
"""Up to how many operations the reference search can be expected to decide."""

LOOK: Final = replace(REFERENCE, configurations=20_000)
"""For that search: where operations of unknown outcome abound, it takes time in proportion to the square of these."""

FEW: Final = 12
"""Up to this many operations the reference search runs in Python, on the model's own steps instead of its programs."""

NATIVE_LOOK: Final = 50_000
"""The limit of configurations for the reference search in native code."""


def is_evidence(model: Model, operations: Sequence[Operation], evidence: Evidence, clock: Deadline = UNLIMITED) -> bool:
    """Whether it is not linearizable, and taken from `operations`, all those of its object, by sound steps only.

    False as well if that could not be found out in time.
    """
    if not omissions_are_sound(model, operations, evidence):
        return False
    constraints = evidence.constraints
    if choose.decide(model, constraints, clock.within(REFERENCE)).validity is not Validity.INVALID:
        return False
    # Only what is likely to be evidence is worth the time of the reference search.
    return len(constraints) > SURE or not _has_order(model, constraints, clock)


def _has_order(model: Model, operations: Sequence[Operation], clock: Deadline) -> bool:
    """Whether a reference search, which shares no code with the engines, finds a linearization within its limit."""
    columns = cell_columns(model, operations) if kernel.NATIVE and len(operations) > FEW else None
    if columns is None:
        return search(model, operations, clock.within(LOOK)).validity is Validity.VALID
    return kernel.reference_search(columns, clock.limits(NATIVE_LOOK)) is True


def when(evidence: Evidence) -> int:
    """The position of the event at which it went wrong, for putting evidence in order."""
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    assert culprit.return_ is not None
    return culprit.return_
