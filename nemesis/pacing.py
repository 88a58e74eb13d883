"""Delays and shortens faults in real-time runs, so that a slow system has time to serve clients between them."""

from typing import Final

from splitbrain.support.units import MILLISECOND

SILENCE: Final = 500 * MILLISECOND
"""Clients count as unserved after this long without a successful operation."""
TYPICAL: Final = 10
"""The same threshold in invocation intervals. It applies if it is longer, as it is when operations are rare."""


class FaultPacer:
    """Paces faults so that clients are served for at least a third of the fault phase.

    Faults continue until the unserved time exceeds the served time by a margin. All of them then end, and new ones wait
    until the served time has caught up. The margin shrinks with the longest recovery observed in the run.

    Times are nanoseconds since the start of the run. `expected` is the planned length of the fault phase, and
    `interval` the mean time between two invocations.
    """

    def __init__(self, expected: int, interval: int) -> None:
        self.waiting = True
        """Whether new faults must wait. Initially, they wait until clients are served."""
        self._expected = expected
        self._silence = max(SILENCE, TYPICAL * interval)
        self._recovery = expected // 6
        self._served = 0
        self._last = 0
        self._ended: int | None = None

    def expect(self, recovery: int) -> None:
        """Raise the estimated recovery time to at least `recovery`."""
        self._recovery = max(self._recovery, recovery)

    def success(self, now: int) -> None:
        """Record a successful operation."""
        if now - self._last <= self._silence:
            self._served += now - self._last
        elif self._ended is not None:
            self._recovery = max(self._recovery, now - self._ended)
        self._last = now
        self._ended = None
        if self.waiting and 2 * self._served >= now:
            self.waiting = False

    @property
    def until(self) -> int:
        """The time at which the faults must end, unless an operation succeeds first."""
        margin = max(self._expected // 20, self._expected // 3 - self._recovery)
        return max(self._last + self._silence, 2 * self._served + margin)

    def end(self, now: int) -> None:
        """Record that all faults were ended, so that clients can be served."""
        self.waiting = True
        self._ended = now
