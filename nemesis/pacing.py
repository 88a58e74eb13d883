"""Delays and shortens faults in real-time runs, so that a slow system has time to serve clients between them."""

from typing import Final

from splitbrain.support.units import MILLISECOND

SILENCE: Final = 500 * MILLISECOND
"""Clients that nothing succeeds for this long are not served."""
TYPICAL: Final = 10
"""Where operations are rare: how many may come without a success before clients are called not served."""


class FaultPacer:
    """Sees to it that clients are served for a third of a run's fault phase at least.

    Faults go on while clients were served for almost as long as they were not; then all of them end, and the next ones
    wait until it is as long. How much shorter it may be depends on how long the system took to serve again so far: this
    is learnt in the run. Times are nanoseconds since its begin, `expected` is how long the phase is to take, `interval`
    the mean time between two invocations.
    """

    def __init__(self, expected: int, interval: int) -> None:
        self.waiting = True
        """Whether faults have to wait: at first until clients are served at all."""
        self._expected = expected
        self._silence = max(SILENCE, TYPICAL * interval)
        self._recovery = expected // 6
        self._served = 0
        self._last = 0
        self._ended: int | None = None

    def expect(self, recovery: int) -> None:
        """It may take this long until the system serves again."""
        self._recovery = max(self._recovery, recovery)

    def success(self, now: int) -> None:
        """An operation has succeeded."""
        if now - self._last <= self._silence:
            self._served += now - self._last
        elif self._ended is not None:
            self._recovery = max(self._recovery, now - self._ended)
        self._last, self._ended = now, None
        if self.waiting and 2 * self._served >= now:
            self.waiting = False

    @property
    def until(self) -> int:
        """When faults have to end if nothing succeeds before."""
        spare = max(self._expected // 20, self._expected // 3 - self._recovery)
        return max(self._last + self._silence, 2 * self._served + spare)

    def end(self, now: int) -> None:
        """All faults have been ended, to let clients be served."""
        self.waiting, self._ended = True, now
