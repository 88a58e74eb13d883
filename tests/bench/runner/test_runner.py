"""The runner, driven by a scripted runtime."""

import heapq
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import count

import pytest
from setups import prepared_run

from splitbrain.bench.definition.generators import Repeat, Request
from splitbrain.bench.definition.test import Test
from splitbrain.bench.definition.workload import Calls, Workload
from splitbrain.bench.runner.runner import Runner
from splitbrain.bench.runtimes.actions import (
    Action,
    Arm,
    Completed,
    Crashed,
    Discard,
    Heal,
    Healed,
    Inject,
    Injected,
    InvariantBroken,
    Invoke,
    RuntimeEvent,
    Undo,
    Undone,
)
from splitbrain.errors import ContractError
from splitbrain.histories.event import Completion, Event, Invocation, NemesisEvent
from splitbrain.histories.history import History
from splitbrain.histories.journal import MemoryJournal
from splitbrain.nemesis.fault import Fault, Trigger, Unit
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.node import ClientNode, Node
from splitbrain.systems.system import Deployment, FaultModel, System, Tolerance

Answer = Callable[[Invocation], tuple[int, Completed] | None]
"""What becomes of an operation: its answer after so many nanoseconds, or None for silence."""


def ok(op: Invocation) -> tuple[int, Completed]:
    return MILLISECOND, Completed(op.operation, "ok", 7)


def silence(op: Invocation) -> None:
    return None


class ScriptedRuntime:
    """Does what it is told and nothing else."""

    def __init__(self, answer: Answer = ok, fires: Sequence[tuple[int, RuntimeEvent]] = ()) -> None:
        self.now = 0
        self.actions: list[tuple[int, Action]] = []
        self._begun: set[int] = set()
        self._answer = answer
        self._order = count()
        self._heap: list[tuple[int, int, RuntimeEvent]] = []
        for time, report in fires:
            self._later(time, report)

    def perform(self, action: Action) -> None:
        self.actions.append((self.now, action))
        match action:
            case Invoke(_, op):
                answer = self._answer(op)
                if answer is not None:
                    self._later(self.now + answer[0], answer[1])
            case Inject(fault):
                self._later(self.now, Injected(Unit(fault=fault, nodes=("s0",))))
            case Undo(unit) if unit in self._begun:
                self._later(self.now, Undone(unit))
            case Heal():
                self._later(self.now, Healed())
            case Arm() | Undo() | Discard():
                pass

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        if self._heap and (until is None or self._heap[0][0] <= until):
            self.now, _, report = heapq.heappop(self._heap)
            if isinstance(report, Injected):
                self._begun.add(report.unit.fault.unit)
            return [report]
        assert until is not None, "the runner waits for ever"
        self.now = until
        return []

    def _later(self, time: int, report: RuntimeEvent) -> None:
        heapq.heappush(self._heap, (time, next(self._order), report))


def deploy(servers: int, bug: str | None) -> Deployment:
    return Deployment({"s0": Node}, {"s0": "servers"}, ClientNode)


SYSTEM = System(
    name="scripted",
    summary="",
    deploy=deploy,
    fault_model=FaultModel({"servers": Tolerance(kill=1)}, liveness=3 * SECOND, note=""),
    workloads=("ones",),
)


def constant_workload(f: str = "one", final: tuple[Request, ...] = ()) -> Workload:
    def request() -> Request:
        return Request(f)

    return Workload("ones", "", lambda test, random: Calls(Repeat(request), (request,), final), ())


def example(**changes: object) -> Test:
    defaults = {"system": "scripted", "workload": "ones", "seed": 1, "clients": 2, "operations": 10}
    defaults |= {"faults": "none", **changes}
    return Test(**defaults)  # type: ignore[arg-type]


def drive(
    runtime: ScriptedRuntime,
    test: Test | None = None,
    plan: Sequence[Fault] = (),
    workload: Workload | None = None,
    system: System = SYSTEM,
) -> tuple[Runner, list[Event]]:
    journal = MemoryJournal()
    test = test or example()
    runner = Runner(prepared_run(test, plan, system, workload or constant_workload()), journal)
    while not runner.done:
        for action in runner.next(runtime.now):
            runtime.perform(action)
        for report in runtime.advance(runner.wake):
            runner.handle(report, runtime.now)
    History.from_events(journal.events)
    return runner, journal.events


