"""Tracks the remaining budget, which all steps of a check share.

A `Budget` allows seconds, configurations (search states) and bytes; None means unlimited. Only the time is used up:
each search gets the other two in full. `Limits` is the form that engines take, whose time runs from its creation.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from time import thread_time
from typing import Final

from splitbrain.support.real_time import monotonic

from ..checker import Budget
from .engines.meter import Limits

STEPS_PER_CLOCK_READ: Final = 32
"""Number of Python search steps between clock reads. A clock read costs about as much as a step."""


class Deadline:
    """Counts down a budget's time, starting at creation.

    `work` also limits this thread's CPU time, in seconds. A busy machine then finds the same counterexample, only
    later.
    """

    def __init__(self, budget: Budget, work: float | None = None) -> None:
        self.budget = budget
        self._deadline = None if budget.seconds is None else monotonic() + budget.seconds
        self._cpu_deadline = None if work is None else thread_time() + work

    def share(self, work: float) -> Deadline:
        """Return a deadline that also expires after `work` CPU seconds. An unlimited deadline stays unlimited."""
        left = self.left()
        return self if left.seconds is None else Deadline(left, work)

    def limits(self, configurations: int) -> Limits:
        """Return search limits with the remaining time, and at most this many configurations."""
        maximum = self.budget.configurations
        capped = configurations if maximum is None else min(maximum, configurations)
        return Limits(self._remaining_seconds(), capped, self.budget.bytes, self.budget.stop)

    def left(self) -> Budget:
        """Return the remaining budget."""
        return replace(self.budget, seconds=self._remaining_seconds())

    def within(self, budget: Budget) -> Budget:
        """Return `budget` with its time capped at the remaining time."""
        left = self._remaining_seconds()
        if left is None or (budget.seconds is not None and budget.seconds < left):
            return budget
        return replace(budget, seconds=left)

    def spent(self) -> bool:
        """Return whether the time has run out or the check was cancelled."""
        return self.budget.cancelled or self._remaining_seconds() == 0

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Pause the wall-clock countdown, for example while the caller handles a yielded verdict."""
        begun = monotonic()
        yield
        if self._deadline is not None:
            self._deadline += monotonic() - begun

    def _remaining_seconds(self) -> float | None:
        left = [] if self._deadline is None else [self._deadline - monotonic()]
        left += [] if self._cpu_deadline is None else [self._cpu_deadline - thread_time()]
        return max(0.0, min(left)) if left else None


UNLIMITED: Final = Deadline(Budget(None, None, None))
"""A deadline that never expires."""
