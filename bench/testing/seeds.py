"""Marks a test that is to be called with many seeds: by the plug-in for pytest (pytest_plugin.py), or in subtests."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any, Final, TypeVar, cast

from splitbrain.errors import UsageError

F = TypeVar("F", bound=Callable[..., object])

SEEDS: Final = "_splitbrain_seeds"
"""The attribute of a function that says with which seeds it is to be called."""
EMPTY: Final = ("vacuous", "inert")
"""The grades of runs that prove nothing."""
NOTE: Final = "Splitbrain note: "
"""The start of a line that `verify` prints about a test that passes. The plug-in shows it although it was captured."""
CAVEAT: Final = "Splitbrain caveat "
"""The same for a caveat, followed by `CODE: TEXT`. The plug-in shows each code once per test function."""


class InterruptedFailureError(AssertionError):
    """A test has failed, and the user did not wait for its explanation. pytest ends after this test."""


def seeds(chosen: int | Iterable[int]) -> Callable[[F], F]:
    """Decorate a test function that has a `seed` parameter, so that pytest runs it once for each seed.

    A method of a `unittest.TestCase` stays one test, with a subtest for each seed. The test fails if `verify` skips all
    of its seeds.

    Args:
        chosen: The number of seeds, starting at 0, or a list of seeds.
    """
    found = range(chosen) if isinstance(chosen, int) else tuple(chosen) if isinstance(chosen, Iterable) else ()
    if not found or not all(isinstance(seed, int) for seed in found):
        raise UsageError(
            f"seeds() takes the number of seeds, as in @splitbrain.seeds(200), or a list, not {chosen!r:.80}"
        )

    def mark(function: F) -> F:
        setattr(function, SEEDS, found)
        scope = function.__qualname__.rpartition(".")[0]
        return _as_method(function) if scope and not scope.endswith("<locals>") else function

    return mark


def inconclusive(reason: str) -> Exception:
    """The `SkipTest` that `verify` raises for an inconclusive run."""
    from unittest import SkipTest  # The pytest plug-in imports this module at startup.

    error = SkipTest(f"inconclusive: {reason}")
    vars(error)["is_inconclusive"] = True
    return error


def proved_nothing(error: BaseException) -> bool:
    """Whether this is how `verify` skips a run. A skip for another reason, such as a missing program, is not."""
    return getattr(error, "is_inconclusive", False)


def all_skipped(count: int, reason: str) -> str:
    """The failure of a test of which so many seeds were tried, and skipped; the last one for this reason."""
    which = "the only seed that was tried" if count == 1 else f"all {count} seeds that were tried"
    return f"this test is inconclusive: {which} had to be skipped\n  {reason}"


class _Subtests:
    """The seeds of a method of unittest. Skips are reported last, because some runners end a test at the first one."""

    def __init__(self, case: Any) -> None:
        self._case = case
        self._tried = 0
        self._skipped: list[tuple[int, Exception]] = []

    @contextmanager
    def of(self, seed: int) -> Iterator[None]:
        self._tried += 1
        with self._case.subTest(seed=seed):
            try:
                yield
            except Exception as error:
                if not proved_nothing(error):
                    raise
                self._skipped.append((seed, error))

    def close(self) -> None:
        __tracebackhide__ = True
        if len(self._skipped) == self._tried:
            raise AssertionError(all_skipped(self._tried, str(self._skipped[-1][1])))
        for seed, skip in self._skipped:
            with self._case.subTest(seed=seed):
                raise skip


def _as_method(function: F) -> F:
    """The method, which tries all seeds itself if it is called without one: unittest does not know of them."""

    @wraps(function)
    def each(self: Any, *args: Any, **named: Any) -> object:
        if args or named or not hasattr(self, "subTest"):
            return function(self, *args, **named)
        subtests = _Subtests(self)
        for seed in getattr(each, SEEDS):
            with subtests.of(seed):
                function(self, seed=seed)
        subtests.close()
        return None

    @wraps(function)
    async def each_awaited(self: Any, *args: Any, **named: Any) -> object:
        if args or named or not hasattr(self, "subTest"):
            return await cast("Any", function(self, *args, **named))
        subtests = _Subtests(self)
        for seed in getattr(each_awaited, SEEDS):
            with subtests.of(seed):
                await cast("Any", function(self, seed=seed))
        subtests.close()
        return None

    return cast("F", each_awaited if iscoroutinefunction(function) else each)
