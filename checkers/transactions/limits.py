"""Time and step limits for the transaction checker."""

from collections.abc import Callable, Iterable, Iterator
from typing import Final, TypeVar

TRANSACTIONS_PER_CLOCK_READ: Final = 1000
"""The number of transactions between deadline checks. A shorter history is always read in full."""

T = TypeVar("T")


class TooLongError(Exception):
    """The work took too many steps, or too much time."""


def until_spent(items: Iterable[T], spent: Callable[[], bool]) -> Iterator[T]:
    """Yield the items, and raise TooLongError if a periodic call of `spent()` returns true."""
    for number, item in enumerate(items, 1):
        if not number % TRANSACTIONS_PER_CLOCK_READ and spent():
            raise TooLongError
        yield item
