"""Walks of a small replicated server: what they do, find and leave alone."""

from pathlib import Path

import pytest
import raft_in_c
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import Outline, Plan, Scene, Test, UsageError, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.search.churn.planning import with_churn_plan
from splitbrain.bench.shrinking.pinned_test import pinned_tests
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.search_tuning import REACTION_TIME_NS
from splitbrain.reports.metrics.search_cost import SearchCost

WHOLE = Scene(writes=2, packets=2)


def walk(flaw, *scenes, **sizes):
    return Test("majority_store:system", options={"flaw": flaw}, plan=Plan([], Outline("30s"), walk=scenes), **sizes)


def test_only_new_packets_between_present_servers_count():
    count = PacketCount()
    count.begin(2, ["n1", "n2"], now=10)
    packets = [("n1", "n2", 9), ("n1", "n3", 11), ("n2", "n1", 11), ("n1", "n2", 12), ("n2", "n1", 13)]
    assert [count.record_delivery(*each) for each in packets] == [False, False, False, True, False]
    assert count.packets == [("n2", "n1"), ("n1", "n2")]


@pytest.mark.parametrize(
    ("ending", "sends", "triggers"),
    [
        ("broadcast", [("n1", "n2", 1), ("n1", "n3", 2)], True),
        ("broadcast", [("n1", "n2", 1), ("n1", "n2", 2)], False),
        ("broadcast", [("n1", "n2", 1), ("n1", "n3", REACTION_TIME_NS + 1)], False),
        ("response", [("n1", "n2", 1), ("n1", "n3", 2)], False),
        ("response", [("n1", "c0", 1)], True),
        ("response", [("n2", "c0", 1)], False),
        ("response", [("c0", "n1", 1), ("n1", "c0", 2)], False),
    ],
)
def test_only_a_reaction_to_a_peer_is_a_trigger(ending, sends, triggers):
    count = PacketCount(needs_sends=True)
    count.servers = dict.fromkeys(["n1", "n2", "n3"])
    count.begin(1, ["n1", "n2"], 0, ending)
    assert not count.record_delivery("n2", "n1", 0)
    assert [count.record_send(*each) for each in sends][-1] == triggers
    assert count.packets == [("n2", "n1")] * triggers


@needs_tracer
@pytest.mark.slow
@pytest.mark.sample
def test_three_triggers_produce_figure_8_in_a_c_server(tmp_path):
    adapter = raft_in_c.build(tmp_path / "figure_8_quorum.py")
    commit = Scene(ends_at="response")
    scenes = [replace(commit, writes=1, stranded=16), Scene(ends_at="broadcast", packets=2), commit]
    plan = Plan([], Outline("30s"), walk=scenes)
    for flaw, verdict in (("none", "valid"), ("old-term-commits", "invalid")):
        assert run(Test(adapter, options={"flaw": flaw}, plan=plan, keys=16, timeout="5s", seed=1)).grade == verdict


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Scene(packets=0), "packets is 0: expected an integer"),
        (lambda: Scene(by="cut"), "choose from partition, kill, pause"),
        (lambda: walk("none", "whole"), "list of splitbrain.Scene"),
        (lambda: run(walk("none", WHOLE, servers=2)), "at least 3 servers"),
        (lambda: run(Test("raft", mode="real", plan=walk("none", WHOLE).plan)), "churn requires simulated mode"),
        (lambda: run(walk("none", Scene(hides=True))), "external programs do not support `hides`"),
    ],
)
def test_invalid_churn_is_rejected(make, message):
    with pytest.raises(UsageError, match=message):
        make()


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("servers", [3, 5])
def test_a_correct_server_passes_and_fixed_faults_and_requests_give_the_same_run(servers):
    result = run(with_churn_plan(walk("none", servers=servers, keys=16), 8))
    assert result.grade == "valid"
    assert not [each.downgraded for each in result.record.effects if each.downgraded]
    again = run(next(pinned_tests(result)))

    def under_faults(one):
        operations = (each for each in one.history.operations if each.invoked < result.record.healed_at)
        return [(each.f, each.key, each.outcome, each.output) for each in operations]

    assert under_faults(again) == under_faults(result)


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
def test_a_churn_failure_is_localized_saved_and_emitted_as_a_test(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    test, results = walk("forgets", *[WHOLE] * 3, replace(WHOLE, restarts="survivor"), keys=16), []
    row = run_job(
        Job(test=test, localizes=True, directory="runs/walk", effort=SearchCost("walk")), on_result=results.append
    )
    assert (row.grade, row.effort.scenes) == ("invalid", 4)
    assert [scene.restarts for scene in row.plan.walk] == ["nobody", "survivor"]
    assert "2 packets after a write began" in results[0].record.place
    assert results[0].record.place.endswith("restarted")
    assert command(["replay", row.directory]) == 1
    names = {"__file__": str(Path("test_walk.py").absolute())}
    exec(regression_test_source(results[0]), names)
    assert names["TEST"] == results[0].test


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
def test_a_refused_size_is_abandoned():
    test = walk("three-servers", WHOLE, WHOLE, WHOLE, servers=5)
    row = run_job(Job(test=test, localizes=True, effort=SearchCost("walk", (("servers", 5),))))
    assert (row.grade, row.effort.sizes, row.sites.avoided) == ("valid", (), ("servers",))
    assert row.run_warnings[0] in row.ignored


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
def test_a_server_that_confuses_further_keys_is_invalid():
    test = walk("five-keys", WHOLE, WHOLE, WHOLE, keys=16)
    row = run_job(Job(test=test, localizes=True, effort=SearchCost("walk", (("keys", 16),))))
    assert (row.grade, row.sites.avoided) == ("invalid", ())
