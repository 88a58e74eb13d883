"""A cooperative time limit for the Python loops that read a file or check a history.

    with time_limit(deadline_after(5)):
        for operation in in_time(operations):   # raises OutOfTimeError once the time is up
            ...

The limit is a context variable, so the loops need no extra argument. Outside of `time_limit`, they never time out.

A checker's loops share one step count, so many short loops are limited like one long loop. A reader counts the records
of its file instead, so that a short file never times out, however many passes it takes.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from math import inf
from typing import Final

from .real_time import monotonic

STEPS_PER_CLOCK_READ: Final = 1000
"""The number of steps or records between two reads of the clock. Work with fewer never times out."""


class OutOfTimeError(Exception):
    """The work has used up its time, or a step limit that stands in for it.

    This is not a HistoryError, which a reader's caller would take to mean that the field mapping does not fit.
    """


class TimeLimit:
    """`spent()` returns whether the time is up. `was_reached` says whether that has ended a loop."""

    def __init__(self, spent: Callable[[], bool]) -> None:
        self.spent = spent
        self.steps_left = STEPS_PER_CLOCK_READ
        self.was_reached = False

    def read_clock(self) -> None:
        """Raise OutOfTimeError if the time is up. If a step has caused this read, every later step then does too."""
        if self.spent():
            self.was_reached = True
            raise OutOfTimeError
        self.steps_left = STEPS_PER_CLOCK_READ


_LIMIT: Final = ContextVar[TimeLimit | None]("time limit", default=None)


def deadline_after(seconds: float | None) -> Callable[[], bool]:
    """Return a function that says whether this many seconds have passed. None means never."""
    end = inf if seconds is None else monotonic() + seconds
    return lambda: monotonic() >= end


@contextmanager
def time_limit(spent: Callable[[], bool]) -> Iterator[TimeLimit]:
    """Limit the loops in this block. An enclosing limit stays in force."""
    outer = _LIMIT.get()
    limit = TimeLimit(spent if outer is None else lambda: spent() or outer.spent())
    token = _LIMIT.set(limit)
    try:
        yield limit
    finally:
        _LIMIT.reset(token)


def in_time[T](items: Iterable[T]) -> Iterator[T]:
    """Yield the items, each as one step. Raise OutOfTimeError once the time is up."""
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
    """Count work that is not a loop over items. Raise OutOfTimeError once the time is up."""
    if limit := _LIMIT.get():
        limit.steps_left -= steps
        if limit.steps_left <= 0:
            limit.read_clock()


def while_time_lasts[T](items: Iterable[T]) -> Iterator[T]:
    """Like `in_time`, but end early instead of raising, so that the violations found so far are kept.

    Skipping an item must never cause a violation. If it can hide one, the check needs `time_limited`
    (checkers/checker.py). A reader must not use this, because a part of a history can have any verdict.
    """
    with suppress(OutOfTimeError):
        yield from in_time(items)


def check_deadline(records: int) -> None:
    """Raise OutOfTimeError if the time is up, unless the file has fewer than `STEPS_PER_CLOCK_READ` records."""
    if records >= STEPS_PER_CLOCK_READ and (limit := _LIMIT.get()):
        limit.read_clock()


def with_deadline_checks[T](records: Iterable[T]) -> Iterator[T]:
    """Yield the records of a file, and call `check_deadline` periodically."""
    for count, record in enumerate(records):
        if not count % STEPS_PER_CLOCK_READ:
            check_deadline(count)
        yield record
