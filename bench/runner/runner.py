"""Steps a run through its phases. It is a state machine without I/O, which returns actions and receives events.

    faults ──▶ heal ──▶ probes ──▶ compare ──▶ away ──▶ final ──▶ writes ──▶ done

The fault phase lasts until the workload is exhausted or its time is over, and no operation is open. Meanwhile, watch/
looks out for a system that has stopped serving. Then every run has the same ending (recovery/recovery.py).
fault_phase.py times the faults, `ClientPool` tracks the operations, and `IncidentLog` records faults and crashes. The
main loop connects the runner to a runtime:

    while not runner.done:
        for action in runner.next(runtime.now):
            runtime.perform(action)
        for event in runtime.advance(runner.wake):
            runner.handle(event, runtime.now)

A database's run begins with a warm-up phase. A *thread* is a client slot with one operation at a time. An *outage* is a
fault that lasts until a failover. An *overdue* operation has outlived its timeout under a `patient-clients` fault.
"""

from collections.abc import Callable, Iterator
from math import ceil
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.journal import Journal
from splitbrain.nemesis.family import type_of
from splitbrain.reports.model.record import Finding, Liveness
from splitbrain.support.units import NEVER, SECOND
from splitbrain.systems.stores.exchange import Exchange

from ..checking.runs.finished_run import RunnerSummary
from ..definition.generators import (
    Context,
    Done,
    Each,
    Request,
    Wait,
)
from ..definition.recorded_walk import WalkRecord, repeats_walk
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
from ..runtimes.runtime import ServerStatus
from .client_pool import ClientPool
from .controllers.stepped import SteppedController
from .fault_phase import build_fault_phase
from .incident_log import IncidentLog
from .patient_clients import ExtendedTimeouts
from .phase import Phase, PhaseName
from .prepared_run import PreparedRun
from .progress import Extent
from .recovery.recovery import Recovery
from .requests.read_only import reads_of
from .requests.scenario import calls_after
from .startup.warm_up_error import warm_up_error
lazy from .startup.warm_up_choice import warm_up

AFTER_FINAL: Final = (PhaseName.WRITES, PhaseName.LAST_PROBES)
"""The phases that may change the state which the final requests have read."""
THE_END: Final = Phase(PhaseName.DONE, Each(()), lambda thread, now: now)


