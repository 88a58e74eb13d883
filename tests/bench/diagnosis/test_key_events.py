"""The key events of a failure include the events that explain it, and reruns add labelled conclusions."""

from types import SimpleNamespace

import pytest
from oracles.trace_reader import assert_recorded
from seed_search import first, passing, seeds
from stored_plans import stored
from traces import selected, trace_of, traced_run

from splitbrain import Fault, Request, Test, Trigger, run
from splitbrain.bench.definition.catalogue import workload
from splitbrain.bench.diagnosis.required_faults import with_tested_faults
from splitbrain.bench.diagnosis.trace_rerun import TraceRerun
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.model_checking.exploration import Strategy, explore
from splitbrain.bench.model_checking.problem import Problem
from splitbrain.bench.model_checking.traces import as_test
from splitbrain.bench.pipeline.run import Recording
from splitbrain.bench.pipeline.run_settings import Annotations
from splitbrain.bench.shrinking.stored_run import shrink_and_save
from splitbrain.bench.time_budget import TimeBudget
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.events.schema import (
    ESSENTIAL,
    IMPORTANT,
    RELEVANT,
    Call,
    Event,
    Function,
    KeyEventReason,
    Trace,
)
from splitbrain.reports.events.state import state_after
from splitbrain.reports.trace.listing import Filter, listing
from splitbrain.reports.trace.storage import read_trace
from splitbrain.systems.exactly_once.bugs import VolatileTable
from splitbrain.systems.sharded.configuration import shard_of


def labels(trace):
    return [field.label for field in trace.conclusions.fields]


@pytest.mark.slow
def test_a_dropped_copy_and_its_partition(tmp_path):
    trace = trace_of(traced_run(stored("lost copy"), tmp_path, trials=True))
    (write,) = selected(trace, IMPORTANT, node="s1", changed="values.z")
    (dropped,) = selected(trace, IMPORTANT, kind="drop", sender="s1", node="s3")
    assert (dropped.cause, dropped.message.fields) == (write.id, {"key": "z", "value": 13})
    assert selected(trace, id=trace.conclusions.look_at[0], node="s3", type="Get")
    assert sorted(trace.conclusions.required_faults) == [0, 1, 2]  # The kill drops the other copy.
    assert selected(trace, IMPORTANT, kind="fault", fault=2)
    at = write.sends[0].at
    assert "send(" in trace.functions[at.function].source[at.line - trace.functions[at.function].first_line]


@pytest.mark.slow
def test_a_request_that_is_executed_again_after_a_restart(tmp_path):
    trace = trace_of(traced_run(stored("forgotten replies"), tmp_path))
    ((_, again),) = trace.conclusions.executed_twice
    (event,) = selected(trace, IMPORTANT, id=again, sender="c1")
    assert ("13 21 27 ", "13 21 27 27 ") in [(change.before, change.after) for change in event.changes]
    assert selected(trace, IMPORTANT, kind="start", changed="store.replies.c1")


@pytest.mark.slow
@pytest.mark.long
def test_a_new_leader_is_the_point_of_no_return(tmp_path):
    result = traced_run(stored("replaced leader"), tmp_path, trials=True)
    trace, story = trace_of(result), result.record.story
    (elected,) = selected(trace, ESSENTIAL, node="s3", previous_role="candidate", role="leader")
    assert trace.conclusions.point_of_no_return == elected.id == story.sentences[story.turning - 1].position


@pytest.mark.slow
def test_a_broken_invariant_follows_its_handler(tmp_path):
    trace = trace_of(traced_run(Test(system="causal_broadcast", bug="standing-clock", seed=0, faults="none"), tmp_path))
    assert selected(trace, id=trace.failure, kind="violation", node="s4")
    (handler,) = selected(trace, id=trace.failure - 1, sender="c3", type="Ask")
    assert trace.conclusions.look_at[0] == handler.id
    assert selected(trace, id=handler.cause, kind="invoke")
    assert trace.conclusions.needs_no_fault


@pytest.mark.slow
def test_a_triggered_fault_appears_between_its_trigger_and_its_effect(tmp_path):
    cut = Fault(
        family="partition", shape="isolate", on="s1", at=Trigger(moment="before_send", type="Forward"), lasts="1s"
    )
    requests = [Request("write", "x", 1, at="120ms")]
    test = Test("primary_backup", bug="no-backup-ack", seed=1, servers=2, clients=1, requests=requests, schedule=[cut])
    result = traced_run(test, tmp_path)
    events = trace_of(result).events
    (start,) = (event for event in events if event.kind == "fault")
    assert [event.kind for event in events if event.time == start.time][:4] == ["deliver", "violation", "fault", "drop"]
    assert result.record.server_count == 3  # The view service counts too.