def performed(runtime: ScriptedRuntime, kind: type[Action]) -> list[tuple[int, Action]]:
    return [(time, action) for time, action in runtime.actions if isinstance(action, kind)]


def test_a_fault_free_run_invokes_the_workload_then_heals_and_probes_every_thread() -> None:
    runtime = ScriptedRuntime()
    runner, events = drive(runtime)
    assert runner.phase == "done"
    assert runner.summary.operations == 10 + 2
    assert runner.summary.liveness.met
    heal = next(index for index, event in enumerate(events) if isinstance(event, NemesisEvent))
    probes = [event for event in events[heal:] if isinstance(event, Invocation)]
    assert sorted(probe.process for probe in probes) == [0, 1]
    assert runner.summary.healed_at == events[heal].time


def test_a_chosen_request_without_a_time_comes_after_heal_and_must_succeed() -> None:
    chosen = example(time=SECOND, timeout=SECOND, requests=[Request("two", thread=1), Request("one", at=MILLISECOND)])
    runner, events = drive(ScriptedRuntime(lambda op: None if op.f == "two" else ok(op)), chosen)
    asked = [(event.f, event.node, event.time) for event in events if isinstance(event, Invocation)]
    assert asked == [("one", "c0", MILLISECOND), ("two", "c1", SECOND)]
    assert runner.summary.liveness.sentence == (
        "client c1: no two succeeded within 3 s; most common client error: no response within 3 s"
    )


@pytest.mark.parametrize(
    ("final", "is_retried"),
    [(Request("txn", input=(("r", 1, None),)), True), (Request("txn", input=(("r", 1, None), ("w", 1, 1))), False)],
)
def test_without_promised_recovery_a_final_read_is_retried_only_for_the_timeout(final, is_retried) -> None:
    runtime = ScriptedRuntime(lambda op: (1, Completed(op.operation, "fail", None)) if op.f == "txn" else ok(op))
    test = example(beyond_tolerance=True)
    runner, events = drive(runtime, test, workload=constant_workload(final=(final,)))
    times = [event.time for event in events if isinstance(event, Invocation) and event.f == "txn"]
    assert (len(times) > 1) == is_retried
    assert times[-1] - times[0] <= test.timeout + MILLISECOND
    assert not runner.summary.liveness.is_violated


@pytest.mark.parametrize(
    ("final", "clients", "seconds"),
    [
        (Request("txn", input=(("r", 1, None),)), 2, 3),
        (Request("multi_get", input=("x", "y")), 2, 3),
        (Request("txn", input=(("r", 1, None),), thread=0), 1, 3),
        (Request("txn", input=(("r", 1, None), ("w", 1, 1))), 1, 0),
    ],
)
def test_a_refused_final_read_is_retried_until_the_liveness_bound(final: Request, clients: int, seconds: int) -> None:
    runtime = ScriptedRuntime(lambda op: (1, Completed(op.operation, "fail", None)) if op.f == final.f else ok(op))
    _, events = drive(runtime, workload=constant_workload(final=(final,)))
    attempts = [event for event in events if isinstance(event, Invocation) and event.f == final.f]
    assert len({each.node for each in attempts}) == clients
    assert (attempts[-1].time - attempts[0].time) / SECOND == pytest.approx(seconds, abs=0.05)


def test_the_time_of_a_crash_counts_from_the_start_of_the_run() -> None:
    runner = Runner(prepared_run(example(), (), SYSTEM, constant_workload()), MemoryJournal())
    runner.begin(4 * SECOND)
    runner.handle(Crashed("s0", "s0", details=": KeyError"), 5 * SECOND)
    assert [crash.sentence for crash in runner.summary.crashes] == ["s0 at 1.000 s: KeyError"]


def test_invocations_are_in_the_journal_before_they_are_performed() -> None:
    journal = MemoryJournal()
    runner = Runner(prepared_run(example(), (), SYSTEM, constant_workload()), journal)
    runner.next(0)
    actions = runner.next(runner.wake or 0)
    assert [action.op for action in actions if isinstance(action, Invoke)] == journal.events != []


