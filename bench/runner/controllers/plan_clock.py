"""The fault schedule's clock. It pauses while faults must wait, which delays all later faults equally.

For example, after a pause from 2 s to 5 s, a fault scheduled at 4 s starts at 7 s on the runtime's clock.

The clock pauses for three reasons:

- An outage is in progress: a fault that waits for a failover, so its length is not known in advance (outage.py).
- The system is not working, and a further fault could cure it (watch/service_wait.py).
- In real time, `FaultPacer` finds that clients were served too little. At `limit`, the caller ends all faults and calls
  `wait_for_service`. The clock resumes once `succeeded` has reported enough service.
"""

from splitbrain.nemesis.pacing import FaultPacer
from splitbrain.support.units import NEVER

from .outage import OutageController
lazy from ..watch.service_wait import ServiceWait


class PlanClock:
    """Converts between schedule time and runtime time. `now` is always on the runtime's clock, in nanoseconds.

    `waited` is the total time spent waiting for clients to be served again.
    """

    __slots__ = ("_delay", "_now", "_outages", "_pacer", "_started_at", "_wait", "waited")

    def __init__(self, outages: OutageController, pacer: FaultPacer | None, wait: ServiceWait | None = None) -> None:
        self._wait = wait
        self.waited = 0
        self._outages = outages
        self._pacer = pacer
        self._delay = 0  # runtime time minus schedule time
        self._now = self._started_at = 0

    def begin(self, now: int) -> None:
        """Make `now` time 0 of the schedule."""
        self._now = self._delay = self._started_at = now
        self.waited = 0
        if self._pacer is not None:
            self._pacer.begin(self._pacer_time)

    def advance(self, now: int) -> None:
        """Advance to `now`. While the clock is paused, the elapsed time delays the schedule."""
        if self.is_paused:
            self._delay += now - self._now
            self.waited += 0 if self._outages.current else now - self._now
        self._now = now

    def stop_waiting(self) -> None:
        """The fault phase is over."""
        self._pacer = None

    @property
    def time(self) -> int:
        """The current schedule time."""
        return self._now - self._delay

    def to_runtime(self, planned: int) -> int:
        """Convert a schedule time to the runtime's clock, assuming no further pause."""
        return planned + self._delay

    @property
    def is_paused(self) -> bool:
        """Whether the clock is paused, for an outage, or until clients are served."""
        is_waiting = self._wait is not None and self._wait.since is not None
        return self._outages.current is not None or is_waiting or self.waits_for_service

    @property
    def waits_for_service(self) -> bool:
        """Whether no fault may be active until clients are served again."""
        return self._pacer is not None and self._pacer.waiting

    @property
    def limit(self) -> int:
        """When the active faults have to end if no operation succeeds before, or NEVER."""
        return NEVER if self._pacer is None or self.is_paused else self._pacer.deadline + self._exempt_time

    def expect_recovery(self, recovery: int) -> None:
        """Leave time for a system that may take this long to serve again."""
        if self._pacer is not None:
            self._pacer.expect_recovery(recovery)

    def wait_for_service(self) -> None:
        """Pause until clients are served. Called when `limit` is reached and all faults are ended."""
        if self._pacer is not None:
            self._pacer.end(self._pacer_time)

    def succeeded(self, upcoming: int | None) -> None:
        """Record a successful operation. `upcoming` is the schedule time of the next fault, if there is one."""
        if self._pacer is None or self._outages.is_server_away:
            return
        was_waiting = self._pacer.waiting
        self._pacer.record_success(self._pacer_time)
        if was_waiting and not self._pacer.waiting and upcoming is not None:
            # The wait is over. Make up for lost time by jumping to the next fault, but never ahead of its time.
            self._delay -= max(0, min(self._delay - self._started_at, upcoming - self.time))

    @property
    def _pacer_time(self) -> int:
        return self._now - self._exempt_time

    @property
    def _exempt_time(self) -> int:
        """Clients need not be served while an outage waits for a failover, or the run waits for them."""
        return self._outages.total_duration + (0 if self._wait is None else self._wait.total)
