"""A run as a state machine without I/O: it decides what happens next and records what came of it.

    faults ──▶ heal ──▶ probes ──▶ away ──▶ final ──▶ done

The fault phase lasts until the workload is exhausted or its time is over, and no operation is open. Then everything
is healed, each client proves that it is served again, servers go away, and the workload's final operations follow
(recovery.py). The times of the faults are decided in fault_phase.py. A driver hands the actions to a world, and the
world's reports back:

    while not runner.done:
        for action in runner.next(world.now):
            world.perform(action)
        for report in world.advance(runner.wake):
            runner.handle(report, world.now)
"""

from collections.abc import Callable
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.errors import ContractError, HistoryError, SplitbrainError, UsageError
from splitbrain.histories.event import Completion, Invocation, NemesisEvent
from splitbrain.histories.journal import Journal
from splitbrain.histories.operation import Outcome, Value
from splitbrain.histories.value import to_key, to_value
from splitbrain.nemesis.effects import begin
from splitbrain.nemesis.plan import Plan
from splitbrain.reports.formatting.crash_text import with_fatal_line
from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.model.legacy import released_wording
from splitbrain.reports.model.record import Crash, Finding
from splitbrain.support.units import SECOND, length_of
from splitbrain.systems.stores.exchange import Exchange
from splitbrain.systems.system import System

from ..checking.finished_run import RunnerSummary
from ..checking.live_check import LiveChecker
from ..definition.generators import (
    Context,
    Done,
    Each,
    Generator,
    Request,
    Update,
    Wait,
)
from ..definition.test import Test
from ..definition.workload import Calls, Workload
from ..runtimes.actions import (
    Action,
    Completed,
    Crashed,
    Discard,
    FailedOver,
    FaultsOver,
    Heal,
    Healed,
    HostLost,
    Inject,
    Injected,
    InvariantBroken,
    Invoke,
    RuntimeEvent,
    Undo,
    Undone,
)
from ..runtimes.crash import with_time
from .controllers.churn import ChurnController
from .controllers.plan_clock import NEVER
from .fault_phase import fault_phase
from .patient_clients import ExtendedTimeouts
from .phase import Phase
from .recovery import Recovery
from .requests.read_only import reads_of
from .warm_up import warm_up

T = TypeVar("T")
R = TypeVar("R")


class Open(Struct, frozen=True):
    """An operation without completion yet. `asker` is the generator that is told of its end."""

    thread: int
    op: Invocation
    deadline: int
    asker: Generator


