"""Applies `check --time` to the whole check of one history: the verdict, its explanation, the advice and the page.

Work that is cut short loses only its own result. Without a verdict, the check is inconclusive. A verdict that was
reached stands, with a note.
"""

from collections.abc import Callable, Iterator
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.support.overrun import Overrun, limit_overrun

from ..checking.files.check_result import CheckResult
from ..checking.stages import OUT_OF_TIME

GRACE_SECONDS: Final = 1.0
"""The CPU seconds for which a stage may run after the limit. Most stop by themselves, with a more specific reason."""

OUTPUT_GRACE_SHARE: Final = 0.1
"""Output may take this share of the limit instead, so that a check that used all its time still gets its page."""


class CheckTimer:
    """Counts down the budget's time, starting at creation."""

    def __init__(self, budget: Budget) -> None:
        self._clock = Deadline(budget)

    def results(self, stages: Iterator[CheckResult], unknown: Callable[[str], CheckResult]) -> Iterator[CheckResult]:
        """Yield the stages that finish in time. `unknown` returns the result for a reason, if not even one does."""
        checked = None
        try:
            while True:
                with limit_overrun(self._clock.spent, GRACE_SECONDS):
                    following = next(stages, None)
                if following is None:
                    return
                checked = replace(following, budget=self._clock.left())
                yield checked
        except Overrun:
            last = unknown(OUT_OF_TIME) if checked is None else replace(checked, stage=replace(checked.stage, next=""))
            yield replace(last, is_cut_short=checked is not None)

    def output[T](self, render: Callable[[CheckResult], T], checked: CheckResult) -> T:
        """Render a result. If that takes too long, render it without the parts that `is_cut_short` omits."""
        grace = max(GRACE_SECONDS, OUTPUT_GRACE_SHARE * (self._clock.budget.seconds or 0))
        try:
            with limit_overrun(self._clock.spent, grace):
                return render(checked)
        except Overrun:
            return render(replace(checked, is_cut_short=True))
