"""Delays and shortens faults in real-time runs, so that a slow system has time to serve clients between them.

For example, take a 30 s fault phase and a system that recovers in 5 s. If clients are served for the first 4 s and then
no more, the faults end at 13 s (`deadline`). If service resumes at 18 s, new faults wait until 28 s, when clients have
been served half of the time.
"""

from typing import Final

from splitbrain.support.units import MILLISECOND

MAX_SILENCE_NS: Final = 500 * MILLISECOND
"""Clients count as unserved after this long without a successful operation."""
MAX_SILENT_INTERVALS: Final = 10
"""The same threshold in invocation intervals. It applies if it is longer, as it is when operations are rare."""


class FaultPacer:
    """Paces faults so that clients are served for at least a third of the fault phase.

    Faults continue until the unserved time exceeds the served time by a margin. All of them then end, and new ones wait
    until the served time has caught up. The margin shrinks with the longest recovery observed in the run.

    Times are nanoseconds. `expected` is the planned length of the fault phase, and `interval` the mean time between two
    invocations.
    """

    def __init__(self, expected: int, interval: int) -> None:
        self.waiting = True
        """Whether new faults must wait. Initially, they wait until clients are served."""
        self._expected = expected
        self._silence = max(MAX_SILENCE_NS, MAX_SILENT_INTERVALS * interval)
        # The time from the end of the faults to the next success. This first guess grows with the observed times.
        self._recovery = expected // 6
        self._started_at = self._last_success_at = self._served_time = 0
        self._faults_ended_at: int | None = None

    def begin(self, now: int) -> None:
        """Start the fault phase. Earlier time, such as a warm-up, counts neither as served nor as unserved."""
        self.waiting = True
        self._started_at = self._last_success_at = now
        self._served_time = 0

    def expect_recovery(self, recovery: int) -> None:
        """Raise the estimated recovery time to at least `recovery`."""
        self._recovery = max(self._recovery, recovery)

    def record_success(self, now: int) -> None:
        """Record a successful operation."""
        if now - self._last_success_at <= self._silence:
            self._served_time += now - self._last_success_at
        elif self._faults_ended_at is not None:
            self._recovery = max(self._recovery, now - self._faults_ended_at)
        self._last_success_at = now
        self._faults_ended_at = None
        if 2 * self._served_time >= now - self._started_at:  # The served time has caught up with the unserved time.
            self.waiting = False

    @property
    def deadline(self) -> int:
        """The time at which the faults must end, unless an operation succeeds first."""
        # At `2 * served + margin`, the unserved time exceeds the served time by the margin, and the recovery adds to
        # that. The excess may reach a third of the phase: two thirds unserved, minus one third served. The minimum of a
        # twentieth leaves faults some time even if recovery is very slow.
        margin = max(self._expected // 20, self._expected // 3 - self._recovery)
        return max(self._last_success_at + self._silence, self._started_at + 2 * self._served_time + margin)

    def end(self, now: int) -> None:
        """Record that all faults were ended, so that clients can be served."""
        self.waiting = True
        self._faults_ended_at = now
