"""Confirms evidence before it is shown: it must not be linearizable, and be taken from the history soundly."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from ....histories.operation import Operation
from ...checker import Budget
from ...models.model import Model
from ...verdict import Evidence, Validity
from ..engines import choose
from ..engines.porcupine_engine import search
from ..remaining_budget import UNLIMITED, Clock
from .soundness import omissions_are_sound

REFERENCE: Final = Budget(seconds=None, configurations=200_000, bytes=None)
"""For the check of one candidate. Counted in steps, as in reduce.py."""

SURE: Final = 60
"""Up to how many operations the reference search can be expected to decide."""

LOOK: Final = replace(REFERENCE, configurations=20_000)
"""For that search: where operations of unknown outcome abound, it takes time in proportion to the square of these."""


def is_evidence(model: Model, operations: Sequence[Operation], evidence: Evidence, clock: Clock = UNLIMITED) -> bool:
    """Whether it is not linearizable, and taken from `operations`, all those of its object, by sound steps only.

    False as well if that could not be found out in time.
    """
    if not omissions_are_sound(model, operations, evidence):
        return False
    constraints = evidence.constraints
    if choose.decide(model, constraints, clock.within(REFERENCE)).validity is not Validity.INVALID:
        return False
    # Only what is likely to be evidence is worth the time of the reference search.
    return len(constraints) > SURE or search(model, constraints, clock.within(LOOK)).validity is not Validity.VALID


def when(evidence: Evidence) -> int:
    """The position of the event at which it went wrong, for putting evidence in order."""
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    assert culprit.return_ is not None
    return culprit.return_
