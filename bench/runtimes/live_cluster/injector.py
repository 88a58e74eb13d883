"""Injects faults into a running cluster by commands. A fault counts only from when its symptom is seen."""

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.effects import begin
from splitbrain.nemesis.fault import Effect, Fault, Trigger, TriggerEvent, Unit
from splitbrain.nemesis.injection.cluster_state import PRIMARY_ROLES, ClusterState
from splitbrain.nemesis.injection.targets import resolve
from splitbrain.reports.model.record import Grade
from splitbrain.support.units import SECOND
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.random_streams import stream
from splitbrain.systems.running.engine import shown
from splitbrain.systems.system import FaultModel

from ...definition.probe import Probe
from ...definition.test import Test
from ..actions import FailedOver, FaultsOver, HostLost, Injected, RuntimeEvent, Undone
from .cleanup_client import GuardianLine
from .host_load import Strain, beyond_doubt
from .observers import CALM, SILENT, Observers, Symptom
from .plan import VERBS, left_out
from .steps import probe_step
from .undo_log import UndoableCommand

SEEN_WITHIN: Final = 6 * SECOND
"""A command has had no effect if no symptom is seen this long after it has ended."""
COMMANDS_LONG: Final = 3
"""A fault lasts at least this many times as long as its commands took."""
LAST: Final = 3 * SECOND
"""No random fault begins in this last part of the fault phase, because it would hardly affect clients."""
RESTART: Final = ": for longer kills set Restart=no in the unit"


class _ClosedError(Exception):
    """The run has ended, and the guardian undoes the rest."""


@dataclass(frozen=True)
class Surroundings:
    """The parts of the runtime that the injector uses. `tell` passes events and errors to the runner's thread.

    `steps` returns a fault's commands, and may raise UsageError. `locate` refreshes the servers' addresses.
    """

    cluster: RunningCluster
    guardian: GuardianLine
    observers: Observers
    now: Callable[[], int]
    tell: Callable[[RuntimeEvent | BaseException], None]
    steps: Callable[[Unit], list[UndoableCommand]]
    locate: Callable[[], None]


