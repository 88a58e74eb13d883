"""Checks a history in stages: the verdict, then the counterexample, then the weaker guarantees that still hold.

Each stage is reported immediately, so an interrupt loses only the later stages.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.input_validation import validate_and_check
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.real_time import monotonic

from .grades import first_weaker_guarantees

if TYPE_CHECKING:
    from splitbrain.checkers.consistency.grading import Graded

COUNTEREXAMPLE_STAGE: Final = "looking for a counterexample"
WEAKER_GUARANTEES_STAGE: Final = "looking for weaker guarantees"


class Verdicts(Struct, frozen=True):
    """The results so far: each checker's verdict, and the weaker guarantees (`graded`).

    `next` describes the following stage, and is "" in the last result. `interrupted` means that Ctrl-C skipped the
    remaining stages.
    """

    verdicts: tuple[Verdict, ...]
    graded: "Graded | None" = None
    next: str = ""
    interrupted: bool = False


def check_in_stages(
    history: History, checkers: Sequence[Checker], budget: Budget, *, requested: bool = False
) -> Iterator[Verdicts]:
    """Check the history, and yield increasingly detailed results. Each replaces the previous one.

    The first comes when every checker has decided. Validity never changes after that, and Ctrl-C only yields a last,
    partial result. Each checker may use the budget, including its counterexample search. The remaining time is for the
    weaker guarantees.

    The checkers run through `validate_and_check`, which receives `requested` as `from_workload`. Its exceptions and
    the checkers' propagate.
    """
    started_at = monotonic()
    # One iterator per checker, which yields its verdict and then more detailed ones. `requested` means that the
    # workload generated the operations: a malformed response is then a violation, not bad input.
    staged = validate_and_check(checkers, history, budget, from_workload=requested)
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
    yield Verdicts(tuple(verdicts), next=COUNTEREXAMPLE_STAGE)
    try:
        INTERRUPTS.raise_if_pending()  # Handle a Ctrl-C that arrived while the verdict was shown.
        for index, later_verdicts in enumerate(staged):
            for verdict in later_verdicts:
                verdicts[index] = verdict
        yield Verdicts(tuple(verdicts), next=WEAKER_GUARANTEES_STAGE)
        INTERRUPTS.raise_if_pending()
        seconds_left = None if budget.seconds is None else max(0.0, started_at + budget.seconds - monotonic())
        graded = first_weaker_guarantees(history, checkers, verdicts, replace(budget, seconds=seconds_left))
    except KeyboardInterrupt:
        yield Verdicts(tuple(verdicts), interrupted=True)
    else:
        yield Verdicts(tuple(verdicts), graded)
