"""The facts from which an anomaly's message is built."""

from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from splitbrain.checkers.verdict import VanishedWrite
from splitbrain.histories.operation import Operation, Value

from ..formatting.implied_values import installs, observed_value, refused
from ..formatting.text import either, format_key
from ..formatting.times import TimeFormat

MAX_OBSERVERS: Final = 30
"""The maximum number of operations whose observed values are compared. Few counterexamples have more."""


class AnomalyContext(Struct, frozen=True):
    """An anomaly with its counterexample.

    Attributes:
        operations: The operations of the counterexample.
        culprit: The operation whose response is reported as wrong.
        constraints: The number of operations that together have no linearization.
        scope: The history's operations on the key. For a register, only the ones that involve the counterexample's
            values.
        valid_responses: The responses that would have been valid for the culprit, as text.
    """

    anomaly: str
    key: Value
    operations: tuple[Operation, ...]
    culprit: Operation | None
    constraints: int
    scope: Sequence[Operation]
    clock: TimeFormat
    valid_responses: tuple[str, ...] = ()
    example_response: str = ""
    """One valid response, if there are too many for `valid_responses`."""
    has_tags: bool = False
    """Whether the model is an object store, whose gets return a tag as well as the value."""
    refusals: tuple[Operation, ...] = ()
    """The failed register writes, each of which would explain the culprit's response if it took effect."""
    elsewhere: Operation | None = None
    """The write of the culprit's value to another key."""
    vanished: VanishedWrite | None = None

    @property
    def expected(self) -> str:
        """The culprit's valid responses, as in `1 or 2`, or else an example. It is "" if none is known."""
        if self.valid_responses:
            return either(self.valid_responses)
        return f"a result such as {either([self.example_response])}" if self.example_response else ""

    def key_text(self, before: str = " ", after: str = "") -> str:
        return "" if self.key is None else before + format_key(self.key) + after

    def time_text(self, operation: Operation) -> str:
        """Return the completion time with a leading space, as in ` at 1.204 s`, or "" if it is unknown."""
        return self.clock.when(operation.completed)

    def observers(self) -> tuple[Operation, ...]:
        """Return the counterexample's operations that observed a value: the culprit, then the latest first."""
        seen = [operation for operation in reversed(self.operations) if observed_value(operation)]
        return tuple(sorted(seen, key=lambda operation: operation is not self.culprit))[:MAX_OBSERVERS]

    def may_install(self, value: Value) -> list[Operation]:
        """Return the operations that may have set the key to `value`, excluding rejected ones."""
        return [operation for operation in self.try_to_install(value) if not refused(operation)]

    def try_to_install(self, value: Value) -> list[Operation]:
        """Return the operations that would set the key to `value`, including rejected ones."""
        return [operation for operation in self.scope if installs(operation, value)]
