"""The plain runner is the oracle of a walk: its recording must have the same events and the same result."""

import shlex
import sys
from pathlib import Path

import pytest
import raft_in_c
from msgspec.structs import replace
from traced import needs_tracer
from walks import drawn, walk

from splitbrain import Test, run
from splitbrain.bench.definition.choices import as_new_walks
from splitbrain.bench.definition.recorded_walk import is_reduced, repeats_walk, without_walk
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.pinned_test import pinned_tests
from splitbrain.bench.shrinking.recordings import recordings
from splitbrain.reports.model.failure import failure_of, failures_of

MAELSTROM_NODE = Path(__file__).parents[1] / "runtimes" / "maelstrom" / "maelstrom_nodes" / "quorum.py"


def assert_passes_and_repeats(test):
    result = run(test)
    again = run(recordings(result)[-1])
    assert (result.grade, again.grade) == ("valid", "valid"), result.record.sentence
    assert len(result.timing.walk.step_starts) == len(test.plan.steps)
    assert again.record.event_log == result.record.event_log
    assert again.history.operations == result.history.operations
    return result


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "options"),
    [
        ("primary_backup", {}),
        ("paxos", {"workload": "kv", "options": {"snapshot_lag": 0}}),
        ("sharded", {}),
        ("raft_membership", {}),
        ("walked_systems:roleless", {"servers": 4}),
        ("walked_systems:impatient", {}),
        ("walked_systems:over_tcp", {}),
        ("tested_services:correct", {}),
    ],
)
def test_correct_python_code_passes_and_each_walk_repeats_exactly(system, options):
    for number in range(4):
        assert_passes_and_repeats(drawn(Test(system, seed=number, **options), number))


@pytest.mark.slow
@pytest.mark.parametrize("number", range(4))
def test_a_walk_without_any_leader_repeats_exactly(number):
    """This store has a bug, so its verdict depends on the walk."""
    result = run(drawn(Test("quorum_register:system", workload="read_write", seed=number), number))
    again = run(recordings(result)[-1])
    assert len(result.timing.walk.step_starts) == 30
    assert (again.record.event_log, again.history.operations) == (result.record.event_log, result.history.operations)


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize("number", [0, 1, *(pytest.param(each, marks=pytest.mark.long) for each in range(2, 50))])
def test_a_correct_external_server_passes_and_each_walk_repeats_exactly(tmp_path, number):
    servers = 5 if number % 5 == 4 else 3
    adapter = raft_in_c.build(tmp_path / f"walked_{number}.py")
    test = Test(adapter, options={"flaw": "none"}, seed=number, servers=servers, clients=4 * servers, keys=16)
    assert assert_passes_and_repeats(drawn(test, number, 20)).record.faults_begun > 10


@needs_tracer
@pytest.mark.slow
def test_faults_at_file_calls_repeat_exactly():
    plan = walk(*["restart writer, serve, burst 9", "fail-disk writer, serve, burst 9"] * 3)
    result = assert_passes_and_repeats(Test("logging_store:default", clients=4, plan=plan))
    assert any(effect.place for effect in result.record.effects)


@needs_tracer
@pytest.mark.slow
def test_retries_repeat_exactly():
    plan = walk(*["serve, lose-response, rest"] * 4)
    result = assert_passes_and_repeats(Test("retrying_store:quiet", workload="kv", clients=4, plan=plan))
    assert "none + lose-response" in result.timing.walk.pairs.values()


@needs_tracer
@pytest.mark.slow
def test_a_walk_of_a_maelstrom_program_repeats_exactly():
    node = shlex.join([sys.executable, str(MAELSTROM_NODE)])
    plan = walk(*["heal, count 3, read leader, wait, isolate actor, rest"] * 2)
    test = Test("maelstrom", binaries={"node": node}, workload="lin_kv", mode="simulated", servers=3, plan=plan)
    result = run(test)
    assert "packet + isolate" in result.timing.walk.pairs.values()
    assert run(recordings(result)[-1]).record.event_log == result.record.event_log


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "system", "options"),
    [
        ("answer", "paxos", {"bug": "ignores-votes", "fail_on": "linearizable"}),
        ("invariant", "walked_systems:monitored", {}),
        ("crash", "walked_systems:crashing", {}),
        ("liveness", "walked_systems:silent", {}),
    ],
)
def test_the_recordings_of_a_failing_walk_have_its_failure(kind, system, options):
    results = (run(drawn(Test(system, seed=1, servers=3, **options), number, 50)) for number in range(20))
    result = next(result for result in results if result.found_by)
    failure = failure_of(result)
    assert failure.kind == kind

    def has_failure(rerun):
        return (kind, failure.time) in {(each.kind, each.time) for each in failures_of(rerun)}

    for recording in recordings(result):
        again = run(recording)
        pinned = map(run, pinned_tests(again, setup_of(recording).workload))
        assert has_failure(again)
        assert any(map(has_failure, pinned))


def test_a_recording_is_no_shrunk_test_and_gives_back_its_original_and_its_steps():
    test = Test("raft", seed=3)
    live = drawn(test, 0, count=2)
    [recording] = recordings(run(live))
    assert repeats_walk(recording)
    assert not is_reduced(recording)
    assert without_walk(recording) == test
    assert as_new_walks(recording) == live


def test_a_recording_does_not_depend_on_its_hint():
    result = run(drawn(Test("raft", seed=3), 0, count=5))
    [recording] = recordings(result)
    assert run(replace(recording, plan=replace(recording.plan, hint=()))).record.event_log == result.record.event_log
