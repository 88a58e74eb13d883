"""The time limit for reading a file. The loops over its records look at it."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from math import inf
from time import monotonic
from typing import Final, TypeVar

T = TypeVar("T")

BETWEEN_LOOKS: Final = 1000
"""How many records are handled between two looks at the clock. So a shorter file is always read."""

_END: Final = ContextVar("end of reading", default=inf)


class OutOfTimeError(Exception):
    """The time was used up. It is no HistoryError, which would mean that the file does not allow the reading."""


@contextmanager
def time_limit(seconds: float | None) -> Iterator[None]:
    """Readers in this block raise OutOfTimeError after so many seconds."""
    before = _END.set(inf if seconds is None else monotonic() + seconds)
    try:
        yield
    finally:
        _END.reset(before)


def require_time(records: int) -> None:
    """Raises OutOfTimeError if there is no time for a pass over so many records."""
    if records >= BETWEEN_LOOKS and monotonic() > _END.get():
        raise OutOfTimeError


def in_time(records: Iterable[T]) -> Iterator[T]:
    """The records, as long as there is time."""
    for count, record in enumerate(records):
        if not count % BETWEEN_LOOKS:
            require_time(count)
        yield record