@pytest.mark.slow
def test_a_write_after_the_sync_is_labelled(tmp_path, monkeypatch):
    execute = VolatileTable.execute

    def and_a_late_write(self, ctx, command):
        execute(self, ctx, command)
        ctx.storage.put("last", command[1])

    monkeypatch.setattr(VolatileTable, "execute", and_a_late_write)
    writes = selected(trace_of(traced_run(stored("forgotten replies"), tmp_path)), kind="deliver", changed="disk.last")
    assert {(event.synced, event.details["written after the sync"]) for event in writes} == {(True, "last")}


@pytest.mark.slow
@pytest.mark.long
def test_a_fault_after_the_failure_is_not_required(tmp_path):
    """A shrunk run may keep such a fault, because another one ends with it."""
    result = run(stored("late fault"))
    last = Fault(family="pause", on="one", at=(result.record.healed_at or 0) - 1, lasts="1ms")
    smallest = traced_run(
        result.test,
        tmp_path,
        recording=Recording(result.plan.with_fault(last), "", annotations=Annotations(minimal=True)),
    )
    story = smallest.record.story
    late = {each.unit for each in smallest.record.effects if (each.started or 0) > story.sentences[-1].time}
    assert late
    assert story.needs
    assert late.isdisjoint(story.needs)


@pytest.mark.slow
@pytest.mark.long
def test_only_the_fault_that_dropped_the_write_is_required(tmp_path):
    record = traced_run(stored("unlucky delays"), tmp_path, trials=True).record
    assert [effect.family for effect in record.effects if effect.unit in record.story.needs] == ["messages.loss"]


def test_a_fault_that_only_the_exact_run_needs_is_required_with_a_timing_note():
    results = {0: True, 1: None, 2: False}
    events = tuple(
        Event(id=unit, time=unit, kind="fault", fault=unit, key=KeyEventReason("fault", IMPORTANT)) for unit in results
    )
    effects = [Effect(unit=unit, family="partition", started=unit) for unit in results]
    trials = SimpleNamespace(requires=lambda effect: results[effect.unit])
    trace = with_tested_faults(Trace(format=1, nodes=(), events=events, total=3), effects, trials)
    assert labels(trace) == ["Required faults", "Timing", "Also fails without"]
    assert trace.conclusions.fields[0].value == "2 × partition at 0.0 ms"
    assert trace.conclusions.required_faults == tuple(event.fault for event in selected(trace, IMPORTANT)) == (0, 1)


def test_a_partial_list_of_required_faults_counts_the_other_faults_before_the_failure():
    events = (Event(id=0, time=2, kind="fault", fault=2, key=KeyEventReason("fault", IMPORTANT)),)
    effects = [Effect(unit=unit, family="partition", started=unit) for unit in range(4)]
    trials = SimpleNamespace(requires=lambda _: True)
    trace = with_tested_faults(Trace(format=1, nodes=(), events=events, total=1), effects, trials)
    assert labels(trace) == ["Required faults", "Possibly required"]
    assert trace.conclusions.fields[1].value.startswith("2 other faults")


def test_a_verdict_that_names_no_operation_blames_no_event(tmp_path, monkeypatch):
    (checker,) = workload("ping").checkers
    monkeypatch.setattr(type(checker), "check", lambda *_: Verdict(checker.name, Validity.INVALID, "too few pongs"))
    result = traced_run(Test("ping_pong", seed=1, faults="none", operations=3), tmp_path)
    assert_recorded(result)
    assert selected(trace_of(result), id=trace_of(result).failure, kind="violation", node="")


def test_a_passing_run_is_not_rerun(tmp_path, monkeypatch):
    monkeypatch.setattr(TraceRerun, "trace", None)
    result = run(passing("exactly_once").test, tmp_path)
    assert (result.grade, result.record.story, result.unwritten) == ("valid", None, ())
    assert read_trace(result.directory) is None


def test_without_time_the_trace_has_the_operations_and_says_what_it_lacks(tmp_path, monkeypatch):
    monkeypatch.setattr("splitbrain.bench.diagnosis.trace_rerun.MAX_CPU_SECONDS", -1)
    trace = trace_of(run(stored("lost copy"), tmp_path))
    assert "Not recorded" in labels(trace)
    assert selected(trace, id=trace.failure, kind="complete")


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize(
    ("name", "wanted"),
    [
        ("earlier pong", {"type": "Ping", "node": "s3"}),
        ("exactly_once/two-writes", {"kind": "kill", "changed": "disk.reply/c4"}),
        ("lock of another", {"type": "Write", "node": "resource"}),
        ("lock of another", {"type": "Mismatch", "changed": "token"}),
        ("locked account", {"type": "Vote", "sender": "r1"}),
        ("unsent broadcast", {"kind": "drop", "sender": "s4", "node": "s2"}),
        ("cristian/any-answer", {"type": "Time", "changed": "sample", "sent": 752872183}),
        ("old token", {"type": "Read", "sender": "c1"}),
        ("count from zero", {"kind": "start", "node": "s3", "changed": "count"}),
        ("stale read", {"kind": "deliver", "node": "s1", "changed": "store.data.y"}),
    ],
)
def test_the_key_event_of_each_bug_type_is_selected(name, wanted, tmp_path):
    assert selected(trace_of(traced_run(stored(name), tmp_path)), RELEVANT, **wanted)


