"""Measures how long it takes until an element that was added to a set is read at every node."""

from collections.abc import Hashable

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.units import SECOND


class Everywhere:
    """Measures the time from each value's acknowledgement to the invocation of the last read that missed it.

    This is the stable latency of Jepsen's `set-full`. `item_name` names the values in the summary.
    """

    def __init__(self, what: str) -> None:
        self._what = what
        self._known: dict[Hashable, int] = {}
        self._missed: dict[Hashable, int] = {}

    def take(self, op: Invocation, output: Value, now: int) -> None:
        """Record an operation that completed at `now` (nanoseconds)."""
        if op.f == "add":
            self._known[op.input] = now
        elif op.f == "read" and isinstance(output, tuple):
            for value in self._known.keys() - set(output):
                if op.time > self._known[value]:
                    self._missed[value] = op.time

    @property
    def sentence(self) -> str:
        """A summary of the median and maximum latency, or "" if nothing was added."""
        if not self._known:
            return ""
        times = sorted(max(0, self._missed.get(value, 0) - known) for value, known in self._known.items())
        median = times[len(times) // 2] / SECOND
        longest = times[-1] / SECOND
        return (
            f"{self._what} last missing in a read {median:.3f} s after their acknowledgment (median), {longest:.3f} s "
            "at most"
        )
