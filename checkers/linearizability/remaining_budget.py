"""Tracks the remaining budget, which all steps of a check share."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from time import monotonic, thread_time
from typing import Final

from ..checker import Budget
from .engines.meter import Limits

BETWEEN_LOOKS: Final = 32
"""Number of steps of a search in Python between two readings of the clock, each of which takes as long as a step."""


class Deadline:
    """Counts down the time of a budget, from when it is made.

    With `work`, so many seconds of processor time of this thread are the limit too: on a busy machine people get the
    same evidence, a little later.
    """

    def __init__(self, budget: Budget, work: float | None = None) -> None:
        self.budget = budget
        self._deadline = None if budget.seconds is None else monotonic() + budget.seconds
        self._worked = None if work is None else thread_time() + work

    def share(self, work: float) -> "Deadline":
        """A clock for so many seconds of processor time at most, if there is a limit at all."""
        left = self.left()
        return self if left.seconds is None else Deadline(left, work)

    def limits(self, configurations: int) -> Limits:
        """What a search may still use: the time that is left, and at most this many configurations."""
        most = self.budget.configurations
        fewer = configurations if most is None else min(most, configurations)
        return Limits(self._seconds(), fewer, self.budget.bytes, self.budget.stop)

    def left(self) -> Budget:
        """What is left of the budget."""
        return replace(self.budget, seconds=self._seconds())

    def within(self, budget: Budget) -> Budget:
        """The given budget, with no more seconds than are left here."""
        left = self._seconds()
        if left is None or (budget.seconds is not None and budget.seconds < left):
            return budget
        return replace(budget, seconds=left)

    def spent(self) -> bool:
        """Whether the time is used up, or the check was cancelled."""
        return self.budget.cancelled or self._seconds() == 0

    @contextmanager
    def stopped(self) -> Iterator[None]:
        """Time that passes in this block is not taken from the budget: the caller has it."""
        begun = monotonic()
        yield
        if self._deadline is not None:
            self._deadline += monotonic() - begun

    def _seconds(self) -> float | None:
        left = [] if self._deadline is None else [self._deadline - monotonic()]
        left += [] if self._worked is None else [self._worked - thread_time()]
        return max(0.0, min(left)) if left else None


UNLIMITED: Final = Deadline(Budget(None, None, None))
"""A clock that never runs out."""