class Runner:
    """Writes every event to `journal`, and each invocation before it is performed. Times are in nanoseconds.

    Raises ContractError for a malformed response, or if the workload's code raises. Raises UsageError if operations
    fail in the warm-up (warm_up.py), except in a course lab.
    """

    def __init__(self, prepared: PreparedRun, journal: Journal) -> None:
        test, system, workload, plan = prepared.test, prepared.system, prepared.workload, prepared.plan
        self._threads = tuple(range(test.clients))
        self.script = workload.script  # A lab case. It calls `invoke` and `end` instead of `next`.
        calls = workload.calls_of(test)
        self._prepared = prepared
        outline = plan.outline
        self._expected_length = int(workload.lasts(test) * outline.stretch)
        # Replacing clients at a failover is safe if all state is under keys, so that a new client lacks nothing.
        has_outages = outline.outages and (outline.scenarios or any(fault.outage for fault in plan.faults))
        self._renews_at_failover = bool(has_outages and reads_of(workload, calls))

        self._extended_timeouts = ExtendedTimeouts()
        self._faults, requests = build_fault_phase(prepared, calls)
        self._watch = self._faults.watch
        self._recovery = Recovery(prepared, calls, self._watch, self._faults.units, self._extended_timeouts)
        fault_timeouts = self._faults.timeouts

        def deadline_under_faults(thread: int, now: int) -> int:
            return now + max((test.timeout, *fault_timeouts.values()))

        self._fault_phase = self._phase = Phase(PhaseName.FAULTS, requests, deadline_under_faults)
        self._later_phases: Iterator[Phase] = iter(())
        self._interrupted_phase: Phase | None = None
        self._warmed_at = self._phase_ended_at = 0
        self._first_final: int | None = None
        self._first_final_write: int | None = None
        self._exchanges: list[Exchange] = []  # the raw requests and responses of a `store()`
        self._warm_up = None
        is_recorded = self._walk is not None and self._walk.is_recordable  # It records its own wait for service.
        if system.database is not None and not is_recorded:
            self._warm_up = warm_up(test, system, workload, calls, self._watch.bound, self._exchanges)
        if self._warm_up is not None:
            self._phase = Phase(PhaseName.WARM_UP, self._warm_up, self._warm_up.deadline)
        self.has_begun = False
        self._started_at = 0
        self._outbox: list[Action] = []
        self._awaits_runtime = False
        """Whether the runtime has yet to confirm a `Heal`, or a fault of the ending. Requests wait until then."""
        self._healed_at: int | None = None
        self._has_passed_probes = False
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
            faults=self._faults,
            recovery=self._recovery,
        )

    def begin(self, now: int, first_start: int = 0, status: Callable[[], ServerStatus] = ServerStatus) -> None:
        """Start the run at this time on the runtime's clock instead of 0, because its nodes were not ready earlier.

        `first_start` is the time that they needed before that clock's 0.
        """
        self.has_begun = True
        self._started_at = self._now = now
        self._watch.status = status
        self._faults.wait.longest_start = first_start + now
        self._faults.begin(now)

    def expect_recovery(self, recovery: int) -> None:
        """Space the faults for a system that may take this long to recover."""
        self._faults.clock.expect_recovery(recovery)

    @property
    def done(self) -> bool:
        return self._phase.name == PhaseName.DONE

    @property
    def phase(self) -> PhaseName:
        return self._phase.name

    @property
    def has_final_state(self) -> bool:
        """Whether to inspect the servers' data now: after the final reads, but before final writes can repair it."""
        if self._first_final_write is None:
            return self.done
        return self._first_final_write == self._pool.invoked_count

    @property
    def has_crashed(self) -> bool:
        """Whether there was a crash that no fault permits. A report during the warm-up may show a wrong setup."""
        is_warm = self.phase != PhaseName.WARM_UP
        return any(not crash.excuse and (is_warm or crash.is_exit) for crash in self._incidents.crashes)

    @property
    def has_missed_recovery(self) -> bool:
        return self._watch.bound is not None and self._recovery.first_failure() is not None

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
        if self.done:
            return self._now
        wake = self._pool.next_deadline
        if self.phase == PhaseName.FAULTS:
            wake = min(wake, self._faults.wake(self._now, is_probing=self._is_probing))
        if self._is_watched and not self._is_probing:
            wake = min(wake, self._watch.wake)
        if self._wait_until is not None and self._wait_until < wake:
            wake = self._wait_until
        return None if wake == NEVER else wake

    @property
    def summary(self) -> RunnerSummary:
        recovery = self._recovery.liveness(is_over=self._has_passed_probes)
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
            slow_starts=tuple(self._faults.wait.slow_starts),
            started_at=self._started_at,
            warmed_at=self._warmed_at,
            has_extra_warm_up=bool(self._warmed_at and self._warm_up and self._warm_up.is_extra),
            first_final=self._first_final,
            first_final_write=self._first_final_write,
            exchanges=self._exchanges,
            timeouts=self._pool.request_timeouts,
            walk=self._walk,
            repeats_walk=bool(self._prepared.plan.hint),
            due_at=self._faults.due_at,
            undone_at=self._undone_at,
            unreached_faults=self._faults.unreached_faults,
            overdue_counts=self._extended_timeouts.counts,
            warnings=tuple(self._faults.controller.warnings),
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
        if self._is_watched and not self._is_probing:
            self._check_progress()
        if self.phase == PhaseName.FAULTS:
            for action in self._faults.next(now, is_probing=self._is_probing):
                self._outbox.append(action)
                if isinstance(action, Undo):
                    self._undone_at[action.unit] = now
        if not self._awaits_runtime:
            self._invoke_requests(now)
        actions = self._outbox.copy()
        self._outbox.clear()  # In place, because the pool appends to this list.
        return actions

    def invoke(self, request: Request, now: int) -> Invocation:
        """Record an operation that a script invokes directly."""
        self._pool.invoke(request, self._phase, now)
        self._outbox.clear()
        return self._pool.open[self._pool.invoked_count - 1].op

    def end(self, now: int) -> None:
        """End the run, and skip its remaining phases."""
        self._advance_clock(now)
        self._phase = THE_END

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
                self._awaits_runtime &= not unit.fault.after_heal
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
            case Healed() if self._healed_at is not None:  # a later heal, after a fault of the ending
                self._faults.healed(now)
                self._recovery.healed(now)
                self._awaits_runtime = False
            case Healed():
                self._awaits_runtime = False
                self._healed_at = now
                self._extended_timeouts.units.clear()
                self._pool.reset_deadlines(now + self._recovery.bound)
                self._faults.healed(now)
                self._recovery.healed(now)
                self._incidents.healed(now)
            case HostLost(server, reason):
                self._incidents.host_lost(server, reason, now)
                self._recovery.has_lost_servers = True
                self._watch.bound = None
            case Crashed():
                self._watch.disturbed()
                self._incidents.crashed(event, now, self._started_at)
            case InvariantBroken(monitor, sentence, node, reason):
                finding = Finding(monitor=monitor, sentence=sentence, node=node, time=now, reason=reason)
                self._incidents.findings.append(finding)

    @property
    def _warm_up_violation(self) -> Liveness | None:
        return None if self._warm_up is None or self._incidents.lost_hosts else self._warm_up.violation

    @property
    def _walk(self) -> WalkRecord | None:
        controller = self._faults.controller
        return controller.walk_record if isinstance(controller, SteppedController) else None

    @property
    def _is_probing(self) -> bool:
        return self._interrupted_phase is not None

    @property
    def _is_watched(self) -> bool:
        """After the heal, the probes of the ending limit a calm."""
        return self.phase == PhaseName.FAULTS or (self.phase == PhaseName.AWAY and self._watch.outage is not None)

    def _advance_clock(self, now: int) -> None:
        self._faults.advance(now)
        self._now = now

    def _check_progress(self) -> None:
        """Interrupt the workload to probe a system that seems stuck. If a wait is in vain, the ending decides."""
        watch = self._watch
        if watch.suspects(self._now) and (probes := self._pool.call_workload(self._recovery.last_probes, watch.outage)):
            self._pool.abandon_all(self._now)
            self._interrupted_phase = self._phase
            self._phase = Phase(self.phase, probes, probes.deadline, awaits_responses=False)
        elif self._faults.wait.is_in_vain and self.phase == PhaseName.FAULTS:
            self._stop_requests()

    def _stop_requests(self) -> None:
        """End the fault phase as soon as its open operations complete."""
        self._phase, self._interrupted_phase = replace(self._fault_phase, generator=Each(())), None

    def _invoke_requests(self, now: int) -> None:
        """Give requests to free threads until the generator waits. Move to the next phase when it is done."""
        self._wait_until = None
        if not self._pool.free_threads and self._only_overdue():
            # Every client is waiting for the heal. The generator normally ends the phase, but it is called only for a
            # free thread, so end the phase here at its deadline.
            end = self._faults.controller.deadline(now)
            if now >= end or self._is_probing:
                self._end_phase()
            if self.phase == PhaseName.FAULTS:
                self._wait_until = max(now, end)
        while not (self.done or self._awaits_runtime) and self._pool.free_threads:
            phase = self._phase
            context = Context(now, tuple(self._pool.free_threads), self._threads, self._faults.stable_since)
            step = self._pool.call_workload(phase.generator.next, context)
            if isinstance(step, Request):
                self._pool.invoke(step, phase, now)
            elif isinstance(step, Wait):
                self._wait_until = step.until
                return
            elif not isinstance(step, Done):
                name = self._prepared.test.workload
                raise ContractError(f"workload {name} gave {step!r:.80}, not a splitbrain.Request")
            elif self._pool.open and phase.awaits_responses and not self._only_overdue():
                return
            else:
                self._end_phase()
                if self.phase in (PhaseName.COMPARE, *AFTER_FINAL):  # Let the main loop look at the servers.
                    self._wait_until = now
                    return

    def _only_overdue(self) -> bool:
        """Whether all open operations of the fault phase wait for the heal."""
        return self.phase == PhaseName.FAULTS and self._extended_timeouts.overdue.issuperset(self._pool.open)

    def _end_phase(self) -> None:
        ended = self._phase
        self._pool.last_error = ""
        if self._interrupted_phase is not None:
            self._phase, self._interrupted_phase = self._interrupted_phase, None
            if violation := self._watch.violation(self._now):
                self._recovery.violation, self._later_phases = violation, iter(())
                self._faults.end()
                self._heal()
            return
        self._phase_ended_at = self._now
        if ended.name == PhaseName.WARM_UP:
            self._end_warm_up()
        elif ended.name == PhaseName.FAULTS:
            self._end_faults()
        elif ended.ends is not None:
            self._outbox.append(Undo(ended.ends.unit))
            self._heal()
        else:
            self._begin_phase(self._pool.call_workload(lambda phases: next(phases, THE_END), self._later_phases))

    def _end_warm_up(self) -> None:
        assert self._warm_up is not None
        if self._warm_up_violation:
            self._phase = THE_END
            return
        was_disturbed = self._incidents.has_outage or self._faults.units
        # A failed warm-up is a setup error only if no crash or fault can explain it.
        if self._warm_up.problem and not was_disturbed:
            raise warm_up_error(self._warm_up, self.summary.exchanges)
        self._warmed_at = self._now
        self._phase = self._fault_phase
        self._faults.begin(self._now)  # The schedule's time 0 is the end of the warm-up.

    def _end_faults(self) -> None:
        self._faults.end()
        prepared, walk = self._prepared, self._walk
        if repeats_walk(prepared.test) or (walk and walk.is_recordable):
            self._recovery.use(calls_after(prepared, walk.requests if walk else prepared.test.requests))
        faults = (*prepared.plan.faults, *(walk.faults if walk else ()))
        last_id = max((*self._faults.units, *(fault.unit for fault in faults)), default=-1)
        self._later_phases = self._recovery.phases(last_id + 1)
        self._heal()

    def _heal(self) -> None:
        """The next phase is chosen only after the heal, because it may depend on the state of the servers."""
        self._outbox.append(Heal())
        self._awaits_runtime = True
        self._phase = replace(THE_END, name=PhaseName.PROBES, awaits_responses=False)

    def _begin_phase(self, phase: Phase) -> None:
        self._phase = phase
        if phase.begins is not None:
            self._outbox.append(Inject(phase.begins))
            self._awaits_runtime = True
        self._has_passed_probes |= phase.name in (PhaseName.FINAL, PhaseName.DONE)
        if phase.name == PhaseName.DONE:  # After a violation, no response is worth waiting for.
            self._pool.abandon_all(self._now)
        if phase.name == PhaseName.FINAL:
            self._first_final = self._pool.invoked_count
        if phase.name in AFTER_FINAL and self._first_final_write is None:
            self._first_final_write = self._pool.invoked_count
