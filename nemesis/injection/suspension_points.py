"""Stall points: the places in a server's code at which one thread can stand while the others go on."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cached_property
from os.path import commonprefix
from typing import Final, NamedTuple

from splitbrain.support.lists import listed

STALL: Final = "stall"
"""The kind of these sites, and the family of their fault."""
NEVER: Final = (1 << 63) - 1
LOOKED_UP, NAMED = 12, 3
"""Of the points that other threads have passed, so many are looked up in the source, and so many names are told."""


@dataclass(frozen=True, kw_only=True, eq=False)
class SuspensionPoint:
    """A `Point`. Its site has no address and no line, so it survives most changes of the program."""

    symbol: str
    """That of its function; "" at a system call."""
    step: str
    """Such as: before pthread_mutex_lock #2."""
    is_plain: bool = False
    """Whether the step is not known to synchronize."""
    is_standard: bool = False
    """Whether the function belongs to the standard library."""
    in_source: Callable[[], str]
    """Gives its `place` with the names and lines of the source code. That is slow, and so is the next."""
    function: Callable[[], str]
    """Gives the name of its function or system call."""

    @cached_property
    def site(self) -> str:
        return f"{STALL}: {self.operation}"

    @property
    def operation(self) -> str:
        return f"in {self.symbol}, {self.step}" if self.symbol else self.step

    @property
    def place(self) -> str:
        return self.operation


class SuspensionDecision(NamedTuple):
    """The answer to a thread at a point (`StallAnswer` in the tracer). Times are nanoseconds of the server's clock."""

    stands: int = 0
    rests_until: int = NEVER
    unit: int = 0
    watches: bool = False


def meanwhile(standing: SuspensionPoint, passed: Iterable[SuspensionPoint]) -> str:
    """Such as: ran `store`. Functions come first whose names begin like that of the standing one."""

    def distance(point: SuspensionPoint) -> tuple[int, ...]:
        shared = len(commonprefix([point.symbol, standing.symbol]))  # noqa: RUF071
        return not point.symbol, point.is_plain, point.is_standard, -shared

    nearest = sorted(passed, key=distance)[:LOOKED_UP]
    in_code = [each for each in nearest if each.symbol and distance(each)[:3] == distance(nearest[0])[:3]]
    names = [f"`{name}`" for name in dict.fromkeys(each.function() for each in in_code or nearest)][:NAMED]
    return f"{'ran' if in_code else 'called'} {listed(names)}" if names else ""
