"""Marks a test that is to be called with many seeds: by the plug-in for pytest (pytest_plugin.py), or in subtests."""

from collections.abc import Callable, Iterable
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any, Final, TypeVar, cast

from ...errors import UsageError

F = TypeVar("F", bound=Callable[..., object])

SEEDS: Final = "_splitbrain_seeds"
"""The attribute of a function that says with which seeds it is to be called."""


def seeds(chosen: int | Iterable[int]) -> Callable[[F], F]:
    """Have pytest call a function with each `seed`, as so many tests: those from 0 to `chosen` - 1, or those named.

    A method of a `unittest.TestCase` stays one test, with a subtest for each seed.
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


def _as_method(function: F) -> F:
    """The method, which tries all seeds itself if it is called without one: unittest does not know of them."""

    @wraps(function)
    def each(self: Any, *args: Any, **named: Any) -> object:
        if args or named or not hasattr(self, "subTest"):
            return function(self, *args, **named)
        for seed in getattr(each, SEEDS):
            with self.subTest(seed=seed):
                function(self, seed=seed)
        return None

    @wraps(function)
    async def each_awaited(self: Any, *args: Any, **named: Any) -> object:
        if args or named or not hasattr(self, "subTest"):
            return await cast("Any", function(self, *args, **named))
        for seed in getattr(each_awaited, SEEDS):
            with self.subTest(seed=seed):
                await cast("Any", function(self, seed=seed))
        return None

    return cast("F", each_awaited if iscoroutinefunction(function) else each)
