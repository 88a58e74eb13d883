"""Starts and ends the faults of a run's schedule. `build_fault_phase` also assembles the requests sent meanwhile.

For example, a kill is scheduled `at` 2 s and `lasts` 1 s. At 2 s, `FaultPhase.next` returns an `Inject` action. The
runtime confirms it through `began`, with a `Unit`: the fault and its resolved targets. One second later, `next` returns
an `Undo` with the fault's id (`fault.unit`). Three kinds of faults differ:

- If `at` is a trigger event, the fault is *armed*, and the runtime starts it when the event occurs.
- An *outage* lasts until a failover, and pauses the schedule's clock (controllers/plan_clock.py). The controller starts
  it, and the faults that it triggers (`in_outage`).
- An `after_heal` fault belongs to the ending (recovery/recovery.py).
"""

import heapq
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender, planned_sites
from splitbrain.nemesis.pacing import FaultPacer
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.planning.outages import OUTAGE_LIMIT_FACTOR
from splitbrain.support.units import NEVER
from splitbrain.systems.random_streams import stream
from splitbrain.systems.traits import has_verified_declaration

from ..definition.catalogue import is_users
from ..definition.generators import Generator, Limit, Stagger, TimeLimit, Timetable
from ..definition.test import Test
from ..definition.workload import Calls, Workload
from ..runtimes.actions import Action, Arm, Inject, TrackCrashPoints, Undo, WatchMoments
from .controllers.interface import FaultController
from .controllers.outage import OutageController, OutageRequests
from .controllers.plan_clock import PlanClock
from .controllers.scenario import ScenarioController
from .prepared_run import PreparedRun
from .requests.backoff import Backoff
from .requests.key_guard import FreeKeys, GuardReads, KeyGuard
from .requests.pending_reads import PendingReads
from .requests.read_only import OnlyReads, reads_of
from .requests.scenario import Rounds, plain_writes
from .requests.suspension import WhileSuspending
from .watch.progress_watch import ProgressWatch
from .watch.service_wait import RequestsWhileWaiting, ServiceWait


def build_fault_phase(prepared: PreparedRun, calls: Calls) -> tuple[FaultPhase, Generator]:
    """Build the fault phase, and the generator of the clients' requests during it."""
    test, system, workload, plan = prepared.test, prepared.system, prepared.workload, prepared.plan
    outline = plan.outline
    pace = int(workload.pace(test) * outline.stretch)  # the mean time between requests, longer for a slow system
    real_time = not prepared.kind.is_deterministic
    may_set_failover = not has_verified_declaration(system)
    outages = OutageController(test, plan.faults, outline, real_time=real_time, may_set_failover=may_set_failover)
    suspender = _thread_suspender(prepared)
    guard = _key_guard(prepared, calls)
    # `FreeKeys` drops requests, which a user's workload may not tolerate.
    if guard is not None and not is_users(test.workload):
        calls = replace(calls, faults=FreeKeys(guard, calls.faults))
    steering = prepared.steer(prepared, calls) if prepared.steer else None
    observers: list[Action] = []
    if prepared.is_traced:
        observers.append(TrackCrashPoints(steering.selector if steering else None, suspender))

    watch = ProgressWatch(prepared)

    # Case 1: a search strategy chooses the faults and the requests during the run.
    if steering is not None:
        if steering.moments is not None:
            observers.append(WatchMoments(steering.moments))
        wait = ServiceWait(prepared, watch, None)
        phase = FaultPhase(plan, steering.controller, PlanClock(outages, None), watch, wait, observers, guard)
        return phase, steering.controller if guard is None else GuardReads(guard, steering.controller)

    # Case 2: scenarios. No timed faults have to wait, so the schedule clock never pauses.
    if outline.scenarios:
        controller = _scenario_controller(prepared, calls)
        phase = FaultPhase(plan, controller, PlanClock(outages, None), watch, ServiceWait(prepared, watch, None))
        return phase, Limit(test.operations, controller)

    # Case 3: the faults follow the schedule, and the clients follow the workload.
    requests = calls.faults
    last_outage_with_writes = outline.writes_until
    if last_outage_with_writes and (reads := reads_of(workload, calls)):
        requests = OnlyReads(requests, reads, lambda: outages.finished_count >= last_outage_with_writes)
    requests = _paced(requests, test, workload, calls, pace)
    if guard is not None:
        requests = Limit(test.operations, GuardReads(guard, requests))
    if suspender is not None and not plan.faults:
        requests = WhileSuspending(suspender, requests)
    if outline.backs_off:
        requests = Backoff(requests)

    # A pacer holds faults back until clients are served, unless the user's schedule or a set `interval` times them.
    needs_pacer = real_time and not test.schedule and not system.fault_model.interval
    length = int(workload.lasts(test) * outline.stretch)
    pacer = FaultPacer(length, pace) if needs_pacer else None
    has_fixed_length = test.requests or (real_time and not test.open_ended)
    wait = ServiceWait(prepared, watch, None if has_fixed_length else length)
    clock = PlanClock(outages, pacer, wait if wait.holds_faults else None)
    phase = FaultPhase(plan, outages, clock, watch, wait, observers, guard)

    def waited() -> int:
        return wait.extension

    # An explicit number of operations (`is_counted`) or an outage can extend the phase, so its end is not fixed.
    if test.is_counted or any(fault.outage for fault in plan.faults):
        requests = OutageRequests(outages, requests, waited)
    else:
        requests = TimeLimit(outline.time, requests, waited)
    return phase, requests if has_fixed_length else RequestsWhileWaiting(wait, requests, calls.faults)


