"""An anomaly that is to be put into words, with all that may be said about it."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from splitbrain.histories.operation import Operation, Value

from ..formatting.implied_values import installs, observed_value, refused
from ..formatting.times import TimeFormat

MOST_OBSERVERS: Final = 30
"""How many operations of the evidence are compared in what they observed: all, unless it is unusually large."""


@dataclass(frozen=True)
class AnomalyContext:
    """An anomaly to be put into words.

    `scope` is every operation of the history on the key of the evidence, `constraints` how many operations of the
    evidence cannot be put in order, `answers` what they allow the culprit to have answered.
    """

    anomaly: str
    key: Value
    operations: tuple[Operation, ...]
    culprit: Operation | None
    constraints: int
    scope: Sequence[Operation]
    clock: TimeFormat
    answers: tuple[str, ...] = ()
    has_tags: bool = False
    """Whether the model is an object store, whose gets answer more than the written value."""
    refusals: tuple[Operation, ...] = ()
    """The refused writes of a register, each of which would explain the culprit's answer."""
    elsewhere: Operation | None = None
    """The write of the culprit's value to another key."""

    def observers(self) -> tuple[Operation, ...]:
        """The evidence's operations that observed a value, the culprit first, then the last ones called."""
        seen = [operation for operation in reversed(self.operations) if observed_value(operation)]
        return tuple(sorted(seen, key=lambda operation: operation is not self.culprit))[:MOST_OBSERVERS]

    def may_install(self, value: Value) -> list[Operation]:
        """Every operation that may have left the key with `value`: the refused ones are not among them."""
        return [operation for operation in self.try_to_install(value) if not refused(operation)]

    def try_to_install(self, value: Value) -> list[Operation]:
        """Every operation that would leave the key with `value`, refused or not."""
        return [operation for operation in self.scope if installs(operation, value)]