class CommandInjector:
    """Runs each fault in a separate thread, so that clients continue while its commands run.

    `notes` are warnings. `output` is the probed command's output, or None while that command runs.
    """

    def __init__(self, test: Test, model: FaultModel, surroundings: Surroundings) -> None:
        self.effects: dict[int, Effect] = {}
        self.notes: list[str] = []
        self.output: str | None = ""
        self._test = test
        self._cluster, self._guardian = surroundings.cluster, surroundings.guardian
        self._observers, self._now, self._tell = surroundings.observers, surroundings.now, surroundings.tell
        self._steps, self._locate = surroundings.steps, surroundings.locate
        self._groups = dict.fromkeys(self._cluster.nodes, "server")
        self._model = model.among(self._groups)
        self._armed: list[Fault] = []
        self._passed: set[tuple[TriggerEvent, int | None]] = set()
        self._threads: list[threading.Thread] = []
        self._active: dict[int, Unit] = {}
        self._hit: dict[int, tuple[str, ...]] = {}
        self._ending: set[int] = set()
        self._failures: list[str] = []
        self._effective: dict[str, bool] = {}
        """Whether each command has ever had an effect. The key is the message to report if it has not."""
        self._restarts: dict[str, list[int]] = {}
        """The durations of faults whose node recovered before the undo, keyed by a description of the recovery."""
        self._missed = False
        """Whether the first fault has hit something that clients do not see."""
        self._overtime = 0
        """By how much outages have made the fault phase longer."""
        self._healing = False
        self._closed = threading.Event()
        self._lock = threading.RLock()

    @property
    def in_force(self) -> bool:
        return bool(self._active)

    @property
    def idle(self) -> bool:
        """Whether every fault that began is undone, and the wait for the cluster's recovery is over."""
        return not any(thread.is_alive() for thread in self._threads)

    @property
    def objection(self) -> tuple[Grade, str] | None:
        """The verdict and its reason if the run cannot pass regardless of its history."""
        if self._failures:
            return "unknown", self._failures[0]
        return next((("inert", sentence) for sentence, had in self._effective.items() if not had), None)

    @property
    def restarts(self) -> list[str]:
        """A sentence for each node that came back before its fault was undone."""
        return [
            f"{what} automatically ({len(lengths)} time{'s' * (len(lengths) > 1)}), so it was down for at most "
            f"{max(lengths) / SECOND:.1f} s{RESTART * ('systemctl' in self._cluster.commands.get('kill', ''))}"
            for what, lengths in self._restarts.items()
        ]

    def inject(self, fault: Fault) -> None:
        """Begin a fault now, or when the fault that it follows has started or stopped."""
        with self._lock:
            trigger = fault.at if isinstance(fault.at, Trigger) else None
            if trigger and (trigger.moment, trigger.follows) not in self._passed:
                self._armed.append(fault)
            elif not self._healing:
                self._spawn(partial(self._run, fault, trigger))

    arm = inject

    def undo(self, unit: int) -> None:
        self._ending.add(unit)

    def heal(self) -> None:
        """End all faults, and begin no more."""
        self._healing = True

    def given_up(self) -> None:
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
                self._tell(error)

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        self._threads.append(thread)

    def _run(self, fault: Fault, trigger: Trigger | None) -> None:
        if self._wait(lambda: self._is_over(fault), trigger.wait if trigger else 0) or self._missed:
            return
        if self._test.probe is not None:
            self._probe(fault, self._test.probe)
        elif fault.family in left_out(self._test, self._cluster):  # the servers have shown a risk after the planning
            self._pass("start", fault.unit)
            self._pass("stop", fault.unit)
        elif not trigger or self._test.schedule or self._now() < self._test.time + self._overtime - LAST:
            self._inject(self._resolve(fault))

    def _resolve(self, fault: Fault) -> Unit:
        with self._lock:
            roles = self._observers.roles()
            stopped = {node for unit in self._active.values() for node in unit.nodes}
            up = frozenset(roles.keys() & self._groups.keys() - stopped)
            state = ClusterState(groups=self._groups, clients=(), up=up, roles=roles, hit=self._hit)
            random = stream(self._test.seed, "nemesis", str(fault.unit))
            unit = resolve(fault, state, self._model, random, beyond_tolerance=self._test.beyond_tolerance)
            if remark := self._cluster.remarks.get(VERBS[unit.fault.family]):
                unit = msgspec.structs.replace(unit, downgraded="; ".join(filter(None, (unit.downgraded, remark))))
            self._active[fault.unit], self._hit[fault.unit] = unit, unit.chosen
            return unit

    def _inject(self, unit: Unit) -> None:
        try:
            steps = self._steps(unit)
        except UsageError as error:
            steps = []
            self._fail([str(error)])
        fault, since, is_first = unit.fault, self._now(), not self._effective
        self._fail(self._guardian.ask("begin", steps).result().problems)
        shortest = self._now() + COMMANDS_LONG * (self._now() - since)
        seen = self._see(unit, steps, since) if steps and not self._failures else []
        effect = self._announce(unit, seen, since)
        if seen:
            self._hold(unit, effect, seen[-1].seen, shortest)
        if seen and not unit.nodes:
            _describe(effect, self._observers.symptoms(since))
        unseen = [step for step in steps if step.silences and step.node not in effect.targets]
        # A handwritten schedule may begin with a harmless partition, but a random one begins by isolating the leader.
        is_blind = unseen or (steps and not seen and fault.family == "partition" and not self._test.schedule)
        if is_first and is_blind and not self._failures and not self._healing:
            self._missed = True
            self.notes.append("no more faults were injected, because the first had no client-visible effect")
        self._undo(steps, doubtful=unseen)
        self._stop(effect)
        for step in unseen:
            self._spawn(partial(self._undo_if_late, step))
        if self._missed and not self._test.schedule:
            self._tell(FaultsOver())
        elif not self._failures and not self._test.schedule and (troubles := self._recover(since)):
            self.notes.append(f"no more faults were injected, because after fault {fault.unit} {troubles}")
            self._tell(FaultsOver())
        else:
            self._pass("stop", fault.unit)

    def _see(self, unit: Unit, steps: Sequence[UndoableCommand], since: int) -> list[Symptom]:
        """Wait for the fault's symptoms. A kill or a pause must silence its own node. A cut may have any symptom."""

        def symptoms() -> list[Symptom]:
            found = self._observers.symptoms(since)
            return [each for each in found if not unit.nodes or (each.text == SILENT and each.server in unit.nodes)]

        if unit.nodes:
            self._wait(lambda: {each.server for each in symptoms()} == {*unit.nodes}, SEEN_WITHIN)
            for step in steps:
                silent = any(each.server == step.node for each in symptoms())
                self._judge(f"{shown(step.command)} had no effect: {step.node} kept responding", silent)
        else:
            self._wait(
                lambda: bool(symptoms()) or self._healing, max(SEEN_WITHIN, unit.fault.linger or unit.fault.lasts)
            )
            command = self._cluster.commands.get(VERBS[unit.fault.family])
            what = f"`{self._cluster.masked(command)}`" if command else f"the fault {unit.fault.family}"
            self._judge(f"{what} had no effect: no server or client showed a change", bool(symptoms()))
        return symptoms()

    def _announce(self, unit: Unit, seen: Sequence[Symptom], since: int) -> Effect:
        """Report that the fault has begun. The history names only those targets at which it was seen."""
        nodes = tuple(node for node in unit.nodes if any(each.server == node for each in seen))
        real = msgspec.structs.replace(unit, nodes=nodes, grudge=unit.grudge if seen else ())
        effect = self.effects[unit.fault.unit] = begin(real if seen else unit, since)
        if seen:
            effect.started = max(since, self._observers.onset(seen))
            _describe(effect, seen)
        else:
            effect.count, effect.targets = 0, ()
        self._tell(Injected(real, effect.started))
        self._pass("start", unit.fault.unit)
        return effect

    def _hold(self, unit: Unit, effect: Effect, seen: int, shortest: int) -> None:
        """Wait until the fault is due to end, or all its nodes have recovered without an undo."""

        def back() -> list[str]:
            return [node for node in effect.targets if unit.nodes and self._observers.answers(node, seen)]

        def is_over() -> bool:
            return self._healing or (self._is_over(unit.fault) and self._now() >= shortest)

        def replaced() -> bool:
            return any(
                role in PRIMARY_ROLES and name not in unit.chosen for name, role in self._observers.roles().items()
            )

        def ends() -> bool:
            return is_over() or 0 < len(back()) == len(effect.targets)

        if unit.deposes and self._wait(lambda: ends() or replaced()) and replaced():
            self._tell(FailedOver(unit.fault.unit))
        self._wait(ends)
        if unit.fault.outage and self._test.open_ended:
            self._overtime += max(0, self._now() - seen - unit.fault.linger)
        without_start = unit.fault.family == "kill" and not self._cluster.commands["start"]
        if without_start:
            self._wait(lambda: len(back()) == len(effect.targets), self._cluster.recovery_time)
        verb = "restarted" if unit.fault.family == "kill" else "resumed"
        if returned := back():
            effect.seen += f", then {verb} by itself"
            for node in returned:
                lengths = self._restarts.setdefault(f"after a {unit.fault.family}, {node} {verb}", [])
                lengths.append(self._now() - (effect.started or seen))
            effect.stopped = self._now() if len(returned) == len(effect.targets) else None

    def _undo_if_late(self, step: UndoableCommand) -> None:
        """A command that seemed to have no effect may have it after its undo. Then the undo must run again."""

        def is_silent() -> bool:
            hit = any(step.node in unit.chosen for unit in list(self._active.values()))
            return not hit and not self._observers.answers(step.node, 0)

        self._wait(lambda: self._healing or is_silent())
        if is_silent():
            self.notes.append(
                f"{step.node} stopped responding long after {shown(step.command)}: make the command wait for its effect"
            )
            self._undo([step])

    def _undo(self, steps: Sequence[UndoableCommand], doubtful: Sequence[UndoableCommand] = ()) -> None:
        """Undo the steps, and wait for their nodes. The `doubtful` steps stay in the undo log until the run ends.

        A failed undo is ignored if its node responds. For example, `docker unpause` fails if nothing is paused.
        """
        problems = self._guardian.ask("undo", steps).result().problems
        if silenced := [step for step in steps if step.silences]:
            self._locate()
        undone = self._now()

        def away() -> list[UndoableCommand]:
            return [step for step in silenced if not self._observers.answers(step.node, undone)]

        started = not problems and any(step.undo for step in steps)
        self._wait(lambda: not away(), self._cluster.recovery_time if started else SEEN_WITHIN)
        missing = away()
        self._guardian.ask("settle", [step for step in silenced if step not in (*missing, *doubtful)]).result()
        if missing and not problems:
            step, limit = missing[0], self._cluster.recovery_time / SECOND
            problems = (f"{step.node} did not respond within {limit:g} s after {shown(step.undo or step.command)}",)
        if problems and (missing or not silenced):
            self._fail(problems)
            for node in {step.node for step in missing or steps} - {""}:
                self._tell(HostLost(node, "its fault could not be undone"))

    def _probe(self, fault: Fault, probe: Probe) -> None:
        step, since, strain = probe_step(probe), self._now(), Strain(self._now)
        unit = self._active[fault.unit] = Unit(fault=fault, operation="command", input=shown(step.command))
        self.output = None
        command = self._guardian.ask("begin", [step])

        def symptoms() -> list[Symptom]:
            """Return the symptoms, unless load explains them: a busy machine also causes delays and elections."""
            found = self._observers.symptoms(since)
            return found if fault.unit in self.effects or beyond_doubt(found, strain) else []

        def watch(until: Callable[[], bool], limit: float) -> None:
            def look() -> bool:
                strain.look()
                if fault.unit not in self.effects and (seen := symptoms()):
                    self._announce(unit, seen, since)
                return until() or self._healing

            self._wait(look, limit)

        watch(command.done, inf)
        if command.done():
            self.output = command.result().output
        self._fail(
            command.result().problems if command.done() else [f"{shown(step.command)} did not finish within --time"]
        )
        watch(lambda: False, probe.after)
        if command.done():
            self._undo([step])
        seen = symptoms()
        if doubtful := {} if seen else dict.fromkeys(map(str, self._observers.symptoms(since))):
            self.notes.append(f"this machine was busy, so brief symptoms were ignored: {', '.join([*doubtful][:3])}")
        if seen and (troubles := self._recover(since)):
            self.notes.append(f"the effect of {shown(step.command)} may still be active: {troubles}")
        effect = self.effects.get(fault.unit) or self._announce(unit, seen, since)
        if seen := seen and self._observers.symptoms(since):
            _describe(effect, seen)
            effect.targets, effect.stopped = tuple(sorted({each.server for each in seen})), seen[-1].seen
        period = f"while it ran and for {probe.after / SECOND:g} s after it (--after)"
        change = "a clear change" if doubtful else "a change"
        self._judge(f"{shown(step.command)} had no effect: no server or client showed {change} {period}", bool(seen))
        self._stop(effect)
        self._tell(FaultsOver())

    def _recover(self, since: int) -> str:
        """Wait for the symptoms that began after `since` to end. Return "", or a description of them on timeout."""
        limit, earliest = self._cluster.recovery_time, self._now() + CALM
        self._wait(lambda: self._now() > earliest and not self._observers.troubles(since), limit + CALM)
        troubles = ", ".join(self._observers.troubles(since)) if self._now() >= earliest + limit else ""
        return troubles and f"the cluster did not recover within {limit / SECOND:g} s ({troubles})"

    def _stop(self, effect: Effect) -> None:
        effect.stopped = effect.stopped or self._now()
        with self._lock:
            del self._active[effect.unit]
        self._tell(Undone(effect.unit, effect.stopped))

    def _pass(self, moment: TriggerEvent, unit: int) -> None:
        """Begin the faults that have waited for this moment."""
        with self._lock:
            self._passed.add((moment, unit))
            armed, self._armed = self._armed, []
            for fault in armed:
                self.inject(fault)

    def _judge(self, sentence: str, effective: bool) -> None:
        self._effective[sentence] = effective or self._effective.get(sentence, False)

    def _fail(self, problems: Sequence[str]) -> None:
        if problems and not self._closed.is_set():
            (self.notes if self._failures else self._failures).append(problems[0])
            self._healing = True
            self._tell(FaultsOver())

    def _is_over(self, fault: Fault) -> bool:
        return self._healing or fault.unit in self._ending

    def _wait(self, until: Callable[[], bool], limit: float = inf) -> bool:
        """Wait for a condition, for `limit` nanoseconds at most. Returns whether it holds."""
        end = self._now() + limit
        while not until():
            if self._now() >= end:
                return False
            if self._closed.wait(0.05):
                raise _ClosedError
        return True


def _describe(effect: Effect, seen: Sequence[Symptom]) -> None:
    """Name the first few symptoms in the effect."""
    texts = list(dict.fromkeys(map(str, seen)))
    effect.count = len({each.server for each in seen})
    effect.seen = ", ".join(texts[:3]) + (f", and {len(texts) - 3} more" if texts[3:] else "")
