"""The fault `patient-clients`: operations outlast their timeout, and must be answered after the heal.

A client that gives up is replaced by a fresh one, which hides a retry that never comes or is never answered.
"""

from collections import Counter

from splitbrain.histories.event import Invocation
from splitbrain.support.units import SECOND


class Patience:
    """The `units` of this family that are in force, and the operations that are `overdue` under them.

    `counts` are the numbers of such operations by unit. `unanswered` is the first that got no answer in the end.
    """

    def __init__(self) -> None:
        self.units: set[int] = set()
        self.overdue: set[int] = set()
        self.counts = Counter[int]()
        self.unanswered: Invocation | None = None

    def waits_for(self, operation: int) -> bool:
        """An operation has reached its timeout in the fault phase. Returns whether its client goes on waiting."""
        if self.units:
            self.overdue.add(operation)
            self.counts.update(self.units)
        return bool(self.units)

    def given_up(self, op: Invocation) -> None:
        """An operation has had all its time after the heal."""
        if op.operation in self.overdue and self.unanswered is None:
            self.unanswered = op

    def sentence(self, bound: int) -> str:
        """The failure in words, "" if there is none."""
        op = self.unanswered
        if op is None:
            return ""
        return f"client {op.node}: a {op.f} from before the heal got no answer within {bound / SECOND:g} s of the heal"
