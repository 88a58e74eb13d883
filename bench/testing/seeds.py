"""The `@seeds` decorator, which runs a test once per seed through pytest_plugin.py or as unittest subtests."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any, Final, NamedTuple, cast
lazy from unittest import SkipTest

from splitbrain.errors import UsageError

lazy from .quota import quota_failure

SEEDS: Final = "_splitbrain_seeds"
"""The function attribute that holds a test's seeds."""
NOTE: Final = "Splitbrain note: "
"""The start of a line that `verify` prints about a test that passes. The plug-in shows it although it was captured."""
CAVEAT: Final = "Splitbrain caveat "
"""The same for a caveat, followed by `CODE: TEXT`. The plug-in shows each code once per test function."""
UNRECOVERED: Final = "Splitbrain: this run did not recover"
"""The line for a run that its declaration excuses. The plug-in counts these for each test function."""
_SKIPPED_RUN: Final = "_splitbrain_skipped_run"


class InterruptedFailureError(AssertionError):
    """A test has failed, and the user did not wait for its explanation. pytest ends after this test."""


def seeds[F: Callable[..., object]](chosen: int | Iterable[int]) -> Callable[[F], F]:
    """Make pytest run a test once for each seed. A `unittest.TestCase` method gets subtests instead.

    >>> @seeds(20)
    ... def test_raft(seed):
    ...     verify("raft", seed=seed, time="1s")
    >>> test_raft(seed=3)

    The test fails if `verify` skips too many of its seeds: see docs/reference/results.md#how-a-command-is-decided.

    Args:
        chosen: The number of seeds, starting at 0, or a list of seeds.
    """
    values: range | tuple[int, ...] = ()
    if isinstance(chosen, int):
        values = range(chosen)
    elif isinstance(chosen, Iterable):
        values = tuple(chosen)
    if not values or not all(isinstance(seed, int) for seed in values):
        raise UsageError(
            f"seeds() takes the number of seeds, as in @splitbrain.seeds(200), or a list, not {chosen!r:.80}"
        )

    def mark(function: F) -> F:
        setattr(function, SEEDS, values)
        scope = function.__qualname__.rpartition(".")[0]  # the class, if the function is a method
        return _as_method(function) if scope and not scope.endswith("<locals>") else function

    return mark


class SkippedRun(NamedTuple):
    """An inconclusive run that `verify` has skipped. pytest-xdist sends it between processes as a plain tuple."""

    message: str
    grade: str = "unknown"
    reason_code: str = ""
    is_unrecovered: bool = False

    def as_exception(self) -> Exception:
        error = SkipTest(self.message)
        vars(error)[_SKIPPED_RUN] = self
        return error


def skipped_run(error: BaseException) -> SkippedRun | None:
    """Return the inconclusive run that `error` skips. Another skip, say for a missing program, has none."""
    run = getattr(error, _SKIPPED_RUN, None)
    return run if isinstance(run, SkippedRun) else None


class _Subtests:
    """The seeds of a method of unittest. Skips are reported last, because some runners end a test at the first one."""

    def __init__(self, case: Any) -> None:
        self._case = case
        self._tried = 0
        self._skipped: list[tuple[int, SkippedRun]] = []

    @contextmanager
    def of(self, seed: int) -> Iterator[None]:
        self._tried += 1
        with self._case.subTest(seed=seed):
            try:
                yield
            except Exception as error:
                if (run := skipped_run(error)) is None:
                    raise
                self._skipped.append((seed, run))

    def close(self) -> None:
        __tracebackhide__ = True
        skipped = [run for _, run in self._skipped]
        if message := quota_failure(self._tried - len(skipped), skipped):
            raise AssertionError(message)
        for seed, skip in self._skipped:
            with self._case.subTest(seed=seed):
                raise skip.as_exception()


def _as_method[F: Callable[..., object]](function: F) -> F:
    """Wrap a method to run all seeds as subtests when unittest calls it without a seed."""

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
