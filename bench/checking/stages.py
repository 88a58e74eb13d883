"""Checks a history in stages: the verdict, then the counterexample, then the weaker guarantees that still hold.

Each stage is reported immediately, so an interrupt loses only the later stages.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.input_validation import validate_and_check
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import HistoryError
from splitbrain.histories.history import History
from splitbrain.support.advice import TIME_OPTION
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.overrun import Overrun
from splitbrain.support.real_time import monotonic
lazy from splitbrain.checkers.consistency.grading import Graded

from ..verdict_guard import VerdictGuard
from .grades import first_weaker_guarantees
lazy from .guarded_checker import error_verdict

COUNTEREXAMPLE_STAGE: Final = "looking for a counterexample"
WEAKER_GUARANTEES_STAGE: Final = "looking for weaker guarantees"
OUT_OF_TIME: Final = f"the time limit was reached: increase {TIME_OPTION}"


class Verdicts(Struct, frozen=True):
    """The results so far: each checker's verdict, and the weaker guarantees (`graded`).

    `next` describes the following stage, and is "" in the last result. `interrupted` means that Ctrl-C skipped the
    remaining stages. `notes` describe an error that skipped them.
    """

    verdicts: tuple[Verdict, ...]
    graded: "Graded | None" = None  # noqa: UP037
    next: str = ""
    interrupted: bool = False
    notes: tuple[str, ...] = ()


def check_in_stages(
    history: History, checkers: Sequence[Checker], budget: Budget, *, requested: bool = False
) -> Iterator[Verdicts]:
    """Check the history, and yield increasingly detailed results. Each replaces the previous one.

    The first comes when every checker has decided. Validity never changes after that: Ctrl-C or an error only yields a
    last, partial result. Each checker may use the budget, including its counterexample search. The remaining time is
    for the weaker guarantees.

    The checkers run through `validate_and_check`, which receives `requested` as `from_workload`. Its exceptions
    propagate. So do the checkers', unless there is a violation.
    """
    started_at = monotonic()
    # One iterator per checker, which yields its verdict and then more detailed ones. `requested` means that the
    # workload generated the operations: a malformed response is then a violation, not bad input.
    staged = validate_and_check(checkers, history, budget, from_workload=requested)
    verdicts: list[Verdict] = []
    try:
        verdicts.extend(_first_verdicts(checkers, staged))
    except KeyboardInterrupt:
        if all(verdict.validity is not Validity.INVALID for verdict in verdicts):
            raise
        yield Verdicts(tuple(verdicts), interrupted=True)  # No later checker could undo that.
        return
    if all(verdict.validity is not Validity.INVALID for verdict in verdicts):
        yield Verdicts(tuple(verdicts))
        return
    yield Verdicts(tuple(verdicts), next=COUNTEREXAMPLE_STAGE)
    graded = None
    with VerdictGuard("its explanation") as guard:
        INTERRUPTS.raise_if_pending()  # Handle a Ctrl-C that arrived while the verdict was shown.
        for index, later_verdicts in enumerate(staged):
            for verdict in later_verdicts:
                verdicts[index] = verdict
        yield Verdicts(tuple(verdicts), next=WEAKER_GUARANTEES_STAGE)
        INTERRUPTS.raise_if_pending()
        seconds_left = None if budget.seconds is None else max(0.0, started_at + budget.seconds - monotonic())
        graded = first_weaker_guarantees(history, checkers, verdicts, replace(budget, seconds=seconds_left))
    notes = () if guard.interrupted else guard.notes
    yield Verdicts(tuple(verdicts), graded, interrupted=guard.interrupted, notes=notes)


def _first_verdicts(checkers: Sequence[Checker], staged: Sequence[Iterator[Verdict]]) -> Iterator[Verdict]:
    """Yield each checker's first verdict. Raise a checker's exception only if no other checker finds a violation."""
    errors: list[BaseException] = []
    has_violation = False
    for checker, verdicts in zip(checkers, staged, strict=True):
        try:
            verdict = next(verdicts)
        except HistoryError:  # Without a well-formed history, no verdict is reliable.
            raise
        except Overrun:  # Another checker may have found a violation, or may still find one.
            verdict = Verdict(checker.name, Validity.UNKNOWN, OUT_OF_TIME)
        except (Exception, SystemExit) as error:
            errors.append(error)
            verdict = error_verdict(checker.name, error)
        has_violation |= verdict.validity is Validity.INVALID
        yield verdict
    if errors and not has_violation:
        raise errors[0]