def _paced(requests: Generator, test: Test, workload: Workload, calls: Calls, pace: int) -> Generator:
    """Limit the number and rate of the requests. If the test has fixed requests, use those instead."""
    if test.requests:
        return Timetable(request for request in test.requests if request.at is not None)
    # An application's test suite is one long operation, which starts without the usual random delay.
    is_suite = workload.measure_suite is not None and not calls.warms_up
    random = stream(test.seed, "workload", "pace")
    return Stagger(pace, random, Limit(test.operations, requests), at_once=is_suite)


def _thread_suspender(prepared: PreparedRun) -> ThreadSuspender | None:
    test, plan = prepared.test, prepared.plan
    if not (plan.stalls or planned_sites(plan)):
        return None
    model = None if test.beyond_tolerance else prepared.system.fault_model
    return ThreadSuspender(plan, model, prepared.groups, test.seed)


def _key_guard(prepared: PreparedRun, calls: Calls) -> KeyGuard | None:
    """Return a guard that keeps clients from overwriting a key until each server was read after a fault.

    It applies only to a simulated database with several replicas and keys, and not to fixed faults or requests.
    A walk needs none, because it reads each key before that is overwritten.
    """
    is_fixed = prepared.test.requests or prepared.test.schedule
    if is_fixed or prepared.plan.has_walk or not (prepared.system.database and prepared.is_traced):
        return None
    reads, contacts = reads_of(prepared.workload, calls), prepared.contacts
    return KeyGuard(PendingReads(reads, contacts)) if len(reads) > 1 and len({*contacts}) > 1 else None


def _scenario_controller(prepared: PreparedRun, calls: Calls) -> ScenarioController:
    test, system, workload, plan = prepared.test, prepared.system, prepared.workload, prepared.plan
    pace = workload.pace(test)
    scale = plan.outline.scale
    rounds = Rounds(
        Backoff(Stagger(pace, stream(test.seed, "workload", "pace"), calls.faults)),
        reads_of(workload, calls),
        plain_writes(calls),
        pace=pace,
        max_gap=scale // 6,
        random=stream(test.seed, "workload", "rounds"),
    )
    max_wait = system.fault_model.liveness or OUTAGE_LIMIT_FACTOR * scale
    writers = 1 if system.fault_model.failover else test.servers  # Without a leader, each server takes writes.
    return ScenarioController(plan, rounds, max_wait=max_wait, writers=writers, seed=test.seed)


class _Start(NamedTuple):
    time: int
    unit: int
    fault: Fault


class _Stop(NamedTuple):
    time: int
    unit: int


