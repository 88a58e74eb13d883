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


class InterruptedFailureError(AssertionError):
    """A test has failed, and the user did not wait for its explanation. pytest ends after this test."""


def seeds[F: Callable[..., object]](chosen: int | Iterable[int]) -> Callable[[F], F]:
    """Make pytest run a test once for each seed. A `unittest.TestCase` method gets subtests instead.

    >>> @seeds(20)
    ... def test_raft(seed):
    ...     verify("raft", seed=seed, time="1s")
    >>> test_raft(seed=3)

    The test fails if its seeds together test too little: see docs/reference/results.md#how-a-command-is-decided.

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


class SeedRun(NamedTuple):
    """A run that `verify` has passed or skipped. pytest-xdist sends it between processes as a plain tuple."""

    system: str
    grade: str
    reason_code: str = ""
    skip_reason: str = ""
    counts: bytes = b"{}"
    """Its `RunCounts`, as JSON."""


_open_seeds: list[list[SeedRun]] = []


@contextmanager
def collecting(runs: list[SeedRun]) -> Iterator[None]:
    """Run one of a test's seeds. `verify` adds its runs to the list, and may skip an inconclusive one."""
    _open_seeds.append(runs)
    try:
        yield
    finally:
        _open_seeds.pop()


def add_to_series(run: SeedRun) -> bool:
    """Count a run with the other seeds of its test. Return False if the test has no seeds."""
    if _open_seeds:
        _open_seeds[-1].append(run)
    return bool(_open_seeds)


class _Subtests:
    """The seeds of a method of unittest. Skips are reported last, because some runners end a test at the first one."""

    def __init__(self, case: Any) -> None:
        self._case = case
        self._tried = 0
        self._runs: list[SeedRun] = []
        self._skipped: list[tuple[int, SkipTest]] = []

    @contextmanager
    def of(self, seed: int) -> Iterator[None]:
        self._tried += 1
        earlier_count = len(self._runs)
        with self._case.subTest(seed=seed), collecting(self._runs):
            try:
                yield
            except SkipTest as skip:
                if not any(run.skip_reason for run in self._runs[earlier_count:]):
                    raise  # It has another reason, such as a missing program.
                self._skipped.append((seed, skip))

    def close(self) -> None:
        __tracebackhide__ = True
        if message := quota_failure(self._tried - len(self._skipped), self._runs):
            raise AssertionError(message)
        for seed, skip in self._skipped:
            with self._case.subTest(seed=seed):
                raise skip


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
