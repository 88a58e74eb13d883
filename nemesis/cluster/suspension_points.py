"""Stall points: the code locations at which one thread can be suspended while the others keep running."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cached_property
from typing import Final, NamedTuple

from splitbrain.support.lists import common_prefix_length, listed

STALL: Final = "stall"
"""The site kind of stall points, and the fault type that suspends a thread."""
NEVER: Final = (1 << 63) - 1
MAX_LOOKUPS, MAX_NAMES = 12, 3
"""How many of the points that other threads passed are looked up in the source, and how many names are reported."""


@dataclass(frozen=True, kw_only=True, eq=False)
class SuspensionPoint:
    """A `Point`. Its site has no address and no line, so it survives most changes of the program."""

    symbol: str
    """The symbol of the enclosing function, or "" at a system call."""
    step: str
    """Such as: before pthread_mutex_lock #2."""
    is_plain: bool = False
    """Whether the step is not known to synchronize."""
    is_standard: bool = False
    """Whether the function belongs to the standard library."""
    in_source: Callable[[], str]
    """Returns `description` with source names and line numbers. Like `function`, it is slow."""
    function: Callable[[], str]
    """Returns the name of the function or system call."""

    @cached_property
    def site(self) -> str:
        return f"{STALL}: {self.operation}"

    @property
    def operation(self) -> str:
        return f"in {self.symbol}, {self.step}" if self.symbol else self.step

    @property
    def description(self) -> str:
        return self.operation


class SuspensionDecision(NamedTuple):
    """The decision for a thread at a point (`SuspensionReply` in C++). Times are nanoseconds on the server's clock.

    Attributes:
        duration: How long the thread is suspended. With 0 it continues.
        rests_until: The tracer does not report this point again before this time.
        unit: The fault's id.
        watches: Whether all points are reported again at once, to show what the other threads do meanwhile.
    """

    duration: int = 0
    rests_until: int = NEVER
    unit: int = 0
    watches: bool = False


def describe_concurrent_activity(suspended: SuspensionPoint, passed: Iterable[SuspensionPoint]) -> str:
    """Describe what other threads did, as in: ran `store`. Prefer symbols that start like the suspended one."""

    def category(point: SuspensionPoint) -> tuple[bool, bool, bool]:
        """Sort key: functions before system calls, then synchronizing steps first, then the program's own code."""
        return not point.symbol, point.is_plain, point.is_standard

    def shared_prefix_length(point: SuspensionPoint) -> int:
        return common_prefix_length(point.symbol, suspended.symbol)

    nearest = sorted(passed, key=lambda point: (category(point), -shared_prefix_length(point)))[:MAX_LOOKUPS]
    # Name only the functions of the best category. If there are none, name the system calls.
    in_code = [point for point in nearest if point.symbol and category(point) == category(nearest[0])]
    functions = dict.fromkeys(point.function() for point in in_code or nearest)
    names = [f"`{name}`" for name in functions][:MAX_NAMES]
    verb = "ran" if in_code else "called"
    return f"{verb} {listed(names)}" if names else ""
