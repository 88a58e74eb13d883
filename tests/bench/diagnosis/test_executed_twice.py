"""An operation is said to have taken effect twice only in systems that do not deduplicate requests."""

import pytest
from msgspec.structs import replace
from seed_search import seeds

from splitbrain import Request, Test, run
from splitbrain.bench.diagnosis.rerun import replay_with_steps
from splitbrain.bench.diagnosis.servers import servers_of
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.reports.events.schema import Change, Event, Message, Node, Send, Trace
from splitbrain.reports.model.checked_run import CheckedRun
from splitbrain.reports.trace.conclusions import with_executed_twice
from splitbrain.reports.trace.executed_twice import executed_twice
from splitbrain.reports.trace.from_steps import trace_of_steps
from splitbrain.reports.trace.index import Index

pytestmark = pytest.mark.slow


def traced(test):
    prepared, result = prepare(test, None), run(test)
    runtime, _ = replay_with_steps(prepared, None, lambda: None)
    trace = trace_of_steps(
        runtime.observed, CheckedRun(result.record, result.history, ()), servers_of(prepared.deployment)
    )
    return trace, result.history.operations


def duplicate_executions(test):
    trace, operations = traced(test)
    return [operation for operation, *_ in executed_twice(Index(trace), operations, trace.events[-1])]


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "workload", "bug"),
    [
        ("exactly_once", "kv", "no-table"),
        ("primary_backup", "kv", "no-dedup"),
        ("transactions_raft", "transactions", "repeats-transactions"),
    ],
)
def test_only_the_system_without_deduplication_executes_twice(name, workload, bug):
    test = next(filter(duplicate_executions, seeds(name, workload=workload, bug=bug)))
    assert duplicate_executions(Test(system=name, workload=workload, seed=test.seed)) == []


@pytest.mark.long
@pytest.mark.parametrize(("seed", "operations"), [(0, 40), (1, 8)])
def test_locks_and_other_writes_are_not_duplicate_executions_of_a_swap(seed, operations):
    assert duplicate_executions(Test(system="transactions", seed=seed, operations=operations)) == []


def test_the_conclusion_names_the_write_that_the_failure_observed_or_else_the_latest():
    test = next(
        each for each in seeds("exactly_once", workload="kv", bug="no-table") if len(duplicate_executions(each)) > 1
    )
    latest, *_, earliest = duplicate_executions(test)
    trace, operations = traced(test)
    failure = [each for each in trace.events if each.kind == "complete"][-1]

    def named(output, keys=()):
        failed = replace(trace, failure=failure.id, keys=keys)
        history = [replace(each, output=output) if each.index == failure.operation else each for each in operations]
        conclusions = with_executed_twice(failed, Index(failed), history).conclusions
        return [operation for operation, _ in conclusions.executed_twice]

    assert named(operations[earliest].input) == [earliest]
    assert named("never written") == [latest]
    assert named(operations[earliest].input, keys=("another key",)) == []


@pytest.mark.parametrize(("slots", "is_repeated"), [((2, 3), True), ((2, 1), False), ((0, 1), False)])
def test_installing_an_old_snapshot_is_not_a_second_execution(slots, is_repeated):
    put = Message("Put", {"key": "x", "value": 7})

    def applies(id, before, after, position):
        changes = Change(("memory", ".data", ".x"), "set", before, after), Change(("memory", ".slot"), "set", *position)
        return Event(id=id, time=10**12, kind="timer", node="s1", changes=changes)

    events = (
        Event(id=0, time=0, kind="invoke", node="c0", operation=0, sends=(Send("s1", put, (1, 2)),)),
        *(Event(id=id, time=0, kind="deliver", node="s1", sender="c0", message=put) for id in (1, 2)),
        applies(3, 0, 7, (0, 1)),
        applies(4, 7, 8, (1, slots[0])),
        applies(5, 8, 7, slots),
    )
    trace = Trace(format=1, nodes=(Node("s1", "server"),), events=events, total=6)
    write = run("primary_backup", faults="none", requests=[Request("write", "x", 7)]).history.operations[:1]
    assert any(executed_twice(Index(trace), write, events[-1])) == is_repeated
