"""Ends work that takes too long."""

from collections.abc import Callable, Iterable, Iterator
from typing import Final, TypeVar

BETWEEN_LOOKS: Final = 1000
"""How many transactions are handled between two looks at the clock. A shorter history is always read in full."""

T = TypeVar("T")


class TooLongError(Exception):
    """The work took too many steps, or too much time."""


def until_spent(items: Iterable[T], spent: Callable[[], bool]) -> Iterator[T]:
    """The items. Raises TooLongError once `spent()`."""
    for number, item in enumerate(items, 1):
        if not number % BETWEEN_LOOKS and spent():
            raise TooLongError
        yield item
