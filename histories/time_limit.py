"""A cooperative time limit for reading a file, checked by the loops over its records."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from math import inf
from time import monotonic
from typing import Final, TypeVar

T = TypeVar("T")

BETWEEN_LOOKS: Final = 1000
"""The number of records between clock checks. A shorter file never times out."""

_END: Final = ContextVar("end of reading", default=inf)


class OutOfTimeError(Exception):
    """The time limit expired. This is not a HistoryError, which would mean that the field mapping does not fit."""


@contextmanager
def time_limit(seconds: float | None) -> Iterator[None]:
    """Make readers in this block raise OutOfTimeError after `seconds`."""
    token = _END.set(inf if seconds is None else monotonic() + seconds)
    try:
        yield
    finally:
        _END.reset(token)


def require_time(records: int) -> None:
    """Raise OutOfTimeError if the limit has expired, unless the record count is below `RECORDS_PER_CHECK`."""
    if records >= BETWEEN_LOOKS and monotonic() > _END.get():
        raise OutOfTimeError


def in_time(records: Iterable[T]) -> Iterator[T]:
    """Yield the records, checking the time limit periodically."""
    for count, record in enumerate(records):
        if not count % BETWEEN_LOOKS:
            require_time(count)
        yield record
