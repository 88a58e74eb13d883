"""Tracks each client's operation from its invocation to its response or timeout.

A thread runs one operation at a time. As in Jepsen, it gets a new client and process number after an unknown outcome.
Times are in nanoseconds.

An operation's deadline comes from its phase, or from the request's own `timeout`, plus its `pause`. Two fault types
change it: `clients.timeout` shortens it, and takes precedence over `patient-clients`, which extends it
(`ExtendedTimeouts`).
"""

from collections.abc import Callable

from msgspec import Struct
from msgspec.structs import asdict, replace

from splitbrain.checkers.stats import timeout_error
from splitbrain.errors import ContractError, HistoryError, SplitbrainError
from splitbrain.histories.event import Completion, DirectInvocation, Invocation, with_pause
from splitbrain.histories.journal import Journal
from splitbrain.histories.operation import Outcome, Value
from splitbrain.histories.value import to_key, to_value
from splitbrain.reports.formatting.text import encodable
from splitbrain.support.units import NEVER, SECOND, length_of
from splitbrain.systems.system import System

from ..checking.runs.live_check import LiveChecker
from ..definition.generators import (
    Request,
    Update,
)
from ..definition.test import Test
from ..definition.workload import Workload
from ..runtimes.actions import (
    Action,
    Completed,
    Discard,
    Invoke,
)
from .fault_phase import FaultPhase
from .patient_clients import ExtendedTimeouts
from .phase import Phase, PhaseName
from .recovery.recovery import Recovery


class OpenOperation(Struct, frozen=True):
    """An invoked operation without a completion. The generator of its `phase` is notified when it completes."""

    thread: int
    op: Invocation
    deadline: int
    phase: Phase


