"""Measures how long it takes until an element that was added to a set is read at every node."""

from collections.abc import Hashable

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND


class PropagationLatency:
    """Measures the time from each value's acknowledgement to the invocation of the last read that missed it.

    This is the stable latency of Jepsen's `set-full`. `item_name` names the values in the summary.
    """

    def __init__(self, item_name: str) -> None:
        self._item_name = item_name
        self._acknowledged_at: dict[Hashable, int] = {}
        self._last_missed_at: dict[Hashable, int] = {}

    def record(self, op: Invocation, output: Value, now: int) -> None:
        """Record an operation that completed at `now` (nanoseconds)."""
        if op.f == "add":
            self._acknowledged_at[op.input] = now
        elif op.f == "read" and isinstance(output, tuple):
            for value in self._acknowledged_at.keys() - set(output):
                if op.time > self._acknowledged_at[value]:
                    self._last_missed_at[value] = op.time

    @property
    def summary(self) -> str:
        """A summary of the median and maximum latency, or "" if nothing was added."""
        if not self._acknowledged_at:
            return ""
        # A value that no later read missed has the latency 0.
        times = sorted(
            max(0, self._last_missed_at.get(value, 0) - known) for value, known in self._acknowledged_at.items()
        )
        median = times[len(times) // 2] / SECOND
        longest = times[-1] / SECOND
        return (
            f"{self._item_name} last missing in a read {median:.3f} s after their acknowledgment (median), "
            f"{longest:.3f} s at most"
        )
