"""Steps a run through its phases. It is a state machine without I/O, which returns actions and receives events.

    faults ──▶ heal ──▶ probes ──▶ away ──▶ final ──▶ writes ──▶ done

The fault phase lasts until the workload is exhausted or its time is over, and no operation is open. Then the faults are
healed, each client probes for service, servers are taken away, and the workload's final operations follow
(recovery.py). fault_phase.py times the faults, `ClientPool` tracks the operations, and `IncidentLog` records faults and
crashes. The main loop connects the runner to a runtime:

    while not runner.done:
        for action in runner.next(runtime.now):
            runtime.perform(action)
        for event in runtime.advance(runner.wake):
            runner.handle(event, runtime.now)

A database's run begins with a warm-up phase. A *thread* is a client slot with one operation at a time. An *outage* is a
fault that lasts until a failover. An *overdue* operation has outlived its timeout under a `patient-clients` fault.
"""

from math import ceil
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.journal import Journal
from splitbrain.nemesis.family import type_of
from splitbrain.reports.model.record import Finding, Liveness
from splitbrain.support.units import SECOND
from splitbrain.systems.stores.exchange import Exchange

from ..checking.runs.finished_run import RunnerSummary
from ..definition.generators import (
    Context,
    Done,
    Each,
    Request,
    Wait,
)
from ..definition.workload import Calls
from ..runtimes.actions import (
    Action,
    Completed,
    Crashed,
    FailedOver,
    FaultsOver,
    Heal,
    Healed,
    HostLost,
    Inject,
    Injected,
    InvariantBroken,
    RuntimeEvent,
    Undo,
    Undone,
)
from .client_pool import ClientPool
from .controllers.plan_clock import NEVER
from .controllers.stepped import SteppedController
from .fault_phase import build_fault_phase
from .incident_log import IncidentLog
from .patient_clients import ExtendedTimeouts
from .phase import Phase, PhaseName
from .prepared_run import PreparedRun
from .progress import Extent
from .recovery.recovery import Recovery
from .recovery.spare_key import with_spare_key
from .requests.read_only import reads_of
from .startup.warm_up_error import warm_up_error
lazy from .startup.warm_up_choice import warm_up

AFTER_FINAL: Final = (PhaseName.WRITES, PhaseName.LAST_PROBES)
"""The phases that may change the state which the final requests have read."""


