"""A system that serves nobody for longer than its bound fails, with any workload and in any kind of run."""

import pytest
from silent_nodes import BOUND, SILENCE_BEGINS, SILENCES
from threaded_store.build import compiled  # noqa: F401
from traced import needs_tracer
from walks import walk

from splitbrain import SECOND, Fault, run

SHORT_PAUSE = [Fault(family="pause", at="200ms", lasts="500ms")]
SILENCE_ENDS = SILENCE_BEGINS + SILENCES["long-silence"]
RUNS = {
    "no fault": {"faults": "none", "time": "12s", "rate": 10},
    "after a fault": {"faults": SHORT_PAUSE, "time": "12s", "rate": 10},
    "queue": {"faults": SHORT_PAUSE, "time": "12s", "rate": 10, "workload": "queue"},
    "one client": {"faults": "none", "time": "12s", "rate": 10, "clients": 1},
    "walk": {"plan": walk(*["pause leader, requests 2, linger, heal, serve"] * 150)},
}


def longest_request(result):
    return max(op.completed - op.invoked for op in result.history if op.completed)


@pytest.mark.parametrize("kind", RUNS)
def test_a_silence_beyond_the_bound_fails_before_it_ends(kind):
    result = run("silent_nodes:single", seed=1, bug="long-silence", **RUNS[kind])
    liveness = result.record.liveness
    assert (result.exit_code, result.found_by, liveness.reason) == (1, ("liveness",), "calm")
    assert liveness.since + BOUND <= liveness.until <= result.record.ended_at < SILENCE_ENDS
    assert not any(op.outcome == "ok" and op.completed > liveness.since for op in result.history)


@pytest.mark.parametrize("kind", RUNS)
def test_a_silence_within_the_bound_passes(kind):
    result = run("silent_nodes:single", seed=1, bug="brief-silence", **RUNS[kind])
    assert (result.found_by, result.record.liveness.met) == ((), True)
    assert longest_request(result) >= SECOND


def test_a_fault_explains_a_silence():
    pause = Fault(family="pause", at=SILENCE_BEGINS, lasts=SILENCES["long-silence"] - SECOND)
    result = run("silent_nodes:single", seed=1, bug="long-silence", faults=[pause], time="30s", rate=5)
    assert result.record.liveness.met


def test_a_timeout_below_the_latency_is_no_violation():
    result = run("silent_nodes:single", seed=1, faults="none", time="10s", rate=10, timeout="1ms")
    assert not result.found_by, result


def test_only_safety_is_checked_beyond_the_fault_model():
    result = run("silent_nodes:single", seed=1, bug="long-silence", beyond_tolerance=True, **RUNS["after a fault"])
    assert not result.record.liveness.promised
    assert result.record.ended_at > SILENCE_ENDS


@needs_tracer
@pytest.mark.slow
@pytest.mark.usefixtures("compiled", "in_tmp_path")
@pytest.mark.parametrize(("flaw", "found_by"), [("long-silence", ("liveness",)), ("brief-silence", ())])
def test_an_application_is_watched_too(flaw, found_by):
    result = run("threaded_store:application", seed=1, options={"flaw": flaw}, faults="none", time="16s", rate=3)
    assert (result.found_by, result.exit_code) == (found_by, len(found_by))
    assert any(op.outcome != "ok" for op in result.history)


@pytest.mark.parametrize(("bug", "is_violated"), [("slow-failover", True), (None, False)])
@pytest.mark.parametrize("family", ["kill", "pause"])
def test_a_scheduled_outage_shows_a_slow_failover(family, bug, is_violated):
    outage = Fault(family=family, on="s1", at="500ms", lasts="8s")
    result = run("silent_nodes:with_failover", seed=1, bug=bug, faults=[outage], time="9s", rate=10, diagnose=False)
    assert result.exit_code == is_violated
    assert ("s2 and s3 served no client" in result.record.sentence) == is_violated


def test_a_run_stops_at_a_crash():
    result = run("silent_nodes:single", seed=1, bug="crash", faults="none", time="30s")
    [crash] = result.record.crashes
    assert result.grade == "crashed"
    assert result.record.ended_at == crash.time < 10 * SECOND
