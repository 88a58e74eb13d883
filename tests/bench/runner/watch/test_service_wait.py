"""A generated fault waits for a system that is not working, because it could cure the system."""

import pytest
from silent_nodes import REQUESTS_UNTIL_DEADLOCK
from threaded_store.build import compiled  # noqa: F401
from traced import needs_tracer

from splitbrain import SECOND, Fault, Outline, Plan, run

UNNOTICEABLE = SECOND // 3
"""A request that has waited for less may only be slow."""
MESSAGES = {
    "never-done": "admin rebalance on n1 was accepted, but did not finish",
    "stays-drained": "no recovery after the faults",
    "none": "",
}


def first_kill(result):
    kills = (effect.started for effect in result.record.effects if effect.family == "kill" and effect.count)
    return min(kills, default=result.record.ended_at)


def time_in_deadlock(result):
    """Only the server's first process deadlocks, after a fixed number of requests."""
    killed_at = first_kill(result)
    served = sorted(op.completed for op in result.history if op.outcome == "ok" and op.completed < killed_at)
    return killed_at - served[-1] if len(served) == REQUESTS_UNTIL_DEADLOCK else 0


@pytest.mark.slow
def test_no_kill_cures_a_deadlock():
    results = [run("silent_nodes:single", seed=seed, bug="deadlock", rate=80) for seed in range(40)]
    deadlocked = [result for result in results if time_in_deadlock(result) > UNNOTICEABLE]
    assert {result.found_by for result in deadlocked} == {("liveness",)}
    # Their schedules had kills, which were held back.
    assert sum(any(fault.family == "kill" for fault in result.plan.faults) for result in deadlocked) >= 3


@pytest.mark.parametrize("length", [{"time": "6s"}, {"operations": 5000}])
def test_no_kill_cures_a_server_that_only_serves_reads(length):
    plan = Plan([Fault(unit=0, family="kill", at="3s", lasts="100ms")], Outline("6s"), is_generated=True)
    result = run("silent_nodes:single", seed=1, bug="no-writes", plan=plan, rate=40, **length)
    assert "no write succeeded" in result.record.liveness.sentence
    assert not result.record.faults_begun


@pytest.mark.slow
@pytest.mark.long_except("10")
@pytest.mark.parametrize("count", [10, 100])
def test_each_lone_run_of_a_correct_system_passes(count):
    assert {run("silent_nodes:single", seed=seed).grade for seed in range(count)} == {"valid"}


@pytest.mark.parametrize("bug", [None, "deadlock", "brief-silence"])
def test_a_users_schedule_keeps_its_times_and_gets_no_further_fault(bug):
    schedule = [Fault(family="kill", at="2s", lasts="250ms"), Fault(family="pause", at="3s", lasts="500ms")]
    result = run("silent_nodes:single", seed=1, bug=bug, faults=schedule, time="8s", rate=20)
    assert [(effect.family, effect.started / SECOND, effect.stopped / SECOND) for effect in result.record.effects] == [
        ("kill", 2, 2.25),
        ("pause", 3, 3.5),
    ]
    assert result.record.liveness.met
    if bug == "deadlock":
        assert time_in_deadlock(result) > UNNOTICEABLE


def test_a_users_schedule_outlasts_a_fault_that_stops_all_service():
    loss = Fault(family="messages.loss", rate=1.0, at="1s", lasts="22s")
    schedule = [loss, Fault(family="kill", at="26s", lasts="1s")]
    record = run("silent_nodes:single", seed=1, faults=schedule, time="30s", rate=20).record
    assert [effect.stopped for effect in record.effects] == [23 * SECOND, 27 * SECOND]
    assert record.liveness.met


@pytest.mark.parametrize("bug", ["deadlock", "brief-silence"])
def test_a_run_with_a_wait_is_deterministic(bug):
    first, second = (run("silent_nodes:single", seed=1, bug=bug, faults="pause") for _ in range(2))
    assert first.record.waited > 0
    assert first.record.event_log == second.record.event_log


@needs_tracer
@pytest.mark.slow
@pytest.mark.usefixtures("compiled", "in_tmp_path")
@pytest.mark.parametrize(
    ("system", "flaw"),
    [("rebalancing", "never-done"), ("rebalancing", "none"), ("draining", "stays-drained"), ("draining", "none")],
)
def test_no_kill_cures_an_administrative_operation(system, flaw):
    message = MESSAGES[flaw]
    options = {"options": {"flaw": flaw}, "faults": "admin,kill", "time": "8s", "rate": 10, "diagnose": False}
    results = [run(f"threaded_store:{system}", seed=seed, **options) for seed in range(5)]
    administered = [each for each in results if any(e.family == "admin" and e.count for e in each.record.effects)]
    assert administered
    for result in administered:
        assert result.found_by == (("liveness",) if message else ()), result
        assert message in result.record.sentence
