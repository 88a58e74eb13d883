"""A cooperative time limit for the checkers that make passes over a history in Python.

    with time_limit(clock.spent):
        for operation in in_time(operations):   # raises TooLongError once the time is up
            ...

The limit is a context variable, so the passes need no extra argument. Outside of `time_limit`, they never time out.
All loops share one step count, so many short loops are limited like one long loop.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, replace
from functools import wraps
from typing import Final

from splitbrain.histories.history import History
from splitbrain.support.advice import TIME_OPTION

from .checker import Budget, Checker
from .linearizability.remaining_budget import Deadline
from .verdict import Validity, Verdict

STEPS_PER_CLOCK_READ: Final = 1000
"""The number of loop iterations between two reads of the clock. A check with fewer never times out."""


class TooLongError(Exception):
    """The work took too many steps, or too much time."""


@dataclass(slots=True)
class TimeLimit:
    """`spent()` returns whether the time is up. `was_reached` says whether that has ended a loop."""

    spent: Callable[[], bool]
    steps_left: int
    was_reached: bool = False

    def read_clock(self) -> None:
        """Raise TooLongError if the time is up. Every later step then does too."""
        if self.spent():
            self.was_reached = True
            raise TooLongError
        self.steps_left = STEPS_PER_CLOCK_READ


_LIMIT: Final = ContextVar[TimeLimit | None]("time limit of a check", default=None)


@contextmanager
def time_limit(spent: Callable[[], bool]) -> Iterator[TimeLimit]:
    """Limit the loops in this block. An enclosing limit stays in force."""
    outer = _LIMIT.get()
    limit = TimeLimit(spent if outer is None else lambda: spent() or outer.spent(), STEPS_PER_CLOCK_READ)
    token = _LIMIT.set(limit)
    try:
        yield limit
    finally:
        _LIMIT.reset(token)


def in_time[T](items: Iterable[T]) -> Iterator[T]:
    """Yield the items, each as one step. Raise TooLongError once the time is up."""
    limit = _LIMIT.get()
    if limit is None:
        yield from items
        return
    for item in items:
        limit.steps_left -= 1
        if limit.steps_left <= 0:
            limit.read_clock()
        yield item


def count_steps(steps: int) -> None:
    """Count work that is not a loop over items. Raise TooLongError once the time is up."""
    if limit := _LIMIT.get():
        limit.steps_left -= steps
        if limit.steps_left <= 0:
            limit.read_clock()


def while_time_lasts[T](items: Iterable[T]) -> Iterator[T]:
    """Like `in_time`, but end early instead of raising, so that the violations found so far are kept.

    Skipping an item must never cause a violation. If it can hide one, the check needs `time_limited`.
    """
    with suppress(TooLongError):
        yield from in_time(items)


def time_limited[C: Checker](check: Callable[[C, History, Budget], Verdict]) -> Callable[[C, History, Budget], Verdict]:
    """Decorate a `check` method, so that its loops obey the budget. A check that is cut short is never valid."""

    @wraps(check)
    def limited_check(checker: C, history: History, budget: Budget) -> Verdict:
        with time_limit(Deadline(budget).spent) as limit, suppress(TooLongError):
            verdict = check(checker, history, budget)
            if not limit.was_reached:
                return verdict
            if verdict.validity is Validity.INVALID:
                return replace(verdict, reason=f"{verdict.reason}; the time ran out, so there may be more")
        return Verdict(checker.name, Validity.UNKNOWN, f"the time limit was reached: increase {TIME_OPTION}")

    return limited_check