class Runner:
    """Writes every event to `journal`, and each invocation before it is performed. Times are in nanoseconds.

    Raises ContractError for a malformed response, or if the workload's code raises. Raises UsageError if operations
    fail in the warm-up (warm_up.py), except in a course lab.
    """

    def __init__(self, prepared: PreparedRun, journal: Journal) -> None:
        test, system, workload, plan = prepared.test, prepared.system, prepared.workload, prepared.plan
        self._threads = tuple(range(test.clients))
        self._repeats_walk = bool(plan.hint)
        self._workload_name = test.workload
        self.script = workload.script  # A lab case. It calls `invoke` and `end` instead of `next`.
        calls = workload.calls_of(test)
        outline = plan.outline
        self._expected_length = int(workload.lasts(test) * outline.stretch)
        if outline.ends_with_checks:  # An application's checks follow the faults directly, without further requests.
            calls = Calls(calls.faults, probes=())

        # One read per key, if the workload has such reads. Runs with outages use them for the two decisions below.
        key_reads = reads_of(workload, calls)
        reads = key_reads if outline.scenarios or any(fault.outage for fault in plan.faults) else ()
        # Replacing clients at a failover is safe if all state is under keys, so that a new client lacks nothing.
        self._renews_at_failover = bool(reads and outline.outages)
        # With `reads_first`, recovery begins with these reads, because writes could hide a lost value.
        reads = reads if outline.reads_first else ()

        self._extended_timeouts = ExtendedTimeouts()
        self._faults, requests = build_fault_phase(prepared, calls)
        recovery_calls = with_spare_key(calls, test, system)
        controller = self._faults.controller
        closing = controller.closing if isinstance(controller, SteppedController) else ()
        self._recovery = Recovery(
            replace(test, requests=closing) if closing else test,
            system,
            workload,
            recovery_calls,
            plan.faults,
            reads,
            self._faults.units,
            self._extended_timeouts,
            key_reads,
        )
        fault_timeouts = self._faults.timeouts

        def deadline_under_faults(thread: int, now: int) -> int:
            return now + max((test.timeout, *fault_timeouts.values()))

        self._phases = [
            Phase(PhaseName.FAULTS, requests, deadline_under_faults),
            *self._recovery.phases(workload.changes_nothing),
        ]
        """The remaining phases. The first is the current one."""
        self._warmed_at = self._phase_ended_at = 0
        self._first_final: int | None = None
        self._first_final_write: int | None = None
        self._exchanges: list[Exchange] = []  # the raw requests and responses of a `store()`
        self._warm_up = None
        if system.database is not None and not closing:  # A walk waits for service itself, and records that too.
            self._warm_up = warm_up(test, system, workload, calls, self._recovery.promised, self._exchanges)
        if self._warm_up is not None:
            self._phases.insert(0, Phase(PhaseName.WARM_UP, self._warm_up, self._warm_up.deadline))
        self.has_begun = False
        self._started_at = 0
        self._outbox: list[Action] = []
        self._is_healing = False
        """Whether the runtime has yet to confirm a `Heal`. No request is invoked until it does."""
        self._healed_at: int | None = None
        self._wait_until: int | None = None
        self._now = 0
        self._undone_at: dict[int, int] = {}
        self._incidents = IncidentLog(journal)
        self._pool = ClientPool(
            test,
            system,
            workload,
            journal,
            outbox=self._outbox,
            extended_timeouts=self._extended_timeouts,
            phases=self._phases,
            faults=self._faults,
            recovery=self._recovery,
        )

    def begin(self, now: int, first_start: int = 0) -> None:
        """Start the run at this time on the runtime's clock instead of 0, because its nodes were not ready earlier.

        `first_start` is the time that they needed before that clock's 0.
        """
        self.has_begun = True
        self._started_at = self._now = now
        self._faults.begin(now)
        self._faults.expect_startup(now, first_start + now)

    def expect_recovery(self, recovery: int) -> None:
        """Space the faults for a system that may take this long to recover."""
        self._faults.clock.expect_recovery(recovery)

    @property
    def done(self) -> bool:
        return not self._phases

    @property
    def phase(self) -> PhaseName:
        return self._phases[0].name if self._phases else PhaseName.DONE

    @property
    def has_final_state(self) -> bool:
        """Whether to inspect the servers' data now: after the final reads, but before final writes can repair it."""
        if self._first_final_write is None:
            return self.done
        return self._first_final_write == self._pool.invoked_count

    @property
    def has_failed(self) -> bool:
        """Whether a server crashed unexpectedly, or the system broke its promise to recover."""
        if any(not crash.excuse for crash in self._incidents.crashes):
            return True
        promises_recovery = self._recovery.promised is not None
        return promises_recovery and not self._incidents.lost_hosts and self._recovery.first_failure() is not None

    @property
    def has_unexplained_exit(self) -> bool:
        return any(crash.is_exit and not crash.excuse for crash in self._incidents.crashes)

    @property
    def operations(self) -> int:
        """How many operations were invoked so far."""
        return self._pool.invoked_count

    @property
    def extent(self) -> Extent:
        """How far the phase has come. Outside the fault phase, the total is the time after which a request fails."""
        phase, controller = self.phase, self._faults.controller
        if phase == PhaseName.FAULTS and isinstance(controller, SteppedController):
            return controller.extent
        if phase == PhaseName.FAULTS:
            total = self._expected_length
        elif phase == PhaseName.WARM_UP and self._warm_up is not None:
            total = self._warm_up.time_limit
        else:
            total = self._recovery.bound
        began_at = max(self._started_at, self._phase_ended_at, self._healed_at or 0)
        return Extent((self._now - began_at) // SECOND, ceil(total / SECOND), "s")

    @property
    def retried_request(self) -> str:
        """Describes the last failed request, in the phases that repeat requests until they succeed. Usually ""."""
        has_error = self._pool.last_error and self.phase != PhaseName.FAULTS
        return f"last error: {self._pool.last_error}" if has_error else ""

    @property
    def wake(self) -> int | None:
        """The latest time at which to call `next` again, if no event arrives earlier."""
        if not self._phases:
            return self._now
        wake = min(self._pool.next_deadline, NEVER if self.phase == PhaseName.WARM_UP else self._faults.wake(self._now))
        if self._wait_until is not None and self._wait_until < wake:
            wake = self._wait_until
        return None if wake == NEVER else wake

    @property
    def summary(self) -> RunnerSummary:
        controller = self._faults.controller
        recovery = self._recovery.liveness(
            has_lost_servers=bool(self._incidents.lost_hosts), is_over=self.phase in (PhaseName.FINAL, PhaseName.DONE)
        )
        return RunnerSummary(
            operations=self._pool.invoked_count,
            healed_at=self._healed_at,
            ended_at=self._now,
            units=tuple(self._faults.units.values()),
            findings=tuple(self._incidents.findings),
            liveness=self._warm_up_violation or recovery,
            liveness_clients=self._recovery.remaining_clients,
            lost=tuple(self._incidents.lost_hosts),
            crashes=tuple(self._incidents.crashes),
            waited=self._faults.clock.waited,
            slow_starts=self._faults.slow_starts,
            started_at=self._started_at,
            warmed_at=self._warmed_at,
            has_extra_warm_up=bool(self._warmed_at and self._warm_up and self._warm_up.is_extra),
            first_final=self._first_final,
            first_final_write=self._first_final_write,
            exchanges=self._exchanges,
            timeouts=self._pool.request_timeouts,
            walk=controller.walk_record if isinstance(controller, SteppedController) else None,
            repeats_walk=self._repeats_walk,
            due_at=self._faults.due_at,
            undone_at=self._undone_at,
            unreached_faults=self._faults.unreached_faults,
            overdue_counts=self._extended_timeouts.counts,
            warnings=tuple(controller.warnings),
        )

    def next(self, now: int) -> list[Action]:
        """Return the actions that the runtime must perform now, in order."""
        self._advance_clock(now)
        if self._pool.next_deadline <= now:
            self._pool.expire(now, is_healed=self._healed_at is not None)
        # With `heal_on_violation`, the first violation ends the fault phase.
        if self._pool.live_checker is not None and self._pool.live_checker.stopped and self.phase == PhaseName.FAULTS:
            self._pool.live_checker = None
            self._stop_requests()
        if not self._is_healing and self._healed_at is None and self.phase != PhaseName.WARM_UP:
            for action in self._faults.next(now):
                self._outbox.append(action)
                if isinstance(action, Undo):
                    self._undone_at[action.unit] = now
        if not self._is_healing:
            self._invoke_requests(now)
        actions = self._outbox.copy()
        self._outbox.clear()  # In place, because the pool appends to this list.
        return actions

    def invoke(self, request: Request, now: int) -> Invocation:
        """Record an operation that a script invokes directly."""
        self._pool.invoke(request, self._phases[0], now)
        self._outbox.clear()
        return self._pool.open[self._pool.invoked_count - 1].op

    def end(self, now: int) -> None:
        """End the run, and skip its remaining phases."""
        self._advance_clock(now)
        self._phases.clear()

    def handle(self, event: RuntimeEvent, now: int) -> None:
        """Process an event from the runtime."""
        self._advance_clock(now)
        match event:
            case Completed():
                if event.operation in self._pool.open:  # Otherwise it has timed out already.
                    self._exchanges += event.exchanges
                    self._pool.respond(event, now)
            case Injected(unit, since):
                self._outbox += self._faults.began(unit, now)
                type_of(unit.fault.family).start_at_clients(unit.fault, self._pool)
                self._incidents.fault_started(unit, since, now)
            case FailedOver(unit):
                self._faults.controller.failed_over(unit, now)
                if self._renews_at_failover:
                    # Replace every second idle client. Those that the old leader serves would never meet the new one.
                    for thread in self._pool.free_threads[::2]:
                        self._pool.renew(thread)
            case Undone(unit, since):
                self._faults.ended(unit, now)
                self._pool.restore_timeout(unit)
                family = self._faults.units[unit].fault.family
                self._incidents.fault_stopped(unit, family, since or now)
            case FaultsOver() if self.phase == PhaseName.FAULTS:
                self._stop_requests()
            case Healed() if self._healed_at is not None:  # a later heal, which ends an `away` phase
                self._recovery.healed(now)
                self._is_healing = False
            case Healed():
                self._is_healing = False
                self._healed_at = now
                self._extended_timeouts.units.clear()
                self._pool.reset_deadlines(now + self._recovery.bound)
                self._faults.healed(now)
                self._recovery.healed(now)
                self._incidents.healed(now)
            case HostLost(server, reason):
                self._incidents.host_lost(server, reason, now)
            case Crashed():
                self._faults.controller.crashed(event.ignore_reason)
                self._incidents.crashed(event, now, self._started_at)
            case InvariantBroken(monitor, sentence, node, reason):
                finding = Finding(monitor=monitor, sentence=sentence, node=node, time=now, reason=reason)
                self._incidents.findings.append(finding)

    @property
    def _warm_up_violation(self) -> Liveness | None:
        return None if self._warm_up is None or self._incidents.lost_hosts else self._warm_up.violation

    def _advance_clock(self, now: int) -> None:
        self._faults.advance(now)
        self._now = now

    def _stop_requests(self) -> None:
        """End the fault phase as soon as its open operations complete."""
        self._phases[0] = Phase(PhaseName.FAULTS, Each(()), self._phases[0].deadline)

    def _invoke_requests(self, now: int) -> None:
        """Give requests to free threads until the generator waits. Move to the next phase when it is done."""
        self._wait_until = None
        if not self._pool.free_threads and self._only_overdue():
            # Every client is waiting for the heal. The generator normally ends the phase, but it is called only for a
            # free thread, so end the phase here at its deadline.
            if now < (end := self._faults.controller.deadline(now)):
                self._wait_until = end
            else:
                self._end_phase()
        while self._phases and self._pool.free_threads:
            phase = self._phases[0]
            context = Context(now, tuple(self._pool.free_threads), self._threads, self._faults.stable_since)
            step = self._pool.call_workload(phase.generator.next, context)
            if isinstance(step, Request):
                self._pool.invoke(step, phase, now)
            elif isinstance(step, Wait):
                self._wait_until = step.until
                return
            elif not isinstance(step, Done):
                raise ContractError(f"workload {self._workload_name} gave {step!r:.80}, not a splitbrain.Request")
            elif self._pool.open and not self._only_overdue():  # The generator is done, but responses are still due.
                return
            else:
                self._end_phase()
                if self._is_healing:
                    return
                if self.phase in AFTER_FINAL:  # Let the main loop see `has_final_state`.
                    self._wait_until = now
                    return

    def _only_overdue(self) -> bool:
        """Whether all open operations of the fault phase wait for the heal."""
        return self.phase == PhaseName.FAULTS and self._extended_timeouts.overdue.issuperset(self._pool.open)

    def _begin_next_phase(self) -> None:
        """Skip the phases that no longer apply, and inject the next phase's fault if it has one."""
        if self._warm_up_violation or (self._recovery.is_stuck and not self._incidents.lost_hosts):
            self._phases.clear()
        if self._incidents.lost_hosts or self._recovery.first_failure() is not None:
            # Liveness has failed or cannot be checked, so test it no further.
            self._phases[:] = [phase for phase in self._phases if phase.name not in (PhaseName.AWAY, *AFTER_FINAL)]
        # Skip a phase that `follows` a fault which never started.
        while self._phases and self._phases[0].follows not in (None, *self._faults.units):
            del self._phases[0]
        if self.phase == PhaseName.WRITES and not self._pool.call_workload(Recovery.plan_final_writes, self._recovery):
            del self._phases[0]

        if self._phases and self._phases[0].away is not None:
            self._outbox.append(Inject(self._phases[0].away))
        if self.phase == PhaseName.FINAL:
            self._first_final = self._pool.invoked_count
        if self.phase in AFTER_FINAL and self._first_final_write is None:
            self._first_final_write = self._pool.invoked_count

    def _end_phase(self) -> None:
        ended = self._phases.pop(0)
        self._phase_ended_at = self._now
        self._pool.last_error = ""
        if ended.away is not None:
            self._is_healing = True
            self._outbox += (Undo(ended.away.unit), Heal())
        self._begin_next_phase()

        if ended.name == PhaseName.WARM_UP and self._warm_up is not None and not self._warm_up_violation:
            was_disturbed = self._incidents.has_outage or self._faults.units
            # A failed warm-up is a setup error only if no crash or fault can explain it.
            if self._warm_up.problem and not was_disturbed:
                raise warm_up_error(self._warm_up, self.summary.exchanges)
            self._warmed_at = self._now
            self._faults.begin(self._now)  # The schedule's time 0 is the end of the warm-up.
        if ended.name == PhaseName.FAULTS:
            self._is_healing = True
            self._faults.end()
            self._recovery.begin()
            self._outbox.append(Heal())