class FaultPhase:
    """Decides when to start and end the faults of a plan. Times are nanoseconds on the runtime's clock.

    The phase begins with `initial_actions`.

    Attributes:
        units: The faults that have started, by id.
        timeouts: The extended client timeout under each active fault that sets one, by id.
        due_at: When each fault was injected or armed.
        stable_since: As in `Context`.
    """

    __slots__ = (
        "_added",
        "_added_units",
        "_armed",
        "_due",
        "_guard",
        "_initial_actions",
        "_is_healed",
        "_stops",
        "_unreached",
        "clock",
        "controller",
        "due_at",
        "stable_since",
        "timeouts",
        "units",
        "wait",
        "watch",
    )

    def __init__(
        self,
        plan: Plan,
        controller: FaultController,
        clock: PlanClock,
        watch: ProgressWatch,
        wait: ServiceWait,
        initial_actions: Sequence[Action] = (),
        guard: KeyGuard | None = None,
    ) -> None:
        self.watch = watch
        self.wait = wait
        self._guard = guard
        self._initial_actions = list(initial_actions)
        self.controller = controller
        self.clock = clock
        self.due_at: dict[int, int] = {}
        self.timeouts: dict[int, int] = {}
        self.units: dict[int, Unit] = {}
        self.stable_since = 0
        # Faults that others start count as unreached until they appear in `units`.
        self._unreached = {fault.unit for fault in plan.faults if fault.after_heal or fault.in_outage or fault.outage}
        self._added_units = plan.added  # The faults from `Plan.with_fault`, which outages do not postpone.
        timed = sorted(
            _Start(fault.begins, fault.unit, fault)
            for fault in plan.faults
            if not (fault.after_heal or fault.in_outage)
        )
        self._due = [start for start in timed if start.unit not in plan.added]
        """A heap of the upcoming faults, by schedule time."""
        self._added = [start for start in timed if start.unit in plan.added]
        """A heap of the faults in `plan.added`, whose times are on the runtime's clock."""
        self._armed: dict[int, Fault] = {}
        """The faults that wait for their trigger, by id."""
        self._stops: list[_Stop] = []
        """A heap of the times at which active faults end, and armed ones expire."""
        self._is_healed = False

    def begin(self, now: int) -> None:
        """Make `now` time 0 of the schedule."""
        self.clock.begin(now)
        self.controller.begin(now)
        self.watch.begin(now)
        self.wait.begin(now)

    def advance(self, now: int) -> None:
        self.clock.advance(now)
        self.wait.advance(now)

    def wake(self, now: int, *, is_probing: bool) -> int:
        """When to call `next` again at the latest, or NEVER."""
        wake = min(self._stops[0].time if self._stops else NEVER, self.wait.wake)
        if self._due and not self.clock.is_paused:
            wake = min(wake, self.clock.to_runtime(self._due[0].time))
        if self._added:
            wake = min(wake, self._added[0].time)
        if self._stops or self._armed:
            wake = min(wake, self.clock.limit)
        return wake if is_probing or self._holds_controller else self.controller.wake(now, wake)

    @property
    def unreached_faults(self) -> frozenset[int]:
        """The ids of the faults that the run did not reach, or whose trigger never fired."""
        return frozenset({*self._unreached, *self._not_due_yet()} - self.units.keys())

    def next(self, now: int, *, is_probing: bool) -> list[Action]:
        """The actions that are due. While the runner `is_probing`, the controller has no clients, and must wait."""
        is_due = self._due and self._due[0].time <= self.clock.time and not self.clock.is_paused
        self.wait.decide(self._due[0].fault if is_due and self.wait.holds_faults else None)
        actions = [] if is_probing or self._holds_controller else self.controller.actions(now)
        actions = self._with_due_actions(actions, now)
        for action in actions:
            if isinstance(action, Undo):  # The runtime may confirm the end of a kill only once its servers are ready.
                self.watch.fault_is_ending(action.unit)
                self.wait.fault_is_ending(action.unit)
        return actions

    @property
    def _holds_controller(self) -> bool:
        return self.wait.since is not None and self.wait.holds_faults

    def _with_due_actions(self, actions: list[Action], now: int) -> list[Action]:
        clock = self.clock
        if self._initial_actions:
            actions, self._initial_actions = self._initial_actions + actions, []

        # In real time, end all faults early if clients have gone unserved for too long.
        if (self._stops or self._armed) and now >= clock.limit:
            clock.wait_for_service()
            actions += self._interrupt()

        # End the faults whose time is over. One that is still armed was never triggered.
        while self._stops and self._stops[0].time <= now:
            fault_id = heapq.heappop(self._stops).unit
            if self._armed.pop(fault_id, None):
                self._unreached.add(fault_id)
            actions.append(Undo(fault_id))

        # Start the faults that are due.
        while self._due and self._due[0].time <= clock.time and not clock.is_paused:
            actions += self._start(heapq.heappop(self._due).fault, now)
        while self._added and self._added[0].time <= now:
            actions += self._start(heapq.heappop(self._added).fault, now)
        return actions

    def began(self, unit: Unit, now: int) -> list[Action]:
        """Record a started fault and schedule its end. Undo it immediately if the other faults were already ended."""
        fault = unit.fault
        self.units[fault.unit] = unit
        self.due_at.setdefault(fault.unit, fault.begins)  # A controller's own fault has a time on the runtime's clock.
        self._armed.pop(fault.unit, None)
        self.stable_since = now
        self.watch.fault_began(unit, now)
        if fault.after_heal:
            return []  # It ends with its phase.
        if self._guard is not None and fault.family != "stall":  # a thread suspension
            self._guard.began(unit)
        self.wait.fault_began(unit)
        # `patient-clients` has its own rules (patient_clients.py).
        if fault.timeout and fault.family != "patient-clients":
            self.timeouts[fault.unit] = fault.timeout
        if self.controller.began(unit, now):  # The controller will end it.
            return []
        if self._is_healed or self.clock.waits_for_service:
            return [Undo(fault.unit)]
        heapq.heappush(self._stops, _Stop(now + fault.lasts, fault.unit))
        return []

    def ended(self, unit: int, now: int) -> None:
        self.timeouts.pop(unit, None)
        self.stable_since = now
        self.controller.ended(unit, now)
        if self._guard is not None:
            self._guard.ended(unit, now)
        self.watch.fault_ended(unit)
        self.wait.fault_is_ending(unit)

    def invoked(self, thread: int, op: Invocation) -> None:
        self.watch.invoked(op)
        self.wait.invoked(thread, op)

    def completed(self, thread: int, op: Invocation, completion: Completion) -> None:
        self.watch.completed(op, completion)
        self.wait.completed(thread, op, completion)
        if completion.outcome == "ok":
            self.clock.succeeded(self._due[0].time if self._due else None)

    def end(self) -> None:
        """Cancel all pending faults, because recovery begins."""
        self._unreached.update(self._armed, self._not_due_yet())
        self.controller.end()
        self.wait.end()
        self._armed.clear()
        self._due.clear()
        self._added.clear()
        self._stops.clear()

    def healed(self, now: int) -> None:
        """All faults are over."""
        self._is_healed = True
        self.stable_since = now
        self.clock.stop_waiting()
        for fault_id in self.units:
            self.watch.fault_ended(fault_id)
        self._stops.clear()

    def _not_due_yet(self) -> list[int]:
        return [unit for _, unit, _ in (*self._due, *self._added)]

    def _start(self, fault: Fault, now: int) -> list[Action]:
        """Inject a due fault, arm its trigger, or pass an outage to the controller."""
        if fault.unit in self.units:
            return []  # Its trigger came while it was being disarmed.
        self.due_at[fault.unit] = now
        if isinstance(fault.at, int) and fault.outage:
            self.controller.on_outage_due(fault, now)
            return []
        if isinstance(fault.at, int):
            return [Inject(fault)]
        self._armed[fault.unit] = fault
        if fault.by:  # the time at which it expires, whether or not its trigger has fired
            expires_at = fault.by if fault.unit in self._added_units else self.clock.to_runtime(fault.by)
            heapq.heappush(self._stops, _Stop(expires_at, fault.unit))
        return [Arm(fault)]

    def _interrupt(self) -> list[Action]:
        """End the active faults. Armed faults are disarmed, and armed again when the schedule resumes."""
        actions: list[Action] = [*map(Undo, dict.fromkeys((*(unit for _, unit in self._stops), *self._armed)))]
        self._stops.clear()
        for fault in self._armed.values():
            heapq.heappush(self._due, _Start(self.clock.time, fault.unit, fault))
        self._armed.clear()
        return actions
