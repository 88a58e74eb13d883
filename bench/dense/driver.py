"""Applies requests and faults directly to a simulation, and records them as a test that the runner can repeat.

Every action gets an instant of its own, after all events up to that time. So it does not matter in which order the
runner performs simultaneous actions, and the recorded test produces the same events.
"""

import dataclasses
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.histories.value import to_value
from splitbrain.nemesis.fault import Fault, Unit
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.nemesis.search_tuning import INSTANT_NS
from splitbrain.support.units import MILLISECOND

from ..definition.generators import Context, Request, Update, Wait
from ..definition.recorded_walk import with_walk
from ..definition.test import Test
from ..runner.recovery.liveness import Probes
from ..runtimes.actions import Completed, Discard, Inject, Injected, InvariantBroken, Invoke, Undo
from ..runtimes.node_simulator.runtime import Simulation

LAST_RESPONSES_NS: Final = 10 * MILLISECOND
"""The time in which the responses of the last step reach their clients."""


class Driver:
    """`on_completion` receives each operation that ends before `recover`. A *thread* is the index of a client."""

    def __init__(
        self,
        test: Test,
        simulation: Simulation,
        on_completion: Callable[[Update], None],
        final_reads: Sequence[Request],
    ) -> None:
        self.events: list[Event] = []
        self.open: dict[int, Invocation] = {}
        """The pending operation of each busy thread."""
        self.completions = 0
        self.broken_invariants: list[InvariantBroken] = []
        self._test = test
        self._simulation = simulation
        self._on_completion = on_completion
        self._processes = list(range(test.clients))
        self._threads: list[int] = []  # by operation
        self._on_new_clients: set[int] = set()
        self._abandoned: set[int] = set()
        self._faults: list[Fault] = []
        self._partitions: dict[tuple[str, str], Unit] = {}
        self._healed_at: int | None = None
        self._final_reads = [dataclasses.replace(read, thread=0) for read in final_reads]

    @property
    def idle_threads(self) -> list[int]:
        return [thread for thread in range(self._test.clients) if thread not in self.open]

    def advance(self, until: int) -> bool:
        """Run until the simulation reports something, and return True. Return False on reaching the time `until`."""
        reports = self._simulation.run(until)
        for report in reports:
            if type(report) is Completed:
                self._complete(self._threads[report.operation], report.outcome, to_value(report.output), report.error)
            elif type(report) is Injected and (fault := report.unit.fault).family == "partition":
                self._partitions[fault.on, fault.shape] = report.unit
            elif type(report) is InvariantBroken:
                self.broken_invariants.append(report)
        return bool(reports)

    def sleep(self, duration: int) -> None:
        until = self._simulation.now + duration
        while self.advance(until):
            pass

    def invoke(self, thread: int, request: Request, *, new_client: bool = False) -> None:
        self._next_instant()
        if new_client:
            self._on_new_clients.add(len(self._threads))
            self._renew(thread)
        self._invoke(thread, request)

    def expire(self, timeout: int) -> None:
        """Give up the operations that have been open for longer than this."""
        for thread, op in list(self.open.items()):
            if self._simulation.now - op.time <= timeout:
                continue
            self._next_instant()
            if thread in self.open:  # Its response may just have arrived.
                self._abandoned.add(op.operation)
                self._complete(thread, "info")

    def inject(self, **fields: Any) -> int:
        """Start a fault with these fields of `Fault`, as far as the fault model allows. Return its id for `undo`."""
        fault = self._next_fault(fields)
        self._simulation.perform(Inject(fault))
        return fault.unit

    def partition(self, on: str, shape: str) -> int:
        """Like `inject`, but reuse the links of an equal partition. `on` and `shape` must make no random choice."""
        fields = {"family": "partition", "on": on, "shape": shape}
        if (earlier := self._partitions.get((on, shape))) is None:
            return self.inject(**fields)
        fault = self._next_fault(fields)
        self._simulation.begin(replace(earlier, fault=fault))
        return fault.unit

    def undo(self, fault_id: int) -> None:
        self._next_instant()
        fault = self._faults[fault_id]
        self._faults[fault_id] = replace(fault, lasts=self._simulation.now - fault.begins)
        self._simulation.perform(Undo(fault_id))

    def recover(self, bound: int) -> Sequence[str]:
        """End all faults, and retry each final read for at most `bound` ns. Describe those that never succeeded."""
        self.sleep(LAST_RESPONSES_NS)
        self.expire(0)
        for fault in self._faults:
            if not fault.lasts:
                self.undo(fault.unit)
        self._next_instant()
        self._healed_at = self._simulation.now

        probes = Probes({0: [partial(dataclasses.replace, read) for read in self._final_reads]}, bound)
        self._on_completion = probes.update
        while True:
            now = self._simulation.now
            match probes.next(Context(now, free=(0,), threads=(0,))):
                case Request() as read:
                    self._await_response(read, probes.deadline(0, now))
                case Wait(until=int(until)):
                    self.sleep(until - now)
                case _:
                    return probes.missed

    def recorded_test(self) -> Test:
        """Return the test with all actions so far. After a crash, open operations and faults last beyond it."""
        end = self._healed_at or self._simulation.now + MILLISECOND
        faults = [fault if fault.lasts else replace(fault, lasts=end - fault.begins) for fault in self._faults]
        ended_at = {event.operation: event.time for event in self.events if isinstance(event, Completion)}
        invocations = [event for event in self.events if isinstance(event, Invocation) and event.time < end]
        requests = [self._request_of(op, ended_at.get(op.operation, end)) for op in invocations]
        return with_walk(self._test, Plan(tuple(faults), Outline(end)), (*requests, *self._final_reads))

    def _request_of(self, op: Invocation, ended_at: int) -> Request:
        duration = ended_at - op.time
        timeout = None
        if op.operation in self._abandoned:
            timeout = duration
        elif duration >= self._test.timeout:
            timeout = duration + self._test.timeout
        is_new_client = op.operation in self._on_new_clients
        return Request(op.f, op.key, op.input, self._threads[op.operation], op.time, is_new_client, timeout)

    def _next_fault(self, fields: Mapping[str, Any]) -> Fault:
        """Record a fault that starts at the next instant. It `lasts` 0 until it is undone."""
        self._next_instant()
        fault = Fault(unit=len(self._faults), at=self._simulation.now, lasts=0, **fields)
        self._faults.append(fault)
        return fault

    def _next_instant(self) -> None:
        """Move to a time without a report. The runner would act at a report, before the other events of its time."""
        while self.advance(self._simulation.now + INSTANT_NS):
            pass

    def _await_response(self, request: Request, deadline: int) -> None:
        self._invoke(0, request)
        while self.open:
            if not self.advance(deadline):
                self._complete(0, "info")

    def _invoke(self, thread: int, request: Request) -> None:
        op = self.open[thread] = Invocation(
            operation=len(self._threads),
            process=self._processes[thread],
            f=request.f,
            key=request.key,
            input=request.input,
            time=self._simulation.now,
            node=f"c{thread}",
        )
        self._threads.append(thread)
        self.events.append(op)
        self._simulation.perform(Invoke(thread, op))

    def _complete(self, thread: int, outcome: Outcome, output: Value = None, error: str | None = None) -> None:
        op = self.open.pop(thread)
        now = self._simulation.now
        completion = Completion(
            operation=op.operation, process=op.process, outcome=outcome, output=output, time=now, error=error
        )
        self.events.append(completion)
        self.completions += 1
        self._on_completion(Update(thread, op, completion))
        if outcome == "info":
            self._renew(thread)

    def _renew(self, thread: int) -> None:
        self._processes[thread] += self._test.clients
        self._simulation.perform(Discard(thread))
