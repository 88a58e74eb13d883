"""The clock of the plan. It stands still while faults have to wait, so all later faults come that much later.

Faults wait during an outage (outage.py), and in real time until clients are served again (nemesis/pacing.py).
"""

from typing import Final

from splitbrain.nemesis.pacing import FaultPacer

from .outage import Outages

NEVER: Final = 1 << 200
"""Later than any deadline (nanoseconds)."""


class PlanClock:
    """Translates between the times of a plan and those of the world. `now` is always the world's (nanoseconds).

    `waited` is how long the clock stood until clients were served again. Without a `pacer` it never waits for that.
    """

    __slots__ = ("_late", "_now", "_outages", "_pacer", "waited")

    def __init__(self, outages: Outages, pacer: FaultPacer | None) -> None:
        self.waited = 0
        self._outages = outages
        self._pacer = pacer
        self._late = 0
        self._now = 0

    def begin(self, now: int) -> None:
        """The time 0 of the plan is now."""
        self._now = self._late = now

    def pass_time(self, now: int) -> None:
        """The world's clock has gone on."""
        if self.stands:
            self._late += now - self._now
            self.waited += 0 if self._outages.current else now - self._now
        self._now = now

    def stop_waiting(self) -> None:
        """The fault phase is over."""
        self._pacer = None

    @property
    def time(self) -> int:
        """The present time of the plan."""
        return self._now - self._late

    def when(self, planned: int) -> int:
        """The world's time for a time of the plan, unless the clock stands before."""
        return planned + self._late

    @property
    def stands(self) -> bool:
        """Whether the faults of the plan wait, for any reason."""
        return self._outages.current is not None or self.waits_for_service

    @property
    def waits_for_service(self) -> bool:
        """Whether no fault may be active until clients are served again."""
        return self._pacer is not None and self._pacer.waiting

    @property
    def limit(self) -> int:
        """When the active faults have to end if no operation succeeds before, or NEVER."""
        return NEVER if self._pacer is None or self.stands else self._pacer.until + self._outages.length

    def expect(self, recovery: int) -> None:
        """Leave time for a system that may take this long to serve again."""
        if self._pacer is not None:
            self._pacer.expect(recovery)

    def wait_for_service(self) -> None:
        """The `limit` has come, and all faults are ended."""
        if self._pacer is not None:
            self._pacer.end(self._time_without_outages)

    def succeeded(self, upcoming: int | None) -> None:
        """An operation has succeeded. If that ends a wait, the clock catches up as far as the `upcoming` fault."""
        if self._pacer is None or self._outages.away:
            return
        has_waited = self._pacer.waiting
        self._pacer.success(self._time_without_outages)
        if has_waited and not self._pacer.waiting and upcoming is not None:
            self._late -= max(0, min(self._late, upcoming - self.time))

    @property
    def _time_without_outages(self) -> int:
        """The pacer's time. Clients need not be served while an outage waits for a failover."""
        return self._now - self._outages.length