class ClientPool:
    """Writes operations to `journal`, and appends the actions for the runtime to `outbox`.

    `faults` and `recovery` are notified of the operations.
    """

    def __init__(
        self,
        test: Test,
        system: System,
        workload: Workload,
        journal: Journal,
        *,
        outbox: list[Action],
        extended_timeouts: ExtendedTimeouts,
        faults: FaultPhase,
        recovery: Recovery,
    ) -> None:
        self.free_threads = list(range(test.clients))
        self.open: dict[int, OpenOperation] = {}
        self.invoked_count = 0
        self.last_error = ""
        self.next_deadline = NEVER
        self.request_timeouts: dict[int, int] = {}
        """By operation, the timeout of each request that sets its own, and had no response within that of the test."""
        # Explicit requests come from a shrunk run, which needs all of them.
        stops_at_violation = test.heal_on_violation and not test.requests
        # The runner ends the fault phase once this checker sees a violation.
        self.live_checker = LiveChecker(workload.checkers, False) if stops_at_violation else None
        if self.live_checker is not None:
            self.live_checker.bound_work()
        self._timeout_limits: dict[int, int] = {}
        """The timeout of each active `clients.timeout` fault, by unit id."""
        self._process_of_thread = list(range(test.clients))
        self._thread_count = test.clients
        self._timeout = test.timeout
        self._workload_name = test.workload
        self._is_read = None if system.database is None else workload.changes_nothing
        self._journal = journal
        self._outbox = outbox
        self._extended_timeouts = extended_timeouts
        self._faults = faults
        self._recovery = recovery

    def invoke(self, request: Request, phase: Phase, now: int) -> None:
        """Invoke a request on the thread that it names, or else on the first free thread."""
        try:
            key = to_key(request.key)
            argument = to_value(request.input)
        except HistoryError as problem:
            raise ContractError(f"workload {self._workload_name} asked for {request.f}: {problem}") from None
        thread = self.free_threads[0] if request.thread is None else request.thread
        self.free_threads.remove(thread)
        if request.new_client:
            self.renew(thread)
        op = Invocation(
            operation=self.invoked_count,
            process=self._process_of_thread[thread],
            f=request.f,
            key=key,
            input=argument,
            time=now,
            node=f"c{thread}",
        )
        self.invoked_count += 1
        deadline = phase.deadline(thread, now)
        if request.timeout and phase.name == PhaseName.FAULTS:
            self.request_timeouts[op.operation] = length_of("timeout", request.timeout)
            deadline = now + self.request_timeouts[op.operation]
        if request.pause and phase.name == PhaseName.FAULTS:
            op = with_pause(op, length_of("pause", request.pause))
            deadline += op.pause
        pending = self.open[op.operation] = OpenOperation(thread, op, deadline, phase)
        if (deadline := self._deadline(pending)) < self.next_deadline:
            self.next_deadline = deadline
        try:
            self._record(op)
        except HistoryError as problem:
            raise ContractError(f"workload {self._workload_name} asked for {op.f}: {problem}") from None
        self._outbox.append(Invoke(thread, DirectInvocation(**asdict(op)) if request.direct and not op.pause else op))
        self._faults.invoked(thread, op)
        self.call_workload(phase.generator.update, Update(thread, op))

    def respond(self, response: Completed, now: int) -> None:
        """Complete an open operation with its client's response."""
        op = self.open[response.operation].op
        if now - op.time < self._timeout:
            self.request_timeouts.pop(op.operation, None)
        error = None if response.error is None else encodable(response.error)
        outcome = response.outcome
        if outcome == "info" and self._is_read and self._is_read(op):  # "info" is an unknown outcome.
            outcome = "fail"  # It does not matter whether an abandoned read was executed.
        try:
            output = to_value(response.output)  # The form in which it will be read back from the journal.
        except HistoryError as problem:
            raise _malformed_response(op, problem) from None
        self._complete(op.operation, outcome, output, error, now)

    def expire(self, now: int, *, is_healed: bool) -> None:
        """Complete each operation past its deadline with an unknown outcome, unless a fault extends its timeout."""
        for operation, pending in list(self.open.items()):
            if self._deadline(pending) > now:
                continue
            extended = None
            if not self._timeout_limits:
                extended = self._extended_timeouts.deadline(pending.thread, pending.op, now)
            if extended:
                self.open[operation] = replace(pending, deadline=extended)
                self._find_next_deadline()
            else:
                if is_healed:
                    self._extended_timeouts.record_timeout(pending.op)
                waited = (now - pending.op.time) / SECOND
                self._complete(operation, "info", None, timeout_error(waited), now)

    def renew(self, thread: int) -> None:
        """Give a thread a new client and an unused process number. Process p belongs to thread `p % clients`."""
        self._process_of_thread[thread] += self._thread_count
        self._outbox.append(Discard(thread))

    def limit_timeout(self, unit_id: int, timeout: int) -> None:
        """Apply a `clients.timeout` fault to all operations, including the open ones."""
        self._timeout_limits[unit_id] = timeout
        self._find_next_deadline()

    def extend_timeout(self, unit_id: int, timeout: int) -> None:
        self._extended_timeouts.units[unit_id] = timeout

    def restore_timeout(self, unit_id: int) -> None:
        self._extended_timeouts.units.pop(unit_id, None)
        if self._timeout_limits.pop(unit_id, None) is not None:
            self._find_next_deadline()

    def reset_deadlines(self, deadline: int) -> None:
        """Remove all timeout limits, and give every open operation this deadline, plus its pause."""
        self._timeout_limits.clear()
        for operation, pending in self.open.items():
            self.open[operation] = replace(pending, deadline=deadline + pending.op.pause)
        self._find_next_deadline()

    def abandon_all(self, now: int) -> None:
        self.reset_deadlines(now)
        self.expire(now, is_healed=False)

    def call_workload[T, R](self, method: Callable[[T], R], argument: T) -> R:
        """Call the workload's code, which may be a user's, and report its exceptions as ContractError."""
        try:
            return method(argument)
        except SplitbrainError:
            raise
        except Exception as error:
            raise ContractError(f"workload {self._workload_name}: {type(error).__name__}: {error}") from error

    def _complete(self, operation: int, outcome: Outcome, output: Value, error: str | None, now: int) -> None:
        pending = self.open.pop(operation)
        if self._deadline(pending) == self.next_deadline:
            self._find_next_deadline()
        completion = Completion(
            operation=operation, process=pending.op.process, outcome=outcome, output=output, time=now, error=error
        )
        try:
            self._record(completion)
        except HistoryError as problem:
            raise _malformed_response(pending.op, problem) from None
        self._recovery.completed(pending.thread, pending.op, completion)
        self._faults.completed(pending.thread, pending.op, completion)
        if outcome != "ok" and error:
            self.last_error = error
        abandons_session = outcome == "fail" and pending.phase.renews_sessions()
        if outcome == "info" or abandons_session:
            # The operation may still take effect (or its session is abandoned):
            # neither its process nor its client may be used again.
            self.renew(pending.thread)
        self.free_threads.append(pending.thread)
        self.call_workload(pending.phase.generator.update, Update(pending.thread, pending.op, completion))

    def _record(self, event: Invocation | Completion) -> None:
        self._journal.write(event)
        if self.live_checker is not None:
            self.live_checker.on_history_event(event)

    def _deadline(self, pending: OpenOperation) -> int:
        if self._timeout_limits:
            return min(pending.deadline, pending.op.time + min(self._timeout_limits.values()))
        return pending.deadline

    def _find_next_deadline(self) -> None:
        self.next_deadline = NEVER
        for pending in self.open.values():
            if (deadline := self._deadline(pending)) < self.next_deadline:
                self.next_deadline = deadline


def _malformed_response(op: Invocation, problem: HistoryError) -> ContractError:
    return ContractError(f"client {op.node} answered {op.f} of operation {op.operation}: {problem}")
