"""Injects faults into a running cluster by commands, and verifies that each command had an effect.

A command may succeed without affecting the tested cluster, so a fault counts only if it has a *symptom* (observers.py).
For example, `CommandInjector._inject` pauses the leader db1 in four stages:

1. The cleanup process (the *guardian*) runs `docker pause db1`. Such a command with its undo command is a *step*.
2. The symptom "db1 did not respond" appears, and the fault is reported as started. A command that never has a symptom
   makes the run inconclusive.
3. When the fault is due to end, the guardian runs `docker unpause db1`.
4. The next fault is triggered. Random faults (no `test.schedule`) first wait for the cluster to recover.

A `Unit` is a fault with its `chosen` targets, and `fault.unit` is the fault's id. Times are nanoseconds since the start
of the run. probe_injector.py has the subclass for `splitbrain probe`.
"""

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.state import PRIMARY_ROLES, ClusterState
from splitbrain.nemesis.effects import new_effect
from splitbrain.nemesis.fault import Effect, Fault, Trigger, TriggerEvent, Unit
from splitbrain.nemesis.injection.targets import resolve
from splitbrain.reports.model.reason_codes import InconclusiveReason
from splitbrain.support.units import SECOND
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.random_streams import stream
from splitbrain.systems.running.engine import format_command
from splitbrain.systems.system import FaultModel

from ...definition.test import Test
from ..actions import FailedOver, FaultsOver, HostLost, Injected, RuntimeEvent, Undone
from .cleanup_client import GuardianClient
from .observers import RECOVERED_AFTER_NS, SILENT, Observers, Symptom
from .plan import VERBS, omitted_families
from .undo_log import UndoableCommand

SYMPTOM_TIMEOUT_NS: Final = 6 * SECOND
"""A command has had no effect if no symptom is seen this long after it has ended."""
MIN_DURATION_FACTOR: Final = 3
"""Once its commands have finished, a fault lasts at least this many times as long as they took."""
FINAL_MARGIN_NS: Final = 3 * SECOND
"""No random fault begins in this last part of the fault phase, because it would hardly affect clients."""
SYSTEMD_ADVICE: Final = ": for longer kills set Restart=no in the unit"


class _ClosedError(Exception):
    """The run has ended, and the guardian undoes the rest."""


@dataclass(frozen=True)
class InjectorContext:
    """The parts of the runtime that the injector uses. `on_event` passes events and errors to the runner's thread.

    `steps` returns a fault's commands, and may raise UsageError. `locate` refreshes the servers' addresses.
    """

    cluster: RunningCluster
    guardian: GuardianClient
    observers: Observers
    now: Callable[[], int]
    on_event: Callable[[RuntimeEvent | BaseException], None]
    steps: Callable[[Unit], list[UndoableCommand]]
    locate: Callable[[], None]


