"""Runs a model's step for pending operations, whose output is unknown."""

from collections.abc import Callable, Iterator
from typing import Any, NoReturn


class UnknownOutput:
    """The output of a pending operation, which could be any value.

    A step may compare it (`==`, `!=`) and test its truth. `outcomes` tries every consistent combination of results, so
    a step written for known outputs needs no change. Other uses raise TypeError or AttributeError, and `is` matches
    neither None nor True. Such steps must test `isinstance(output, UnknownOutput)` first.
    """

    __slots__ = ("_decision_count", "_decisions", "_different", "_truth", "_values")

    def __init__(self, answers: list[bool]) -> None:
        self._decisions = answers
        self._decision_count = 0
        self._values: list[Any] = []  # the value it turned out to be, if a comparison has settled that
        self._different: list[Any] = []
        self._truth: bool | None = None

    def __eq__(self, other: object) -> bool:
        if other is self:
            return True
        if self._values:
            return bool(self._values[0] == other)
        if any(other == value for value in self._different):
            return False
        if (self._truth is None or bool(other) == self._truth) and self._decide():
            self._values.append(other)
            return True
        self._different.append(other)
        return False

    def __bool__(self) -> bool:
        if self._values:
            return bool(self._values[0])
        if self._truth is None:
            self._truth = self._decide()
        return self._truth

    def __hash__(self) -> NoReturn:
        raise TypeError("the output of a pending operation is unknown and cannot be hashed or kept in a state")

    def __repr__(self) -> str:
        return "unknown"

    def _decide(self) -> bool:
        if self._decision_count == len(self._decisions):
            self._decisions.append(True)
        self._decision_count += 1
        return self._decisions[self._decision_count - 1]


def outcomes[Outcome](step: Callable[[Any, Any, Any], Outcome], state: Any, input: Any) -> Iterator[Outcome]:
    """Yield the result of `step` for each class of unknown outputs that it distinguishes.

    This is a depth-first search over the results of its tests on the output. For example, a step that evaluates `output
    == state` runs twice: once with True, and once with False.
    """
    decisions: list[bool] = []
    while True:
        yield step(state, input, UnknownOutput(decisions))
        while decisions and not decisions[-1]:
            decisions.pop()
        if not decisions:
            return
        decisions[-1] = False