def test_without_a_response_an_operation_is_info_at_its_deadline_and_its_process_ends() -> None:
    runtime = ScriptedRuntime(silence)
    runner, events = drive(runtime, example(timeout=SECOND, operations=4))
    first = next(event for event in events if isinstance(event, Invocation))
    end = next(event for event in events if isinstance(event, Completion) and event.operation == first.operation)
    assert (end.outcome, end.time) == ("info", first.time + SECOND)
    used = [event.process for event in events if isinstance(event, Invocation)]
    assert len(used) == len(set(used))
    assert {process % 2 for process in used} == {0, 1}
    assert len(performed(runtime, Discard)) == len(used)
    assert not runner.summary.liveness.met


def test_a_late_response_is_dropped() -> None:
    runtime = ScriptedRuntime(lambda op: (2 * SECOND, Completed(op.operation, "ok", 7)))
    _, events = drive(runtime, example(operations=3))
    outcomes = {event.operation: event.outcome for event in events if isinstance(event, Completion)}
    assert [outcomes[operation] for operation in range(3)] == ["info"] * 3


def test_a_client_is_discarded_before_its_thread_is_used_again() -> None:
    runtime = ScriptedRuntime(lambda op: (MILLISECOND, Completed(op.operation, "info")))
    drive(runtime, example(clients=1, operations=5))
    kinds = [type(action) for _, action in runtime.actions if not isinstance(action, Heal)]
    assert kinds[:10] == [Invoke, Discard] * 5


def test_a_refused_operation_leaves_its_process_alive() -> None:
    refuse_first = lambda op: (MILLISECOND, Completed(op.operation, "fail" if op.operation < 6 else "ok"))  # noqa: E731
    _, events = drive(ScriptedRuntime(refuse_first), example(operations=6))
    assert {event.process for event in events if isinstance(event, Invocation)} == {0, 1}


def test_timed_faults_are_injected_and_undone_on_time() -> None:
    fault = Fault(unit=3, family="kill", at=50 * MILLISECOND, lasts=20 * MILLISECOND)
    runtime = ScriptedRuntime()
    runner, events = drive(runtime, plan=[fault])
    assert [time for time, _ in performed(runtime, Inject)] == [50 * MILLISECOND]
    assert performed(runtime, Undo) == [(70 * MILLISECOND, Undo(3))]
    marks = [(event.what, event.unit) for event in events if isinstance(event, NemesisEvent)]
    assert marks == [("start", 3), ("stop", 3), ("heal", None)]
    assert [unit.fault for unit in runner.summary.units] == [fault]


@pytest.mark.parametrize(("interval", "injected"), [(0, 0), (10 * SECOND, 1)])
def test_in_real_time_only_faults_of_a_steady_interval_begin_before_clients_are_served(
    interval: int, injected: int
) -> None:
    model = replace(SYSTEM.fault_model, interval=interval)
    runtime = ScriptedRuntime(answer=silence)
    fault = Fault(unit=0, family="kill", at=50 * MILLISECOND, lasts=20 * MILLISECOND)
    drive(runtime, example(mode="real"), [fault], system=replace(SYSTEM, fault_model=model))
    assert len(performed(runtime, Inject)) == injected


