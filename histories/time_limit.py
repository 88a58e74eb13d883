"""A cooperative time limit for reading a file, checked by the loops over its records."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from math import inf
from typing import Final

from splitbrain.support.real_time import monotonic

RECORDS_PER_CHECK: Final = 1000
"""The number of records between clock checks. A shorter file never times out."""

_DEADLINE: Final = ContextVar("end of reading", default=inf)


class OutOfTimeError(Exception):
    """The time limit expired. This is not a HistoryError, which would mean that the field mapping does not fit."""


@contextmanager
def time_limit(seconds: float | None) -> Iterator[None]:
    """Make readers in this block raise OutOfTimeError after `seconds`."""
    token = _DEADLINE.set(inf if seconds is None else monotonic() + seconds)
    try:
        yield
    finally:
        _DEADLINE.reset(token)


def check_deadline(records: int) -> None:
    """Raise OutOfTimeError if the limit has expired, unless the record count is below `RECORDS_PER_CHECK`."""
    if records >= RECORDS_PER_CHECK and monotonic() > _DEADLINE.get():
        raise OutOfTimeError


def with_deadline_checks[T](records: Iterable[T]) -> Iterator[T]:
    """Yield the records, checking the time limit periodically."""
    for count, record in enumerate(records):
        if not count % RECORDS_PER_CHECK:
            check_deadline(count)
        yield record
