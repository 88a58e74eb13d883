"""Every row of a trace is a recorded event, and the state that its diffs rebuild is the simulator's."""

import pytest
from campaign import run_finding_bug
from failing_runs import EVERY_SYSTEM, LONG, failing_run
from oracles.trace_reader import assert_recorded, rebuilt_states, stored_trace, unordered
from seed_search import seeds_and_workloads
from stored_plans import stored
from traces import trace_of, traced_run

from splitbrain import run
from splitbrain.bench.definition.catalogue import SYSTEMS, system
from splitbrain.bench.diagnosis import trace_rerun
from splitbrain.bench.pipeline.run import Recording
from splitbrain.bench.pipeline.run_settings import Annotations
from splitbrain.bench.runtimes.node_simulator.file_history import FileHistory
from splitbrain.bench.runtimes.node_simulator.observer import ObservedSimulator
from splitbrain.reports.events.state import states
from splitbrain.reports.events.values import encode

BATCHES = 10
PLANTED = [
    pytest.param(name, bug, marks=LONG) for name in ("primary_backup", "paxos", "sharded") for bug in system(name).bugs
]


@pytest.fixture
def actual_states(monkeypatch):
    """The whole state of the node after each observed handler, by the position of its event."""
    found, observe = {}, ObservedSimulator._observe

    def copying(simulator, host, position, role):
        observe(simulator, host, position, role)
        if simulator._is_in_window() and not simulator._is_mid_handler:
            files = FileHistory()
            disk = host.disk.visible
            if simulator._programs:
                files.read(disk)
                disk = files.state
            found[position] = {"memory": encode(simulator._frozen_memory(host)), "disk": encode(disk)}

    monkeypatch.setattr(ObservedSimulator, "_observe", copying)
    return found


def assert_rebuilt(result, actual):
    trace, compared = trace_of(result), set()
    pairs = (pair for window in trace.windows for pair in states(trace, window))
    own = {event.position: state.get(event.node) for event, state in pairs}
    for position, state in rebuilt_states(stored_trace(result.directory)):
        assert own[position] == state
        if position in actual:
            assert state == actual[position] or unordered(state) == unordered(actual[position]), position
            compared.add(position)
    assert compared == actual.keys() != set()


@pytest.mark.parametrize(("name", "bug"), PLANTED)
def test_traces_of_planted_bugs_match_the_recorded_events_and_states(name, bug, actual_states, tmp_path):
    result = traced_run(run_finding_bug(name, bug).test, tmp_path)
    assert_recorded(result)
    assert_rebuilt(result, actual_states)


@pytest.mark.sample
@pytest.mark.parametrize(
    "name",
    [
        "count from zero",
        *(pytest.param(name, marks=pytest.mark.slow) for name in ("old token", "service answers_early")),
    ],
)
def test_each_window_starts_from_a_snapshot(name, actual_states, tmp_path, monkeypatch):
    monkeypatch.setattr(trace_rerun, "WINDOW_EVENTS", 60)
    monkeypatch.setattr(trace_rerun, "SERVICE_WINDOW_EVENTS", 200)
    result = traced_run(stored(name), tmp_path)
    trace = trace_of(result)
    assert len(trace.windows) > 1
    assert len(trace.events) < trace.total
    assert trace.windows[-1].first <= trace.failure <= trace.windows[-1].last
    assert_recorded(result)
    assert_rebuilt(result, actual_states)


@pytest.mark.long_except("ping_pong", "exactly_once", "versioned", "two_phase_commit", "primary_backup", "raft")
@pytest.mark.slow
@pytest.mark.parametrize("name", EVERY_SYSTEM)
def test_trace_of_each_system_matches_the_recorded_events(name, tmp_path):
    assert_recorded(failing_run(name, tmp_path))


@pytest.fixture(scope="module")
def failures():
    """The test and the fault schedule of each failure among two runs of every planted bug."""
    tests = (test for name in SYSTEMS for bug in system(name).bugs for test in seeds_and_workloads(name, bug, 2))
    return [(result.test, result.plan) for result in map(run, tests) if result.found_by]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("batch", range(BATCHES))
def test_traces_of_many_failures_match_the_recorded_events(failures, batch, tmp_path):
    assert len(failures) >= 200
    for number in range(batch, len(failures), BATCHES):
        test, plan = failures[number]
        # A run that counts as minimized shows more of its faults.
        recording = Recording(plan, "", annotations=Annotations(minimal=number % 4 > 0))
        assert_recorded(traced_run(test, tmp_path / str(number), recording=recording))
