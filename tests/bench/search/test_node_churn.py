"""Walks of Python nodes: their triggers, their place in a search, and their failures."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from splitbrain import Outline, Plan, Scene, Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.search.churn.planning import with_churn_plan
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import SearchCost

COMMIT = Scene(writes=2, ends_at="response")


def walk(system, *scenes, **options):
    return Test(system, plan=Plan([], Outline("30s"), walk=scenes), servers=3, clients=10, keys=8, seed=1, **options)


def planned_tests(test, runs, fixed=()):
    """The tests of a search that has only random faults and quorum churn."""
    scheduler, tests = Scheduler(test, ("drawn", "walk"), CoverageTable(), fixed), []
    for number in range(runs):
        tests.append(scheduler.next_test(number, test).test)
        scheduler.learn(number, 1000 if tests[-1].plan else 100, RunCoverage())
    return tests


@pytest.mark.parametrize(
    ("ending", "counted"),
    [("packets", [True, True, True]), ("broadcast", [False, True, True]), ("response", [False, False, True])],
)
def test_a_churn_step_ends_on_a_message_from_a_handler(ending, counted):
    count = PacketCount()
    count.servers = dict.fromkeys(["s1", "s2", "s3"])
    for receivers, expected in zip((["s2"], ["s2", "s3"], ["c0"]), counted, strict=True):
        count.begin(1, count.servers, 0, ending)
        assert count.record_delivery("s2", "s1", 1, receivers) == expected


@pytest.mark.slow
def test_a_search_starts_with_plain_seeds_and_then_adds_churn_of_several_sizes():
    test = Test("paxos", seed=1)
    tests = planned_tests(test, 50)
    assert tests[:7] == [test] * 7
    assert not any(each.plan for each in tests[:20])
    later = tests[20:]
    assert {each.servers for each in later if each.plan} == {3, 4, 5}
    assert test in later
    assert {each.servers for each in planned_tests(test, 30, fixed=["servers"])} == {test.servers}


@pytest.mark.parametrize("options", [{"faults": "kill"}, {"operations": 30}, {"servers": 2}])
def test_options_incompatible_with_churn_disable_it(options):
    assert kinds_of(Test("paxos", **options)) == (
        ("drawn", "hot") if {"operations", "servers"} & {*options} else ("drawn",)
    )


def test_churn_uses_only_the_requested_faults():
    scenes = with_churn_plan(Test("paxos", faults="partition", seed=1), 300).plan.walk
    used = {(each.by, each.restarts, each.races, each.rule) for each in scenes}
    assert used == {("partition", "nobody", False, "none")}
    assert not any(each.loses_quorum or each.interrupts_writes or each.message_faults for each in scenes)


@pytest.mark.slow
def test_churn_reaches_every_group_of_a_sharded_store():
    groups = {with_churn_plan(Test("sharded", seed=seed), 1).plan.walk[0].group for seed in range(40)}
    assert len(groups) == 4


@pytest.mark.slow
def test_shards_move_while_leaders_are_isolated():
    result = run(walk("sharded", *[replace(COMMIT, group="g1")] * 12))
    first_fault = min(each.started for each in result.record.effects)
    moves = [each for each in result.history if each.f == "move" and each.output is True]
    assert result.grade == "valid"
    assert sum(first_fault < each.invoked < result.record.healed_at for each in moves) >= 2


@pytest.mark.parametrize(
    ("fields", "family"),
    [({"rule": "restart"}, "kill"), ({"rule": "redeliver"}, "old-messages"), ({"races": True}, "pause")],
)
def test_rules_and_races_are_recorded_faults_with_an_effect(fields, family):
    result = run(walk("paxos", COMMIT, *[Scene(ends_at="response", **fields)] * 4))
    assert result.grade == "valid"
    assert {each.family for each in result.record.effects if each.count} == {"partition", family}


@pytest.mark.slow
@pytest.mark.parametrize("system", ["primary_backup", "paxos", "raft", "sharded"])
def test_a_correct_store_passes(system):
    assert run(with_churn_plan(Test(system, seed=1, keys=32, clients=10), 30)).grade == "valid"


@pytest.mark.slow
@pytest.mark.sample
def test_a_failure_replays_shrinks_and_becomes_a_regression_test(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    scenes, results = [replace(COMMIT, hides=True)] * 8, []
    test = walk("paxos", *scenes, bug="ignores-votes", fail_on="linearizable")
    row = run_job(
        Job(test=test, localizes=True, directory="runs/walk", effort=SearchCost("walk")), on_result=results.append
    )
    assert row.grade == "invalid"
    assert command(["replay", row.directory]) == 1
    names = {"__file__": str(Path("test_walk.py").absolute())}
    exec(regression_test_source(results[0]), names)
    assert names["TEST"] == results[0].test
    assert len(shrink(results[0]).result.history) <= 6


@pytest.mark.slow
def test_a_replay_makes_no_claim_about_faults_that_a_rerun_cannot_remove(tmp_path, capsys):
    test = walk("paxos", *[replace(COMMIT, hides=True)] * 8, bug="ignores-votes", fail_on="linearizable")
    recorded = run(test, tmp_path / "walk", trials=False)
    assert command(["replay", str(recorded.directory), "--runs-dir", str(tmp_path)]) == 1
    assert "replaying paxos, seed 1\n" in capsys.readouterr().err
    assert read_record(tmp_path / "latest").story.conclusions == recorded.record.story.conclusions
