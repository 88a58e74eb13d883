"""Judges a history in stages: first the verdict, then the evidence, then which weaker guarantees it still meets.

The result of each stage is reported at once, so an interrupt loses only the later stages.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from time import monotonic
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.input_validation import gated
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.support.interrupts import INTERRUPTS

from .grades import grade_verdicts

if TYPE_CHECKING:
    from splitbrain.checkers.consistency.grading import Graded

EVIDENCE: Final = "looking for a counterexample"
BEYOND: Final = "looking for weaker guarantees"


class Verdicts(Struct, frozen=True):
    """What is known of a history so far: a verdict of each checker, and the weaker guarantees that it still meets.

    `next` says what is being looked for until the next one comes, in words; "" in the last one. `interrupted` says that
    the user did not want to wait for it (Ctrl-C).
    """

    verdicts: tuple[Verdict, ...]
    graded: "Graded | None" = None
    next: str = ""
    interrupted: bool = False


def check_in_stages(
    history: History, checkers: Sequence[Checker], budget: Budget, *, requested: bool = False
) -> Iterator[Verdicts]:
    """Judge the history. Each that is given says more than the one before, and replaces it.

    The first comes when every checker has decided. No validity changes after it, and Ctrl-C only ends the search for
    more: there is one last, as far as it got. Each checker may use the budget, evidence included; what is left of it by
    then is for what the history still is.

    All checkers stand behind the gate, and `requested` is as `gated` takes it. Raises as the gate and the checkers do.
    """
    begun = monotonic()
    staged = gated(checkers, history, budget, requested=requested)
    verdicts: list[Verdict] = []
    try:
        verdicts.extend(map(next, staged))
    except KeyboardInterrupt:
        if all(verdict.validity is not Validity.INVALID for verdict in verdicts):
            raise
        yield Verdicts(tuple(verdicts), interrupted=True)  # No later checker could undo that.
        return
    if all(verdict.validity is not Validity.INVALID for verdict in verdicts):
        yield Verdicts(tuple(verdicts))
        return
    yield Verdicts(tuple(verdicts), next=EVIDENCE)
    try:
        INTERRUPTS.hear()  # what came while the verdict was shown
        for place, each in enumerate(staged):
            for verdict in each:
                verdicts[place] = verdict
        yield Verdicts(tuple(verdicts), next=BEYOND)
        INTERRUPTS.hear()
        left = None if budget.seconds is None else max(0.0, begun + budget.seconds - monotonic())
        graded = grade_verdicts(history, checkers, verdicts, replace(budget, seconds=left))
    except KeyboardInterrupt:
        yield Verdicts(tuple(verdicts), interrupted=True)
    else:
        yield Verdicts(tuple(verdicts), graded)
