"""The `patient-clients` fault: operations outlive their timeout, and must complete after the faults end.

A client that gives up is replaced, which hides a retry that is never sent or never gets a response. It also hides a
late incorrect response. So even without a liveness guarantee, some clients wait for a longer `timeout`.
"""

from collections import Counter

from splitbrain.histories.event import Invocation
from splitbrain.support.units import NEVER, SECOND


class ExtendedTimeouts:
    """Tracks the operations whose timeouts are extended.

    Attributes:
        units: The timeout of each active fault of this type, by id. With 0, clients wait indefinitely.
        overdue: The operations that wait indefinitely, and must complete after the faults end.
        counts: The number of extended operations, by fault id.
        first_timed_out: The first overdue operation that never got a response.
    """

    def __init__(self) -> None:
        self.units: dict[int, int] = {}
        self.overdue: set[int] = set()
        self.counts = Counter[int]()
        self.first_timed_out: Invocation | None = None

    def deadline(self, thread: int, op: Invocation, now: int) -> int | None:
        """Return the extended deadline of an operation that has timed out, or None if its client gives up."""
        if not self.units:
            return None
        if not all(self.units.values()):  # Some fault has the timeout 0.
            self.overdue.add(op.operation)
            self.counts.update(self.units.keys())
            return NEVER
        # The other clients give up, or all would wait for the same server, and none would find its successor.
        longer = op.time + max(self.units.values())
        if thread % 2 or longer <= now:  # Only even threads wait longer.
            return None
        self.counts.update(self.units.keys())
        return longer

    def record_timeout(self, op: Invocation) -> None:
        """Record that an operation timed out after the faults ended."""
        if op.operation in self.overdue and self.first_timed_out is None:
            self.first_timed_out = op

    def describe_failure(self, bound: int) -> str:
        """Describe the failure, or return "" if there is none."""
        op = self.first_timed_out
        if op is None:
            return ""
        return f"client {op.node}: a pending {op.f} got no response within {bound / SECOND:g} s after the faults ended"
