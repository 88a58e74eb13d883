"""Watches the fault phase of every run for a system that has stopped serving.

Two kinds of period limit the time without service:

    a calm      no fault is active, and none has left a server down or starting     the liveness bound
    an outage   see availability.py                                                 its `limit`

The workload's own requests raise a suspicion: none has succeeded for the whole limit. That is no proof, because a
request may wait for another client, or a follower may reject it. So the runner then has each client send one probe,
and reports a violation if none succeeds. Meanwhile, `ServiceWait` keeps further faults from curing the system.
"""

from collections.abc import Callable

from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.family import BLOCKING, PERMANENT, UNDISTURBING, type_of
from splitbrain.nemesis.fault import Unit
from splitbrain.reports.formatting.text import duration
from splitbrain.reports.model.record import Liveness
from splitbrain.support.units import NEVER

from ...runtimes.runtime import ServerStatus
from ...setup.setup import Setup
from .availability import Availability


class ProgressWatch:
    """Times are nanoseconds on the runtime's clock. The runner sets `status`, which asks the runtime.

    Attributes:
        bound: The system's liveness bound. None if it has none, or if the faults may exceed its fault model.
        outage: The fault of the current outage, if there is one.
        crashed: The servers that have failed permanently.
    """

    def __init__(self, setup: Setup) -> None:
        self.availability = Availability(setup)
        self.bound = None if setup.test.beyond_tolerance else setup.fault_model.liveness
        self.status: Callable[[], ServerStatus] = ServerStatus
        self.crashed: set[str] = set()
        # Nothing is known about the past of a running cluster.
        self._first_healthy_after = setup.fault_model.repair if setup.system.cluster is None else NEVER
        self._healthy_at = NEVER
        self._has_lost_redundancy = False
        self._active: set[int] = set()
        self.outage: Unit | None = None
        self._is_settled = False
        self._timeout = setup.test.timeout
        self._unserved_since: int | None = None
        self._suspected_since: int | None = None
        self.wake = NEVER
        """When the first request after the limit has been unserved for the test's timeout, or has failed."""

    @property
    def has_active_faults(self) -> bool:
        return bool(self._active)

    def begin(self, now: int) -> None:
        self._healthy_at = now + self._first_healthy_after
        self._start_period()

    def fault_began(self, unit: Unit, now: int) -> None:
        family = unit.fault.family
        self.availability.fault_began(unit, now)
        if family in UNDISTURBING or (family in BLOCKING and not (unit.nodes or unit.grudge)):
            return
        is_healthy = now >= self._healthy_at and not (self._active or self._has_lost_redundancy)
        self._start_period()
        if is_healthy and self.availability.taken_by(unit):
            self.outage = unit
        if family in PERMANENT:
            self.crashed.update(unit.nodes)
        else:
            self._active.add(unit.fault.unit)
        self._has_lost_redundancy |= bool(unit.nodes) and (family in PERMANENT or type_of(family).loses_durable_data)

    def fault_is_ending(self, fault_id: int) -> None:
        self.availability.fault_ended(fault_id)
        if self.outage is not None and self.outage.fault.unit == fault_id:
            self._start_period()

    def fault_ended(self, fault_id: int) -> None:
        self.fault_is_ending(fault_id)
        if fault_id in self._active:
            self._active.remove(fault_id)
            self.disturbed()

    def disturbed(self) -> None:
        """A fault has ended, or a server has exited."""
        self._healthy_at = NEVER
        self._start_period()

    def invoked(self, op: Invocation) -> None:
        if self._unserved_since is not None:
            if self._is_late(op):
                self.wake = min(self.wake, op.time + op.pause + self._timeout)
            return
        if self._active and self.outage is None:
            return
        if self.outage is None and not self._is_settled:
            self._is_settled = self._has_settled()
            if not self._is_settled:
                return
            if self._healthy_at == NEVER:
                self._healthy_at = op.time + self.availability.recovery_time
        self._unserved_since = op.time
        if self.outage is not None and self.outage.fault.after_heal:  # These requests are probes already.
            self.wake = op.time + self.availability.limit

    def completed(self, op: Invocation, completion: Completion) -> None:
        if completion.outcome == "ok" and completion.output is not False:
            self.availability.succeeded(op)
        if is_served(completion):
            self._unserved_since, self.wake = None, NEVER
        elif self._is_late(op):
            self.wake = min(self.wake, completion.time)

    def suspects(self, now: int) -> bool:
        """Return whether the runner should probe now."""
        if now < self.wake:
            return False
        self.wake = NEVER
        self._suspected_since = self._unserved_since
        return self._must_serve()

    def violation(self, now: int) -> Liveness | None:
        """Return the violation, if the probes have not cleared the suspicion."""
        since = self._unserved_since
        if since is None or since != self._suspected_since:
            return None
        if self.outage is not None:
            return self.availability.violation(self.outage, since, now)
        summary = f"no client was served for {duration(now - since)}, although no fault was active"
        return Liveness.violated(summary, since=since, until=now, reason="calm")

    def _start_period(self) -> None:
        self.outage = self._unserved_since = None
        self._is_settled, self.wake = False, NEVER

    def _is_late(self, op: Invocation) -> bool:
        if self._unserved_since is None or self.bound is None:
            return False
        return op.time >= self._unserved_since + (self.bound if self.outage is None else self.availability.limit)

    def _has_settled(self) -> bool:
        status = self.status()
        return not status.is_settling and status.unavailable <= self.crashed

    def _must_serve(self) -> bool:
        availability = self.availability
        if self.outage is None:
            return self._has_settled() and not availability.strands_all(self.crashed)
        away = availability.taken_by(self.outage)
        is_promised = availability.is_declared(away) or availability.keys_written_without(away)
        return bool(is_promised) and availability.tolerates(away, self.status().roles())


def is_served(completion: Completion) -> bool:
    """A failure without an error is a `cas` whose condition does not hold."""
    return completion.outcome == "ok" or (completion.outcome == "fail" and not completion.error)
