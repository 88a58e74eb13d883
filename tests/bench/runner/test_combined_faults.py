"""Faults go on during outages, outages follow each other, and the run grows with the system's failover time."""

from collections import Counter
from itertools import takewhile

import pytest
from setups import pinned_tests_of

from splitbrain import Fault, Test, Trigger, UsageError, run
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.schedule_validation import validate_schedule
from splitbrain.support.units import MILLISECOND, SECOND

SLOW = "slow_raft:system"


def outage(at=MILLISECOND):
    return Fault(family="partition", shape="isolate", on="leader", at=at, lasts="9s", outage=True, linger="300ms")


def restart(moment, on, wait=0):
    return Fault(family="kill", on=on, at=Trigger(moment=moment, follows=0, wait=wait), lasts="10ms")


def effects_of(*faults):
    result = run(Test("raft", seed=1, servers=3, operations=200, faults=list(faults)))
    assert result.record.grade == "valid"
    return sorted(result.record.effects, key=lambda each: each.unit), result


def first_with_outline(**wanted):
    """The first test whose outline has these values. It names its faults, so that no scenarios replace its outages."""
    tests = (Test(SLOW, seed=seed, faults="partition,kill,away") for seed in range(200))
    return next(
        test for test in tests if all(getattr(plan_of(setup_of(test)).outline, name) == wanted[name] for name in wanted)
    )


def test_faults_are_triggered_by_outage_events():
    faults = restart("outage", "follower", "5ms"), restart("failover", "leader"), restart("return", "unit:0", "7ms")
    (away, follower, successor, returned), _ = effects_of(outage(), *faults)
    assert follower.started == away.started + 5 * MILLISECOND
    assert follower.stopped < successor.started <= away.stopped - 300 * MILLISECOND
    assert returned.started == away.stopped + 7 * MILLISECOND
    assert len(follower.targets) == 1
    assert returned.targets not in (follower.targets, successor.targets)


def test_the_new_leader_is_taken_just_as_the_old_one_returns():
    later = Fault(family="pause", on="one", at="10ms", lasts="10ms")
    (first, second, pause), result = effects_of(outage(), outage(Trigger(moment="return", follows=0)), later)
    assert second.started == first.stopped
    assert second.detail != first.detail
    assert pause.started > second.stopped
    assert result.record.tested.failovers >= 2


def test_a_run_with_combined_faults_has_the_same_times_as_a_plain_plan():
    later = Fault(family="pause", on="one", at="10ms", lasts="10ms")
    chained = outage(Trigger(moment="return", follows=0, wait="20ms"))
    effects, result = effects_of(outage(), chained, restart("failover", "follower"), later)
    plain = next(pinned_tests_of(result)).schedule
    assert [(each.at, each.at + each.lasts) for each in plain] == [(each.started, each.stopped) for each in effects]


@pytest.mark.parametrize(
    ("fault", "complaint"),
    [
        (Fault(family="kill", at=Trigger(moment="failover"), lasts="1s"), "needs `follows`"),
        (Fault(family="kill", at=Trigger(moment="return", follows=1), lasts="1s"), "unit 1 is not an outage"),
        (outage(Trigger(moment="failover", follows=0)), "outages cannot overlap"),
        (Fault(family="kill", at=0, lasts="1s", until=Trigger(moment="return", follows=0)), "cannot end at"),
    ],
)
def test_invalid_outage_triggers_are_reported(fault, complaint):
    plain = Fault(family="kill", at=0, lasts="1s")
    with pytest.raises(UsageError, match=complaint):
        run(Test("raft", faults=[outage(), plain, fault]))


def test_each_plan_of_a_slow_system_has_outages_and_many_combine_faults():
    plans = [
        plan_of(setup_of(Test(SLOW, seed=seed, mode="real"))).faults for seed in range(40)
    ]  # Scenarios need the simulator.
    for plan in plans:
        validate_schedule(plan, ("s1", "s2", "s3"), "plan")
    assert set(Counter(sum(each.outage for each in plan) for plan in plans)) == {1, 4, 5, 6, 7}
    assert sum(any(each.outage and each.in_outage for each in plan) for plan in plans) >= 10
    assert sum(any(each.family == "kill" and each.in_outage for each in plan) for plan in plans) >= 20


@pytest.mark.slow
def test_some_schedules_of_a_slow_system_are_in_slow_motion():
    slow_motion = next(
        plan for seed in range(200) if (plan := plan_of(setup_of(Test(SLOW, seed=seed)))).outline.stretch > 2
    )
    assert max(each.begins for each in slow_motion.faults) > 6 * SECOND


def test_only_named_families_are_put_into_outages():
    plans = [plan_of(setup_of(Test(SLOW, seed=seed, faults="partition,pause"))).faults for seed in range(20)]
    assert {each.family for plan in plans for each in plan if each.in_outage} == {"partition", "pause"}


def test_a_given_time_gets_one_plain_outage():
    for seed in range(10):
        plan = plan_of(setup_of(Test(SLOW, seed=seed, time="20s"))).faults
        assert (sum(each.outage for each in plan), sum(each.in_outage for each in plan)) == (1, 0)


@pytest.mark.slow
def test_combined_faults_add_no_outages_for_a_database(monkeypatch):
    def plans():
        return [plan_of(setup_of(Test("etcd", seed=seed))).faults for seed in range(20)]

    combined_plans = plans()
    monkeypatch.setattr("splitbrain.nemesis.planning.planner.with_combined_faults", lambda faults, *_, **__: faults)
    plain_plans = plans()
    assert combined_plans != plain_plans
    for plain, combined in zip(plain_plans, combined_plans, strict=True):
        assert [each.family for each in combined if each.outage] == [each.family for each in plain if each.outage]


def test_clocks_jump_as_far_as_the_tolerance_allows():
    plans = [plan_of(setup_of(Test(SLOW, seed=seed, faults="clock.jump"))).faults for seed in range(20)]
    steps = {each.delay for plan in plans for each in plan}
    assert min(steps) < SECOND < max(steps) == 600 * SECOND


def test_clients_read_every_key_first_and_do_not_write_during_the_absences():
    result = run(first_with_outline(outages=4, writes_until=2))
    record, operations = result.record, result.history.operations
    _, second, *_ = (each.unit for each in plan_of(setup_of(result.test)).faults if each.outage)
    since = next(each.stopped for each in record.effects if each.unit == second)
    closing = [each for each in record.effects if each.started > record.healed_at]
    until = closing[-1].stopped
    reads = list(takewhile(lambda each: each.f == "read", (each for each in operations if each.invoked > since)))
    assert {each.f for each in operations if closing[0].started <= each.invoked < until} == {"read"}
    assert {each.key for each in reads if each.invoked >= record.healed_at} == {"x", "y", "z"}
    assert {each.f for each in operations if each.invoked >= until} == {"read", "write", "cas"}


def test_a_correct_system_passes_combined_faults(share):
    for seed in range(round(20 * share)):
        record = run(Test(SLOW, seed=seed)).record
        assert record.grade == "valid", f"seed {seed}: {record.sentence}"
        assert record.tested.failovers