@pytest.mark.parametrize(("planned", "begins"), [(9, 12), (14, 14)])
def test_the_next_fault_makes_up_for_the_time_that_faults_waited(planned: int, begins: int) -> None:
    """The first one stops everything from 1 s on, and is ended at 7 s to let clients be served until 12 s."""

    def answer(op: Invocation) -> tuple[int, Completed] | None:
        return None if SECOND <= op.time < 7 * SECOND else ok(op)

    runtime = ScriptedRuntime(answer)
    plan = [
        Fault(unit=0, family="pause", at=SECOND, lasts=25 * SECOND),
        Fault(unit=1, family="pause", at=planned * SECOND, lasts=SECOND),
    ]
    drive(runtime, example(mode="real", operations=3000, time=30 * SECOND, timeout=SECOND // 2), plan)
    assert [round(time / SECOND) for time, _ in performed(runtime, Inject)] == [1, begins]


def test_a_trigger_is_armed_once_it_counts_and_undone_after_it_fired() -> None:
    fault = Fault(unit=0, family="kill", at=Trigger(moment="deliver", after=7 * MILLISECOND), lasts=20 * MILLISECOND)
    runtime = ScriptedRuntime(fires=[(33 * MILLISECOND, Injected(Unit(fault=fault, nodes=("s0",))))])
    drive(runtime, plan=[fault])
    assert performed(runtime, Arm) == [(7 * MILLISECOND, Arm(fault))]
    assert performed(runtime, Undo) == [(53 * MILLISECOND, Undo(0))]


def test_a_triggered_fault_ends_by_its_deadline() -> None:
    trigger = Trigger(moment="deliver")
    fault = Fault(unit=0, family="kill", at=trigger, lasts=20 * MILLISECOND, by=40 * MILLISECOND)
    runtime = ScriptedRuntime(fires=[(33 * MILLISECOND, Injected(Unit(fault=fault, nodes=("s0",))))])
    runner, _ = drive(runtime, plan=[fault])
    assert performed(runtime, Undo)[0] == (40 * MILLISECOND, Undo(0))
    assert runner.summary.unreached_faults == set()


def test_a_trigger_expires_at_its_deadline() -> None:
    fault = Fault(unit=0, family="kill", at=Trigger(moment="deliver"), lasts=SECOND, by=40 * MILLISECOND)
    runtime = ScriptedRuntime()
    runner, _ = drive(runtime, plan=[fault])
    assert performed(runtime, Undo) == [(40 * MILLISECOND, Undo(0))]
    assert runner.summary.unreached_faults == {0}


def test_faults_planned_after_the_end_of_the_workload_are_not_injected() -> None:
    late = Fault(unit=0, family="kill", at=19 * SECOND, lasts=SECOND)
    long = Fault(unit=1, family="kill", at=0, lasts=19 * SECOND)
    runtime = ScriptedRuntime()
    runner, _ = drive(runtime, plan=[late, long])
    assert [action.fault.unit for _, action in performed(runtime, Inject) if isinstance(action, Inject)] == [1]
    assert performed(runtime, Undo) == []
    assert runner.summary.ended_at < 2 * SECOND


def test_heal_waits_for_open_operations_and_the_time_limit_holds() -> None:
    # The first response is quick, because a slow start would not count against the limit.
    runtime = ScriptedRuntime(lambda op: (900 * MILLISECOND if op.operation else 1, Completed(op.operation, "ok", 7)))
    _, events = drive(runtime, example(operations=1000, time=2 * SECOND))
    heal = next(event.time for event in events if isinstance(event, NemesisEvent))
    before = [event for event in events if event.time < heal]
    assert max(event.time for event in before if isinstance(event, Invocation)) < 2 * SECOND
    started = [event for event in before if isinstance(event, Invocation)]
    ended = [event for event in events if isinstance(event, Completion) and event.time <= heal]
    assert len(started) == len(ended)


def test_a_probe_is_tried_again_until_it_is_ok() -> None:
    def served_two_seconds_after_heal(op: Invocation) -> tuple[int, Completed]:
        outcome = "ok" if op.operation < 10 or op.time > 3 * SECOND else "fail"
        return MILLISECOND, Completed(op.operation, outcome)  # type: ignore[arg-type]

    runner, _ = drive(ScriptedRuntime(served_two_seconds_after_heal))
    assert runner.summary.liveness.met


@pytest.mark.parametrize(
    ("outcome", "why"), [("fail", ": unknown command"), ("info", "; most common client error: unknown command")]
)
def test_liveness_is_missed_if_one_client_is_not_served_within_the_bound(outcome: str, why: str) -> None:
    def never_for_c1(op: Invocation) -> tuple[int, Completed]:
        bad = op.operation >= 10 and op.node == "c1"
        error = "unknown command" if bad else None
        return MILLISECOND, Completed(op.operation, outcome if bad else "ok", error=error)  # type: ignore[arg-type]

    runner, _ = drive(ScriptedRuntime(never_for_c1))
    liveness = runner.summary.liveness
    assert (liveness.promised, liveness.met) == (True, False)
    assert liveness.sentence == f"client c1: no one succeeded within 3 s{why}"
    assert runner.summary.ended_at - (runner.summary.healed_at or 0) == 3 * SECOND


def test_the_commonest_error_of_the_missed_probes_is_quoted() -> None:
    def never_for_c1(op: Invocation) -> tuple[int, Completed]:
        if op.operation < 10 or op.node != "c1":
            return MILLISECOND, Completed(op.operation, "ok")
        return MILLISECOND, Completed(op.operation, "info", error="closed" if op.operation % 3 else f"{op.operation}")

    runner, _ = drive(ScriptedRuntime(never_for_c1))
    assert runner.summary.liveness.sentence.endswith("within 3 s; most common client error: closed")


def test_a_last_try_without_a_response_does_not_hide_the_refusals_before_it() -> None:
    def refused_then_silent(op: Invocation) -> tuple[int, Completed] | None:
        if op.operation < 10 or op.node != "c1":
            return ok(op)
        return (MILLISECOND, Completed(op.operation, "fail", error="no leader")) if op.time < 2 * SECOND else None

    runner, _ = drive(ScriptedRuntime(refused_then_silent))
    assert runner.summary.liveness.sentence.endswith("; most common client error: no leader")


def test_an_operation_type_that_never_succeeded_is_reported_once() -> None:
    def only_one(op: Invocation) -> tuple[int, Completed]:
        return ok(op) if op.f == "one" else (MILLISECOND, Completed(op.operation, "fail", error="unknown command"))

    def calls(test: Test, random: object) -> Calls:
        return replace(constant_workload().calls(test, random), probes=(lambda: Request("two"),))

    runner, _ = drive(ScriptedRuntime(only_one), workload=replace(constant_workload(), calls=calls))
    assert runner.summary.liveness.sentence == (
        "client c0: no two succeeded within 3 s: unknown command (same for c1); "
        "no two ever succeeded (if that is unsupported, choose another --workload)"
    )


def test_a_run_without_any_success_is_reported_once() -> None:
    def refused(op: Invocation) -> tuple[int, Completed]:
        return MILLISECOND, Completed(op.operation, "fail", error="unknown command")

    runner, _ = drive(ScriptedRuntime(refused))
    assert runner.summary.liveness.sentence == (
        "client c0: no one succeeded within 3 s: unknown command (same for c1); no operation ever succeeded"
    )


def test_liveness_is_not_checked_beyond_tolerance() -> None:
    runner, _ = drive(ScriptedRuntime(silence), example(beyond_tolerance=True, operations=2))
    assert not runner.summary.liveness.promised


def test_liveness_is_not_checked_before_it_was_tried() -> None:
    runner = Runner(prepared_run(example(), (), SYSTEM, constant_workload()), MemoryJournal())
    runner.next(0)
    liveness = runner.summary.liveness
    assert (liveness.promised, liveness.sentence) == (False, "the run ended before liveness was checked")


def test_final_operations_come_last() -> None:
    _, events = drive(ScriptedRuntime(), workload=constant_workload(final=(Request("last", "x"), Request("last", "y"))))
    assert [event.f for event in events if isinstance(event, Invocation)][-3:] == ["one", "last", "last"]


def test_a_broken_invariant_is_noted_with_its_time() -> None:
    runtime = ScriptedRuntime(fires=[(5, InvariantBroken("views", "two primaries", "s0"))])
    runner, _ = drive(runtime)
    finding = runner.summary.findings[0]
    assert (finding.monitor, finding.sentence, finding.node, finding.time) == ("views", "two primaries", "s0", 5)


def test_an_invalid_response_value_is_a_client_error() -> None:
    strange: Answer = lambda op: (1, Completed(op.operation, "ok", {"a": 1}))  # type: ignore[arg-type]  # noqa: E731
    with pytest.raises(ContractError, match=r"client c0 answered one of operation 0: a value is an object"):
        drive(ScriptedRuntime(strange))


def test_equal_tests_give_equal_journals() -> None:
    fault = Fault(unit=0, family="kill", at=50 * MILLISECOND, lasts=20 * MILLISECOND)
    journals = [drive(ScriptedRuntime(), example(seed=seed), plan=[fault])[1] for seed in (1, 1, 2)]
    assert journals[0] == journals[1] != journals[2]