@pytest.mark.slow
@pytest.mark.long_except("write skew-wanted3-False")
@pytest.mark.sample
@pytest.mark.parametrize(
    ("name", "wanted", "is_executed_twice"),
    [
        ("sent twice", {"kind": "complete"}, True),
        ("own offsets", {"kind": "deliver", "node": "s2"}, False),
        ("forgotten commit", {"type": "Commit", "sender": "c0"}, True),
        ("write skew", {"type": "Commit", "sender": "c0"}, False),
        ("small table", {"type": "Request", "sender": "c0", "changed": "store.data.x"}, True),
        ("forgotten replies", {"kind": "start", "changed": "store.replies.c0"}, True),
        ("exactly_once/two-writes", {"kind": "kill", "changed": "disk.reply/c0"}, True),
        ("lost broadcast", {"type": "Ask", "node": "s1"}, False),
        ("skipped configuration", {"changed": "store.configuration"}, False),
    ],
)
def test_the_key_events_of_a_minimized_run(name, wanted, is_executed_twice, tmp_path):
    result = run(stored(name), tmp_path / "run", trials=False)
    smallest, _ = shrink_and_save(result, tmp_path / "run", Investigation(TimeBudget(100)))
    assert_recorded(smallest)
    trace = trace_of(smallest)
    assert selected(trace, IMPORTANT, **wanted)
    assert bool(trace.conclusions.executed_twice) == is_executed_twice
    assert len(trace.events) == trace.total
    servers = {node.name for node in trace.nodes if node.kind == "server"}
    assert len(servers) == smallest.record.server_count
    assert {each.input for each in smallest.history.operations if each.f == "read" and each.input} <= servers


@pytest.mark.slow
def test_a_quorum_read_has_each_reply_and_the_partial_write(tmp_path):
    problem = Problem(Test(system="quorum_register:system", seed=0, clients=2, keys=1), kinds=["read", "write"])
    result = traced_run(as_test(explore(problem, Strategy(breadth=False, walks=500)).failed), tmp_path)
    assert_recorded(result)
    trace = trace_of(result)
    assert len(selected(trace, IMPORTANT, type="Got")) >= 4
    assert not trace.conclusions.needs_no_fault
    writes = {each.index for each in result.history.operations if each.f == "write"}
    assert any(event.operation in writes for event in selected(trace, IMPORTANT))


@pytest.mark.slow
@pytest.mark.long
def test_a_stuck_shard_has_its_ignored_transfer_its_state_and_its_owner(tmp_path):
    tests = seeds("sharded", bug="deletes-early", servers=1, clients=1, keys=1, faults="none", operations=1)
    trace = trace_of(traced_run(first(tests, lambda result: result.found_by == ("liveness",)).test, tmp_path))
    assert [event for event in selected(trace, RELEVANT, type="Transfer", node="g2s1") if not event.changes]
    assert shard_of("x") in state_after(trace, trace.failure)["g2s1"]["memory"][".store"][".awaited"]["$set"]
    (owned,) = trace.ownership
    changes = selected(trace, node="g1s1", changed=f"store.shards[{shard_of('x')}]")
    assert (owned.group, owned.start, owned.end) == ("g1", changes[0].time, changes[1].time)


@pytest.mark.slow
def test_a_shard_with_two_owners_has_its_handoff_and_the_faulty_function(tmp_path):
    tests = seeds("sharded", bug="serves-on", servers=1, faults="none", operations=40)
    trace = trace_of(traced_run(first(tests, lambda result: "linearizable" in result.found_by).test, tmp_path))
    (handoff,) = selected(trace, ESSENTIAL, type="Transfer")
    assert handoff.message.fields["shard"] == shard_of(trace.keys[0])
    assert selected(trace, IMPORTANT, id=handoff.cause)
    assert any("self.shards[shard] = kept" in line.text for line in listing(trace, Filter(), 120))


def test_a_source_listing_marks_omitted_lines():
    function = Function("main.go", "get", 1, ("code",) * 12)
    event = Event(id=0, time=0, kind="timer", node="n1", code=(Call(0, (7,), 0, 7),))
    trace = Trace(format=1, nodes=(), events=(event,), total=1, functions=(function,))
    margins = [line.text[:8].strip(" *") for line in listing(trace, Filter(all=True), 120)]
    assert margins[-8:] == ["1", "…", "5", "6", "7", "8", "9", "…"]