class Runner:
    """See the module's text. Everything that happens is written to `journal`, invocations before they are performed.

    Raises ContractError for an answer that is none, and if the workload's own code raises. Raises UsageError if
    operations do not work in the warm-up (warm_up.py).
    """

    __slots__ = (
        "_begun",
        "_clients",
        "_count",
        "_crashes",
        "_exchanges",
        "_faults",
        "_findings",
        "_first_final",
        "_free",
        "_healed_at",
        "_healing",
        "_is_read",
        "_journal",
        "_lost",
        "_next_deadline",
        "_now",
        "_open",
        "_outbox",
        "_own_timeouts",
        "_patience",
        "_phases",
        "_process",
        "_recovery",
        "_renews_at_failover",
        "_threads",
        "_timeouts",
        "_undone_at",
        "_wait",
        "_warm_up",
        "_warmed_at",
        "_watch",
        "_workload",
        "has_begun",
        "script",
    )  # fmt: skip

    def __init__(self, test: Test, system: System, workload: Workload, plan: Plan, journal: Journal) -> None:
        self._clients = test.clients
        self._threads = tuple(range(test.clients))
        self._workload = test.workload
        self._is_read = None if system.database is None else workload.changes_nothing
        self._journal = journal
        # Chosen requests are those of a shrunk run, which needs all of them.
        self._watch = LiveChecker(workload.checkers, False) if test.heal_on_violation and not test.requests else None
        self.script = workload.script
        calls = workload.calls_of(test)
        outline = plan.outline
        if outline.ends_with_checks:
            calls = Calls(calls.faults, probes=())
        key_reads = reads_of(workload, calls)
        reads = key_reads if outline.scenarios or any(fault.outage for fault in plan.faults) else ()
        # A workload with such reads keeps values under keys, so its clients hold nothing that a new one would lack.
        self._renews_at_failover = bool(reads and outline.outages)
        reads = reads if outline.reads_first else ()
        self._patience = ExtendedTimeouts()
        self._faults, requests = fault_phase(test, system, workload, calls, plan)
        self._recovery = Recovery(
            test, system, calls, plan.faults, reads, self._faults.units, self._patience, key_reads
        )
        longer = self._faults.timeouts
        faults = Phase("faults", requests, lambda thread, now: now + max((test.timeout, *longer.values())))
        self._phases = [faults, *self._recovery.phases(workload.changes_nothing)]
        self._warmed_at = 0
        self._first_final: int | None = None
        self._exchanges: list[Exchange] = []
        self._warm_up = warm_up(test, system, workload, calls, self._recovery.promised, self._exchanges)
        if self._warm_up is not None:
            self._phases.insert(0, Phase("warm-up", self._warm_up, self._warm_up.deadline))
        self._process = list(range(test.clients))
        self._free = list(range(test.clients))
        self._open: dict[int, Open] = {}
        self._next_deadline = NEVER
        self._count = 0
        self.has_begun = False
        self._begun = 0
        self._outbox: list[Action] = []
        self._healing = False
        self._healed_at: int | None = None
        self._wait: int | None = None
        self._now = 0
        self._timeouts: dict[int, int] = {}  # of the faults `clients.timeout` in force, by unit
        self._own_timeouts: dict[int, int] = {}  # of the unanswered requests that have one, by operation
        self._undone_at: dict[int, int] = {}
        self._findings: list[Finding] = []
        self._lost: list[str] = []
        self._crashes: list[Crash] = []

    def begin(self, now: int) -> None:
        """The run begins at this time of the world's clock, in place of 0: its nodes were not ready before."""
        self.has_begun = True
        self._begun = self._now = now
        self._faults.begin(now)

    def expect(self, recovery: int) -> None:
        """Faults leave time for a system that may take this long to serve again (nanoseconds)."""
        self._faults.clock.expect(recovery)

    @property
    def done(self) -> bool:
        return not self._phases

    @property
    def phase(self) -> str:
        """`warm-up`, `faults`, `probes`, `away`, `final`, or `done`."""
        return self._phases[0].name if self._phases else "done"

    @property
    def has_failed(self) -> bool:
        """Whether a server has crashed without an excuse, or the system has not recovered as it promises."""
        if any(not crash.excuse for crash in self._crashes):
            return True
        return self._recovery.promised is not None and not self._lost and self._recovery.unserved() is not None

    @property
    def operations(self) -> int:
        """How many operations were invoked so far."""
        return self._count

    @property
    def wake(self) -> int | None:
        """When to call `next` again at the latest, if nothing is reported before (nanoseconds)."""
        if not self._phases:
            return self._now
        wake = min(self._next_deadline, NEVER if self.phase == "warm-up" else self._faults.wake(self._now))
        if self._wait is not None and self._wait < wake:
            wake = self._wait
        return None if wake == NEVER else wake

    @property
    def summary(self) -> RunnerSummary:
        """What came of the run so far."""
        return RunnerSummary(
            operations=self._count,
            healed_at=self._healed_at,
            ended_at=self._now,
            units=tuple(self._faults.units.values()),
            findings=tuple(self._findings),
            liveness=self._recovery.liveness(
                has_lost_servers=bool(self._lost), is_over=self.phase in ("final", "done")
            ),
            lost=tuple(self._lost),
            crashes=tuple(self._crashes),
            waited=self._faults.clock.waited,
            started_at=self._begun,
            warmed_at=self._warmed_at,
            first_final=self._first_final,
            exchanges=self._exchanges,
            timeouts=self._own_timeouts,
            changes=course.reported_changes if isinstance(course := self._faults.course, ChurnController) else (),
            due_at=self._faults.due_at,
            undone_at=self._undone_at,
            left=self._faults.left,
            awaited=self._patience.counts,
            warnings=tuple(self._faults.course.warnings),
        )

    def next(self, now: int) -> list[Action]:
        """What the world has to do at this time, in order."""
        self._pass(now)
        if self._next_deadline <= now:
            self._expire(now)
        if self._watch is not None and self._watch.stopped and self.phase == "faults":
            self._watch = None
            self._stop_requests()
        if not self._healing and self._healed_at is None and self.phase != "warm-up":
            for action in self._faults.next(now):
                self._outbox.append(action)
                if isinstance(action, Undo):
                    self._undone_at[action.unit] = now
        if not self._healing:
            self._invoke(now)
        actions, self._outbox = self._outbox, []
        return actions

    def invoke(self, request: Request, now: int) -> Invocation:
        """Record an operation that a script invokes by itself."""
        self._begin(request, self._phases[0], now)
        self._outbox.clear()
        return self._open[self._count - 1].op

    def end(self, now: int) -> None:
        """The script is over."""
        self._pass(now)
        self._phases.clear()

    def handle(self, report: RuntimeEvent, now: int) -> None:
        """Take in what happened in the world, at this time."""
        self._pass(now)
        match report:
            case Completed():
                if (operation := report.operation) in self._open:
                    self._own_timeouts.pop(operation, None)
                    self._exchanges += report.exchanges
                    said = None if report.error is None else encodable(report.error)
                    outcome = self._outcome(self._open[operation].op, report.outcome)
                    self._complete(operation, outcome, self._value(operation, report.output), said, now)
            case Injected(unit, since):
                self._outbox += self._faults.began(unit, now)
                if unit.fault.family == "clients.timeout":
                    self._timeouts[unit.fault.unit] = unit.fault.client_timeout
                    self._find_next_deadline()
                if unit.fault.family == "patient-clients":
                    self._patience.units[unit.fault.unit] = unit.fault.timeout
                effect = begin(unit, now)
                self._journal.write(
                    NemesisEvent(
                        what="start",
                        time=since or now,
                        unit=effect.unit,
                        fault=effect.family,
                        targets=effect.targets,
                        detail="; ".join(filter(None, (effect.detail, effect.downgraded))),
                    )
                )
            case FailedOver(unit):
                self._faults.course.failed_over(unit, now)
                if self._renews_at_failover:
                    # Clients that the old leader still serves would never meet the new one.
                    for thread in self._free[::2]:
                        self._renew(thread)
            case Undone(unit, since):
                self._faults.ended(unit, now)
                if self._timeouts.pop(unit, None) is not None:
                    self._find_next_deadline()
                self._patience.units.pop(unit, None)
                family = self._faults.units[unit].fault.family
                self._journal.write(NemesisEvent(what="stop", time=since or now, unit=unit, fault=family))
            case FaultsOver() if self.phase == "faults":
                self._stop_requests()
            case Healed() if self._healed_at is not None:
                self._healing = False
            case Healed():
                self._healing = False
                self._healed_at = now
                self._timeouts.clear()
                self._patience.units.clear()
                for operation, one in self._open.items():
                    self._open[operation] = replace(one, deadline=now + self._recovery.bound)
                self._find_next_deadline()
                self._faults.healed()
                self._journal.write(NemesisEvent(what="heal", time=now))
            case HostLost(server, reason):
                reason = encodable(reason)
                self._lost.append(f"{server} was lost: {reason}")
                detail = released_wording(reason)
                self._journal.write(NemesisEvent(what="lost", time=now, targets=(server,), detail=detail))
            case Crashed(node, sentence, excuse, traceback, details, origin, server, log):
                summary = encodable(with_fatal_line(sentence + details, log))
                sentence = encodable(with_time(sentence, now - self._begun, details) if details else sentence)
                self._faults.course.crashed(excuse)
                crash = Crash(
                    node=node,
                    sentence=sentence,
                    time=now,
                    excuse=excuse,
                    traceback=traceback,
                    origin=origin,
                    server=server,
                    summary=summary,
                    log=tuple(map(encodable, log)),
                )
                self._crashes.append(crash)
                detail = released_wording(sentence)
                self._journal.write(
                    NemesisEvent(what="crash", time=now, targets=(node,) if node else (), detail=detail)
                )
            case InvariantBroken(monitor, sentence, node, reason):
                self._findings.append(Finding(monitor=monitor, sentence=sentence, node=node, time=now, reason=reason))

    def _pass(self, now: int) -> None:
        self._faults.clock.pass_time(now)
        self._now = now

    def _stop_requests(self) -> None:
        """The fault phase ends as soon as its open operations have."""
        self._phases[0] = Phase("faults", Each(()), self._phases[0].deadline)

    def _record(self, event: Invocation | Completion) -> None:
        self._journal.write(event)
        if self._watch is not None:
            self._watch.event(event)

    def _deadline(self, one: Open) -> int:
        return min(one.deadline, one.op.time + min(self._timeouts.values())) if self._timeouts else one.deadline

    def _find_next_deadline(self) -> None:
        self._next_deadline = NEVER
        for one in self._open.values():
            if (deadline := self._deadline(one)) < self._next_deadline:
                self._next_deadline = deadline

    def _expire(self, now: int) -> None:
        for operation, one in list(self._open.items()):
            if self._deadline(one) > now:
                continue
            if not self._timeouts and (longer := self._patience.deadline(one.thread, one.op, now)):
                self._open[operation] = replace(one, deadline=longer)
                self._find_next_deadline()
            else:
                if self._healed_at is not None:
                    self._patience.given_up(one.op)
                waited = (now - one.op.time) / SECOND
                self._complete(operation, "info", None, f"no answer within {waited:g} s", now)

    def _invoke(self, now: int) -> None:
        self._wait = None
        if not self._free and self._only_overdue():  # No client is left who could ask the generator for the time.
            if now < (end := self._faults.course.deadline(now)):
                self._wait = end
            else:
                self._end_phase()
        while self._phases and self._free:
            phase = self._phases[0]
            step = self._ask(phase.generator.next, Context(now, tuple(self._free), self._threads))
            if isinstance(step, Request):
                self._begin(step, phase, now)
            elif isinstance(step, Wait):
                self._wait = step.until
                return
            elif not isinstance(step, Done):
                raise ContractError(f"workload {self._workload} gave {step!r:.80}, not a splitbrain.Request")
            elif self._open and not self._only_overdue():
                return
            else:
                self._end_phase()
                if self._healing:
                    return

    def _only_overdue(self) -> bool:
        """Whether all open operations of the fault phase wait for the heal."""
        return self.phase == "faults" and self._patience.overdue.issuperset(self._open)

    def _end_phase(self) -> None:
        ended = self._phases.pop(0)
        if ended.away is not None:
            self._healing = True
            self._outbox += (Undo(ended.away.unit), Heal())
        if self._lost or self._recovery.unserved() is not None:
            self._phases = [phase for phase in self._phases if phase.name != "away"]
        while self._phases and self._phases[0].follows not in (None, *self._faults.units):
            del self._phases[0]
        if self._phases and self._phases[0].away is not None:
            self._outbox.append(Inject(self._phases[0].away))
        if self.phase == "final":
            self._first_final = self._count
        if ended.name == "warm-up" and self._warm_up is not None:
            if self._warm_up.problem and not (self._crashes or self._lost or self._faults.units):
                raise UsageError(self._warm_up.problem)
            self._warmed_at = self._now if self._warm_up.is_extra else 0
            self._faults.begin(self._now)
        if ended.name == "faults":
            self._healing = True
            self._faults.end()
            self._recovery.begin()
            self._outbox.append(Heal())

    def _begin(self, request: Request, phase: Phase, now: int) -> None:
        try:
            key, given = to_key(request.key), to_value(request.input)
        except HistoryError as problem:
            raise ContractError(f"workload {self._workload} asked for {request.f}: {problem}") from None
        thread = self._free[0] if request.thread is None else request.thread
        self._free.remove(thread)
        if request.new_client:
            self._renew(thread)
        op = Invocation(
            operation=self._count,
            process=self._process[thread],
            f=request.f,
            key=key,
            input=given,
            time=now,
            node=f"c{thread}",
        )
        self._count += 1
        deadline = phase.deadline(thread, now)
        if request.timeout and phase.name == "faults":
            self._own_timeouts[op.operation] = length_of("timeout", request.timeout)
            deadline = now + self._own_timeouts[op.operation]
        one = self._open[op.operation] = Open(thread, op, deadline, phase.generator)
        if (deadline := self._deadline(one)) < self._next_deadline:
            self._next_deadline = deadline
        try:
            self._record(op)
        except HistoryError as problem:
            raise ContractError(f"workload {self._workload} asked for {op.f}: {problem}") from None
        self._outbox.append(Invoke(thread, op))
        self._ask(phase.generator.update, Update(thread, op))

    def _complete(self, operation: int, outcome: Outcome, output: Value, error: str | None, now: int) -> None:
        one = self._open.pop(operation)
        if self._deadline(one) == self._next_deadline:
            self._find_next_deadline()
        completion = Completion(
            operation=operation, process=one.op.process, outcome=outcome, output=output, time=now, error=error
        )
        try:
            self._record(completion)
        except HistoryError as problem:
            raise _answered(one.op, problem) from None
        if outcome == "ok":
            self._recovery.succeeded(one.op, now)
            self._faults.succeeded()
        if outcome == "info" or (outcome == "fail" and self._phases and self._phases[0].renews_sessions()):
            # The operation may still take effect (or its session is given up):
            # neither its process nor its client may be used again.
            self._renew(one.thread)
        self._free.append(one.thread)
        self._ask(one.asker.update, Update(one.thread, one.op, completion))

    def _renew(self, thread: int) -> None:
        """Give a thread a new client, and a process number that no other comes to: p is of thread p % clients."""
        self._process[thread] += self._clients
        self._outbox.append(Discard(thread))

    def _ask(self, generator: Callable[[T], R], about: T) -> R:
        """Call the workload's code, which need not be ours."""
        try:
            return generator(about)
        except SplitbrainError:
            raise
        except Exception as error:
            raise ContractError(f"workload {self._workload}: {type(error).__name__}: {error}") from error

    def _outcome(self, op: Invocation, reported: Outcome) -> Outcome:
        """A read that a database's client gave up has failed: it does not matter whether it has happened."""
        return "fail" if reported == "info" and self._is_read and self._is_read(op) else reported

    def _value(self, operation: int, output: Value) -> Value:
        """The output as it will be read back from the journal. A client that answers anything else is at fault."""
        try:
            return to_value(output)
        except HistoryError as error:
            raise _answered(self._open[operation].op, error) from None


def _answered(op: Invocation, problem: HistoryError) -> ContractError:
    return ContractError(f"client {op.node} answered {op.f} of operation {op.operation}: {problem}")
