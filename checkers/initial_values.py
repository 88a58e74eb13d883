"""Supports initial values for checkers that have no model.

For example, a set that starts as [1, 2] is checked as if `add 1` and `add 2` had completed before the first event.
"""

from collections.abc import Iterator
from typing import Final

from msgspec import Struct

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.initial import initial_value_of
from splitbrain.histories.operation import Operation

from .checker import Budget, Checker
from .models.initial_values import elements
from .signatures import Signatures, signatures_of
from .transactions import EVERY
from .verdict import Verdict

_COLLECTIONS: Final = {"set-full": "add", "converged-set": "add", "total-queue": "enqueue"}
"""The checkers whose initial value is a list, each with the operation that inserts an element."""
_COUNTERS: Final = ("counter", "converged-counter")
"""The checkers whose initial value is a number."""


def checker_with_initial_values(checker: Checker, history: History) -> Checker:
    """Adapt the checker so that objects start with `history.initial`. Raise UsageError if it cannot support that."""
    if checker.name in (*EVERY, "stats", "availability"):  # EVERY has the names of the isolation levels.
        return checker  # Transaction checkers read the initial values from the history.
    if checker.name not in (*_COLLECTIONS, *_COUNTERS):
        raise UsageError(f"the checker {checker.name} does not accept initial values")
    return _CheckerWithSetup(checker, tuple(_setup_operations(checker.name, history)))


def _setup_operations(name: str, history: History) -> Iterator[Operation]:
    """Yield synthetic operations that establish the initial values before the history begins. Their index is -1."""
    for key in history.by_key():
        value = initial_value_of(history.initial, key)
        if name in _COUNTERS and type(value) is not int and value is not None:
            raise UsageError("the initial value of a counter must be an integer")
        inputs = (value or 0,) if name in _COUNTERS else elements(name, value)
        for each in inputs:
            f = _COLLECTIONS.get(name, "add")
            yield Operation(index=-1, process=-1, f=f, key=key, input=each, outcome="ok", call=-2, return_=-1)


class _CheckerWithSetup(Struct, frozen=True):
    """Wraps a checker, and prepends the operations in `setup` to the history."""

    checker: Checker
    setup: tuple[Operation, ...]

    @property
    def name(self) -> str:
        return self.checker.name

    def signatures(self, history: History) -> Signatures | None:
        return signatures_of(self.checker, history)

    def check(self, history: History, budget: Budget) -> Verdict:
        return self.checker.check(history.with_operations((*self.setup, *history)), budget)
