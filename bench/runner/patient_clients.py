"""The fault `patient-clients`: operations outlast their timeout, and must be answered after the heal.

A client that gives up is replaced by a fresh one, which hides a retry that never comes or is never answered. It also
hides a wrong answer that comes late. So where no answer is promised, some clients still wait for a longer `timeout`.
"""

from collections import Counter

from splitbrain.histories.event import Invocation
from splitbrain.support.units import SECOND

from .controllers.plan_clock import NEVER


class ExtendedTimeouts:
    """The `units` of this family that are in force, each with its `timeout`, or 0 if clients wait for ever.

    `counts` are the numbers of awaited operations by unit. Those that are `overdue` must be answered, and `unanswered`
    is the first that got no answer in the end.
    """

    def __init__(self) -> None:
        self.units: dict[int, int] = {}
        self.overdue: set[int] = set()
        self.counts = Counter[int]()
        self.unanswered: Invocation | None = None

    def deadline(self, thread: int, op: Invocation, now: int) -> int | None:
        """An operation has reached its timeout in the fault phase. Returns until when its client waits, if it does."""
        if not self.units:
            return None
        if not all(self.units.values()):
            self.overdue.add(op.operation)
            self.counts.update(self.units.keys())
            return NEVER
        # The other clients give up, or all would wait for the same server, and none would find its successor.
        longer = op.time + max(self.units.values())
        if thread % 2 or longer <= now:
            return None
        self.counts.update(self.units.keys())
        return longer

    def given_up(self, op: Invocation) -> None:
        """An operation has had all its time after the heal."""
        if op.operation in self.overdue and self.unanswered is None:
            self.unanswered = op

    def sentence(self, bound: int) -> str:
        """The failure in words, "" if there is none."""
        op = self.unanswered
        if op is None:
            return ""
        return f"client {op.node}: a pending {op.f} got no response within {bound / SECOND:g} s after the faults ended"
