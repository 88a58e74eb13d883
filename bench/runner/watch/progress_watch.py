"""Watches the fault phase of every run for a system that has stopped serving.

Two kinds of period limit the time without service:

    a calm      no fault is active, and none has left a server down or starting     the liveness bound
    an outage   see availability.py                                                 its `limit`

The workload's own requests raise a `Suspicion`: none has succeeded for the whole limit. That is no proof, because a
request may wait for another client, or a follower may reject it. So the runner then has each client send one probe,
and reports a violation if none succeeds. Meanwhile, `ServiceWait` keeps further faults from curing the system.
"""

from collections.abc import Callable

from msgspec import Struct

from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.family import PERMANENT, UNDISTURBING, type_of
from splitbrain.nemesis.fault import Unit
from splitbrain.reports.formatting.text import duration
from splitbrain.reports.model.record import Liveness

from ...runtimes.runtime import ServerStatus
from ...setup.setup import Setup
from ..controllers.plan_clock import NEVER
from .availability import Availability


class Suspicion(Struct, frozen=True):
    """No request has succeeded `since` this time. `outage` is None in a calm."""

    since: int
    outage: Unit | None


class ProgressWatch:
    """Times are nanoseconds on the runtime's clock. The runner sets `status`, which asks the runtime.

    Attributes:
        bound: The system's liveness bound. None if it has none, or if the faults may exceed its fault model.
        crashed: The servers that have failed permanently.
    """

    def __init__(self, setup: Setup) -> None:
        self.availability = Availability(setup)
        self.bound = None if setup.test.beyond_tolerance else setup.fault_model.liveness
        self.status: Callable[[], ServerStatus] = ServerStatus
        self.suspicion: Suspicion | None = None
        self.crashed: set[str] = set()
        # Nothing is known about the past of a running cluster.
        self._first_healthy_after = setup.fault_model.repair if setup.system.cluster is None else NEVER
        self._healthy_at = NEVER
        self._has_lost_redundancy = False
        self._active: set[int] = set()
        self._outage: Unit | None = None
        self._is_settled = False
        self._unserved_since: int | None = None

    @property
    def has_active_faults(self) -> bool:
        return bool(self._active)

    def begin(self, now: int) -> None:
        self._healthy_at = now + self._first_healthy_after
        self._start_period()

    def fault_began(self, unit: Unit, now: int) -> None:
        family = unit.fault.family
        self.availability.fault_began(unit, now)
        if family in UNDISTURBING:
            return
        is_healthy = now >= self._healthy_at and not (self._active or self._has_lost_redundancy)
        self._start_period()
        if is_healthy and self.availability.taken_by(unit):
            self._outage = unit
        if family in PERMANENT:
            self.crashed.update(unit.nodes)
        else:
            self._active.add(unit.fault.unit)
        self._has_lost_redundancy |= bool(unit.nodes) and (family in PERMANENT or type_of(family).loses_durable_data)

    def fault_is_ending(self, fault_id: int) -> None:
        self.availability.fault_ended(fault_id)
        if self._outage is not None and self._outage.fault.unit == fault_id:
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
        if self._unserved_since is not None or (self._active and self._outage is None):
            return
        if self._outage is None and not self._is_settled:
            self._is_settled = self._has_settled()
            if not self._is_settled:
                return
            if self._healthy_at == NEVER:
                self._healthy_at = op.time + self.availability.recovery_time
        self._unserved_since = op.time

    def completed(self, op: Invocation, completion: Completion) -> None:
        if completion.outcome == "ok" and completion.output is not False:
            self.availability.succeeded(op)
        if is_served(completion):
            self._unserved_since = self.suspicion = None
        elif self._unserved_since is not None and self.bound is not None:
            limit = self.bound if self._outage is None else self.availability.limit
            if op.time >= self._unserved_since + limit and self._must_serve():
                self.suspicion = Suspicion(self._unserved_since, self._outage)

    def violation(self, now: int) -> Liveness | None:
        """Return the violation, if the probes have not cleared the suspicion."""
        if self.suspicion is None:
            return None
        since, outage = self.suspicion.since, self.suspicion.outage
        if outage is not None:
            return self.availability.violation(outage, since, now)
        summary = f"no client was served for {duration(now - since)}, although no fault was active"
        return Liveness.violated(summary, since=since, until=now, reason="calm")

    def _start_period(self) -> None:
        self._outage = self._unserved_since = self.suspicion = None
        self._is_settled = False

    def _has_settled(self) -> bool:
        status = self.status()
        return not status.is_settling and status.unavailable <= self.crashed

    def _must_serve(self) -> bool:
        availability = self.availability
        if self._outage is None:
            return self._has_settled() and not availability.strands_all(self.crashed)
        away = availability.taken_by(self._outage)
        is_promised = availability.is_declared(away) or availability.keys_written_without(away)
        return bool(is_promised) and availability.tolerates(away, self.status().roles())


def is_served(completion: Completion) -> bool:
    """A failure without an error is a `cas` whose condition does not hold."""
    return completion.outcome == "ok" or (completion.outcome == "fail" and not completion.error)