class CommandInjector:
    """Runs each fault in a separate thread, so that clients continue while its commands run.

    `notes` are warnings. `output` is the probed command's output, or None while that command runs.
    """

    def __init__(self, test: Test, model: FaultModel, context: InjectorContext) -> None:
        self.effects: dict[int, Effect] = {}
        self.notes: list[str] = []
        self.output: str | None = ""
        self._test = test
        self._cluster = context.cluster
        self._guardian = context.guardian
        self._observers = context.observers
        self._now = context.now
        self._on_event = context.on_event
        self._steps = context.steps
        self._locate = context.locate
        self._groups = dict.fromkeys(self._cluster.nodes, "server")
        self._model = model.among(self._groups)
        self._armed: list[Fault] = []  # The faults that wait for another fault to start or stop.
        self._fired_triggers: set[tuple[TriggerEvent, int | None]] = set()  # ("start" or "stop", fault id)
        self._threads: list[threading.Thread] = []
        self._active: dict[int, Unit] = {}
        self._targets_by_fault: dict[int, tuple[str, ...]] = {}
        self._ending: set[int] = set()  # The faults that the runner has asked to end.
        self._failures: list[str] = []  # A failed command or undo, which makes the verdict unknown.
        self._effective: dict[str, bool] = {}
        """Whether each command has ever had an effect. The key is the message to report if it has not."""
        self._restarts: dict[str, list[int]] = {}
        """The durations of faults whose node recovered before the undo, keyed by a description of the recovery."""
        self._first_fault_missed = False
        """Whether the first fault lacked its symptom, so the commands may be reaching the wrong servers."""
        self._overtime = 0
        """The time spent waiting for failovers, which extends the fault phase."""
        self._healing = False  # Once true, active faults end and no others begin.
        self._closed = threading.Event()
        self._lock = threading.RLock()

    @property
    def has_active_fault(self) -> bool:
        return bool(self._active)

    @property
    def idle(self) -> bool:
        """Whether every fault that began is undone, and the wait for the cluster's recovery is over."""
        return not any(thread.is_alive() for thread in self._threads)

    @property
    def inconclusive_reason(self) -> InconclusiveReason | None:
        """Why the run cannot pass regardless of its history."""
        if self._failures:
            return InconclusiveReason(self._failures[0])
        ineffective = (message for message, had_effect in self._effective.items() if not had_effect)
        return next((InconclusiveReason(message, "no-fault-effect", "inert") for message in ineffective), None)

    @property
    def restart_warnings(self) -> list[str]:
        """A warning for each node that came back before its fault was undone."""
        advice = SYSTEMD_ADVICE if "systemctl" in self._cluster.commands.get("kill", "") else ""
        warnings = []
        for recovery, durations in self._restarts.items():
            times = f"{len(durations)} times" if len(durations) > 1 else "1 time"
            longest = max(durations) / SECOND
            warnings.append(f"{recovery} automatically ({times}), so it was down for at most {longest:.1f} s{advice}")
        return warnings

    def inject(self, fault: Fault) -> None:
        """Begin a fault now, or when the fault that it follows has started or stopped."""
        with self._lock:
            trigger = fault.at if isinstance(fault.at, Trigger) else None
            if trigger and (trigger.moment, trigger.follows) not in self._fired_triggers:
                self._armed.append(fault)
            elif not self._healing:
                self._spawn(partial(self._run, fault, trigger))

    arm = inject  # `inject` already waits for a fault's trigger.

    def undo(self, unit: int) -> None:
        self._ending.add(unit)

    def heal(self) -> None:
        """End all faults, and begin no more."""
        self._healing = True

    def record_client_timeout(self) -> None:
        """Do nothing: the observers count the timeouts of clients."""

    def close(self) -> None:
        self._closed.set()

    def _spawn(self, work: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                work()
            except _ClosedError:
                pass
            except Exception as error:
                self._on_event(error)

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        self._threads.append(thread)

    def _run(self, fault: Fault, trigger: Trigger | None) -> None:
        """Wait for the trigger's delay, and then begin the fault. This runs in the fault's own thread."""
        delay = trigger.wait if trigger else 0
        was_cancelled = self._wait(lambda: self._is_over(fault), delay)
        if not was_cancelled and not self._first_fault_missed:
            self._begin(fault, trigger)

    def _begin(self, fault: Fault, trigger: Trigger | None) -> None:
        """Inject or skip a fault that is due."""
        if fault.family in omitted_families(self._test, self._cluster):
            # Preflight found this fault type unsafe after it was planned. Skip it, but trigger its successors.
            self._fire_trigger("start", fault.unit)
            self._fire_trigger("stop", fault.unit)
        # Inject if the fault has a fixed time, if the user scheduled it, or if enough time is left.
        elif not trigger or self._test.schedule or self._now() < self._test.time + self._overtime - FINAL_MARGIN_NS:
            self._inject(self._resolve(fault))

    def _resolve(self, fault: Fault) -> Unit:
        """Choose the fault's targets from the servers' current roles, and mark the fault as active."""
        with self._lock:
            roles = self._observers.roles()
            stopped = {node for unit in self._active.values() for node in unit.nodes}
            up = frozenset(roles.keys() & self._groups.keys() - stopped)
            leaders = tuple(name for name in sorted(up) if roles[name] in PRIMARY_ROLES)
            state = ClusterState(
                groups=self._groups, clients=(), up=up, roles=roles, leaders=leaders, hit=self._targets_by_fault
            )
            random = stream(self._test.seed, "nemesis", str(fault.unit))
            unit = resolve(fault, state, self._model, random, beyond_tolerance=self._test.beyond_tolerance)
            # A remark says how this cluster's command differs from the usual meaning of the fault.
            if remark := self._cluster.remarks.get(VERBS[unit.fault.family]):
                unit = msgspec.structs.replace(unit, downgraded="; ".join(filter(None, (unit.downgraded, remark))))
            self._active[fault.unit] = unit
            self._targets_by_fault[fault.unit] = unit.chosen
            return unit

    def _inject(self, unit: Unit) -> None:
        """Take a fault through the four stages in the module docstring, beginning with its commands."""
        try:
            steps = self._steps(unit)
        except UsageError as error:
            steps = []
            self._fail([str(error)])
        began_at = self._now()
        is_first = not self._effective  # No command has been evaluated yet.
        self._fail(self._guardian.request("begin", steps).result().problems)
        earliest_end = self._now() + MIN_DURATION_FACTOR * (self._now() - began_at)

        # Confirm the fault, and keep it active until it is due to end.
        symptoms = self._wait_for_symptoms(unit, steps, began_at) if steps and not self._failures else []
        effect = self._report_start(unit, symptoms, began_at)
        if symptoms:
            self._wait_until_fault_ends(unit, effect, symptoms[-1].seen, earliest_end)
            if not unit.nodes:
                # A link fault (no killed or paused `nodes`) may have caused more symptoms meanwhile.
                describe_symptoms(effect, self._observers.symptoms(began_at))

        # Detect a miss, such as a kill or pause (`silences`) whose node kept responding.
        ineffective_steps = [step for step in steps if step.silences and step.node not in effect.targets]
        # A handwritten schedule may begin with a harmless partition, but a random one begins by isolating the leader.
        is_random_partition = unit.fault.family == "partition" and not self._test.schedule
        has_missed = ineffective_steps or (is_random_partition and steps and not symptoms)
        if is_first and has_missed and not self._failures and not self._healing:
            self._first_fault_missed = True
            self.notes.append("no more faults were injected, because the first had no client-visible effect")

        # Undo the fault, and trigger the next one.
        self._undo(steps, doubtful=ineffective_steps)
        self._report_stop(effect)
        for step in ineffective_steps:
            self._spawn(partial(self._undo_if_late, step))
        self._continue_after(unit.fault, began_at)

    def _continue_after(self, fault: Fault, since: int) -> None:
        """Trigger the next faults. A random schedule ends if its first fault missed or the cluster does not recover."""
        is_random = not self._test.schedule
        if is_random and self._first_fault_missed:
            self._on_event(FaultsOver())
        elif is_random and not self._failures and (problems := self._wait_for_recovery(since)):
            self.notes.append(f"no more faults were injected, because after fault {fault.unit} {problems}")
            self._on_event(FaultsOver())
        else:
            self._fire_trigger("stop", fault.unit)

    def _wait_for_symptoms(self, unit: Unit, steps: Sequence[UndoableCommand], since: int) -> list[Symptom]:
        """Wait for the fault's symptoms. A kill or a pause must silence its own node. A cut may have any symptom."""

        def symptoms() -> list[Symptom]:
            found = self._observers.symptoms(since)
            if not unit.nodes:
                return found
            return [symptom for symptom in found if symptom.text == SILENT and symptom.server in unit.nodes]

        if unit.nodes:  # The killed or paused servers. A link fault has none.
            self._wait(lambda: {symptom.server for symptom in symptoms()} == {*unit.nodes}, SYMPTOM_TIMEOUT_NS)
            for step in steps:
                silent = any(symptom.server == step.node for symptom in symptoms())
                self._record_effectiveness(
                    f"{format_command(step.command)} had no effect: {step.node} kept responding", silent
                )
        else:
            self._wait(
                lambda: bool(symptoms()) or self._healing,
                # For a fault that awaits a failover, `lasts` is only a limit, and `linger` is its duration after that.
                max(SYMPTOM_TIMEOUT_NS, unit.fault.linger or unit.fault.lasts),
            )
            command = self._cluster.commands.get(VERBS[unit.fault.family])
            subject = f"`{self._cluster.masked(command)}`" if command else f"the fault {unit.fault.family}"
            reason = no_effect_reason(self._observers.error_summary(since))
            self._record_effectiveness(f"{subject} {reason}", bool(symptoms()))
        return symptoms()

    def _report_start(self, unit: Unit, symptoms: Sequence[Symptom], since: int) -> Effect:
        """Report that the fault has begun. The history names only those targets at which it was seen."""
        silent_nodes = tuple(node for node in unit.nodes if any(symptom.server == node for symptom in symptoms))
        # `grudge` lists the cut or delayed links.
        observed_unit = msgspec.structs.replace(unit, nodes=silent_nodes, grudge=unit.grudge if symptoms else ())
        effect = self.effects[unit.fault.unit] = new_effect(observed_unit if symptoms else unit, since)
        if symptoms:
            effect.started = max(since, self._observers.onset(symptoms))
            describe_symptoms(effect, symptoms)
        else:
            effect.count = 0
            effect.targets = ()
        self._on_event(Injected(observed_unit, effect.started))
        self._fire_trigger("start", unit.fault.unit)
        return effect

    def _wait_until_fault_ends(self, unit: Unit, effect: Effect, last_symptom_at: int, earliest_end: int) -> None:
        """Wait until the fault is due to end, or all its nodes have recovered without an undo."""
        fault = unit.fault

        def recovered_nodes() -> list[str]:
            return [node for node in effect.targets if unit.nodes and self._observers.responds(node, last_symptom_at)]

        def has_new_leader() -> bool:
            roles = self._observers.roles()
            return any(role in PRIMARY_ROLES and name not in unit.chosen for name, role in roles.items())

        def should_end() -> bool:
            is_due = self._healing or (self._is_over(fault) and self._now() >= earliest_end)
            return is_due or 0 < len(recovered_nodes()) == len(effect.targets)

        if unit.deposes:  # The fault has hit a leader, and the runner waits for the failover.
            self._wait(lambda: should_end() or has_new_leader())
            if has_new_leader():
                self._on_event(FailedOver(fault.unit))
        self._wait(should_end)
        if fault.outage and self._test.open_ended:  # Without `--time`, the wait for a failover extends the run.
            self._overtime += max(0, self._now() - last_symptom_at - fault.linger)

        # Without a `start` command, a killed server must come back by itself.
        needs_automatic_restart = fault.family == "kill" and not self._cluster.commands["start"]
        if needs_automatic_restart:
            self._wait(lambda: len(recovered_nodes()) == len(effect.targets), self._cluster.recovery_time)

        # Record the servers that came back before the undo, for `restart_warnings`.
        if recovered := recovered_nodes():
            verb = "restarted" if fault.family == "kill" else "resumed"
            effect.seen += f", then {verb} by itself"
            for node in recovered:
                durations = self._restarts.setdefault(f"after a {fault.family}, {node} {verb}", [])
                durations.append(self._now() - (effect.started or last_symptom_at))
            effect.stopped = self._now() if len(recovered) == len(effect.targets) else None

    def _undo_if_late(self, step: UndoableCommand) -> None:
        """A command that seemed to have no effect may have it after its undo. Then the undo must run again."""

        def is_silent() -> bool:
            has_other_fault = any(step.node in unit.chosen for unit in list(self._active.values()))
            return not has_other_fault and not self._observers.responds(step.node, 0)

        self._wait(lambda: self._healing or is_silent())
        if is_silent():
            advice = "make the command wait for its effect"
            self.notes.append(f"{step.node} stopped responding long after {format_command(step.command)}: {advice}")
            self._undo([step])

    def _undo(self, steps: Sequence[UndoableCommand], doubtful: Sequence[UndoableCommand] = ()) -> None:
        """Undo the steps, and wait for their nodes. The `doubtful` steps stay in the undo log until the run ends.

        A failed undo is ignored if its node responds. For example, `docker unpause` fails if nothing is paused.
        """
        problems = self._guardian.request("undo", steps).result().problems
        if silenced := [step for step in steps if step.silences]:
            self._locate()
        undone_at = self._now()

        def still_silent() -> list[UndoableCommand]:
            return [step for step in silenced if not self._observers.responds(step.node, undone_at)]

        ran_undo = not problems and any(step.undo for step in steps)
        self._wait(lambda: not still_silent(), self._cluster.recovery_time if ran_undo else SYMPTOM_TIMEOUT_NS)
        unrecovered = still_silent()
        # "settle" removes the steps of recovered nodes from the undo log.
        self._guardian.request("settle", [step for step in silenced if step not in (*unrecovered, *doubtful)]).result()

        if unrecovered and not problems:
            step = unrecovered[0]
            limit = self._cluster.recovery_time / SECOND
            problems = (
                f"{step.node} did not respond within {limit:g} s after {format_command(step.undo or step.command)}",
            )
        # Fail if a node stays silent, or if the undo of a link fault or a probe failed.
        if problems and (unrecovered or not silenced):
            self._fail(problems)
            for node in {step.node for step in unrecovered or steps} - {""}:  # A probe's node is "".
                self._on_event(HostLost(node, "its fault could not be undone"))

    def _wait_for_recovery(self, since: int) -> str:
        """Wait for the symptoms that began after `since` to end. Return "", or a description of them on timeout."""
        limit = self._cluster.recovery_time
        earliest = self._now() + RECOVERED_AFTER_NS
        self._wait(
            lambda: self._now() > earliest and not self._observers.ongoing_problems(since), limit + RECOVERED_AFTER_NS
        )
        troubles = ", ".join(self._observers.ongoing_problems(since)) if self._now() >= earliest + limit else ""
        return troubles and f"the cluster did not recover within {limit / SECOND:g} s ({troubles})"

    def _report_stop(self, effect: Effect) -> None:
        effect.stopped = effect.stopped or self._now()
        with self._lock:
            del self._active[effect.unit]
        self._on_event(Undone(effect.unit, effect.stopped))

    def _fire_trigger(self, event: TriggerEvent, unit: int) -> None:
        """Begin the faults that wait for this fault to start or stop."""
        with self._lock:
            self._fired_triggers.add((event, unit))
            armed, self._armed = self._armed, []
            for fault in armed:
                self.inject(fault)

    def _record_effectiveness(self, no_effect_message: str, effective: bool) -> None:
        self._effective[no_effect_message] = effective or self._effective.get(no_effect_message, False)

    def _fail(self, problems: Sequence[str]) -> None:
        """If there are problems, record the first one and end fault injection."""
        if problems and not self._closed.is_set():
            messages = self.notes if self._failures else self._failures  # Only the first failure explains the verdict.
            messages.append(problems[0])
            self._healing = True
            self._on_event(FaultsOver())

    def _is_over(self, fault: Fault) -> bool:
        return self._healing or fault.unit in self._ending

    def _wait(self, until: Callable[[], bool], timeout_ns: float = inf) -> bool:
        """Wait for a condition, and return False on timeout. Raises `_ClosedError` if the run ends first."""
        deadline = self._now() + timeout_ns
        while not until():
            if self._now() >= deadline:
                return False
            if self._closed.wait(0.05):
                raise _ClosedError
        return True


def describe_symptoms(effect: Effect, symptoms: Sequence[Symptom]) -> None:
    """Name the first few symptoms in the effect."""
    texts = distinct_texts(symptoms)
    more = f", and {len(texts) - 3} more" if len(texts) > 3 else ""
    effect.count = len({symptom.server for symptom in symptoms})
    effect.seen = ", ".join(texts[:3]) + more


def no_effect_reason(observed: str, period: str = "") -> str:
    """Explain why a command does not count as a fault. `observed` describes changes that may have another cause."""
    if observed:
        return f"had no confirmed effect{period}: {observed}"
    return f"had no effect: no server or client showed a change{period}"


def distinct_texts(symptoms: Sequence[Symptom]) -> list[str]:
    return list(dict.fromkeys(map(str, symptoms)))
