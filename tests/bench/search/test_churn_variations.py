"""Connected minorities, loss of quorum, interrupted writes, message faults, and the workload of a search."""

import json

import pytest
from msgspec.structs import replace

from splitbrain import Outline, Plan, Scene, Test, run
from splitbrain.bench.campaign.execution.job import Job, row_without_result, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.campaign.grouping.failure_groups import failure_groups_of
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.search.churn.planning import with_churn_plan
from splitbrain.errors import UsageError
from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.scene import node_only_fields

COMMIT = Scene(writes=1, ends_at="response")
SPLIT = replace(COMMIT, splits=True)
QUORUM_LOSS = Scene(writes=1, packets=2, leaves="follower", loses_quorum=True)
VARIATIONS = {"splits", "loses_quorum", "interrupts_writes", "message_faults"}


def churn(*scenes, system="paxos", servers=5, seed=1, **options):
    plan = Plan([], Outline("30s"), walk=[replace(each, group="server") for each in scenes])
    return run(Test(system, plan=plan, servers=servers, clients=6, keys=4, seed=seed, **options))


def effects(result, family):
    assert result.grade == "valid"
    return [each for each in result.record.effects if each.family == family and each.count]


def planned_jobs(job, folder, runs=30):
    plan = CampaignPlan(tests=(job,))
    search = SearchJobs(plan.tests, folder)
    return [search.planned(plan.job(number)) for number in range(runs)]


@pytest.mark.parametrize(("servers", "sizes"), [(5, [1, 2, 1]), (3, [1, 1, 1])])
def test_a_split_leaves_a_majority_connected(servers, sizes):
    result = churn(COMMIT, SPLIT, COMMIT, servers=servers)
    first, split, last = effects(result, "partition")
    assert [len(each.on.split(",")) for each in result.timing.chosen] == sizes
    assert (first.stopped, split.stopped) == (split.started, last.started)


def test_a_loss_of_quorum_leaves_only_the_leader_running():
    (kill,) = effects(churn(COMMIT, COMMIT, QUORUM_LOSS), "kill")
    assert len(kill.targets) == 4


@pytest.mark.parametrize("servers", [3, 5])
def test_a_loss_of_quorum_stays_within_the_fault_model_of_a_store_without_disks(servers):
    result = churn(*[COMMIT, COMMIT, QUORUM_LOSS] * 3, system="primary_backup", servers=servers)
    assert 0 < max(len(each.targets) for each in effects(result, "kill")) <= servers // 2


def test_a_kill_falls_between_two_writes():
    kills = effects(churn(COMMIT, *[Scene(ends_at="response", interrupts_writes=True)] * 6), "kill")
    assert kills
    assert all(each.writes for each in kills)


@pytest.mark.parametrize("name", search_tuning.MESSAGE_FAULTS)
def test_a_message_fault_lasts_while_consecutive_steps_name_it(name):
    faulty = replace(COMMIT, message_faults=[name])
    result = churn(faulty, faulty, faulty, COMMIT)
    (fault,) = effects(result, search_tuning.MESSAGE_FAULTS[name].family)
    ends_of_steps = [each.begins for each in result.timing.chosen if each.family == "partition"]
    assert fault.started < ends_of_steps[0] < ends_of_steps[2] < fault.stopped < ends_of_steps[3]


@pytest.mark.parametrize("given", ["loss", ["lose"], None])
def test_unknown_message_faults_are_rejected(given):
    with pytest.raises(UsageError, match="expected a list with some of duplicate"):
        Scene(message_faults=given)


def test_a_search_uses_every_variation():
    walks = [with_churn_plan(Test("paxos", seed=seed), 70).plan.walk for seed in range(10)]
    used = {name for walk in walks for scene in walk for name in node_only_fields(scene)}
    assert used >= VARIATIONS


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "scene"),
    [
        ("counts-twice", replace(SPLIT, stranded=2, message_faults=["duplicate"])),
        ("leads-twice", replace(QUORUM_LOSS, stranded=2)),
    ],
)
def test_variations_expose_bugs_to_clients(bug, scene):
    results = (churn(*[scene, COMMIT] * 4, bug=bug, seed=seed, fail_on="linearizable") for seed in range(100))
    assert any("linearizable" in each.found_by for each in results)


@pytest.mark.parametrize("faults", ["swarm", "kill"])
def test_later_runs_also_use_the_kv_workload(faults, tmp_path):
    job = Job(test=Test("paxos", faults=faults))
    jobs = planned_jobs(job, tmp_path)
    assert {each.test.workload for each in jobs[:8]} == {"register"}
    assert {each.test.workload for each in jobs[20:]} == {"register", "kv"}
    for each in jobs:  # A campaign rebuilds the test from its row to save and shrink it.
        assert CampaignPlan(tests=(job,)).job_of(row_without_result(each, "invalid", "")).test == each.test


@pytest.mark.parametrize(
    ("system", "fields"),
    [("paxos", {"mode": "real"}), ("exactly_once", {"workload": "register"})],
)
def test_other_searches_keep_their_workload(system, fields, tmp_path):
    assert {each.test.workload for each in planned_jobs(Job(test=Test(system, **fields)), tmp_path)} == {"register"}


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "uses_kv"), [(["paxos"], True), (["paxos", "--workload", "register"], False), (["named.toml"], False)]
)
def test_naming_the_default_workload_keeps_it(arguments, uses_kv, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "named.toml").write_text('system = "paxos"\nworkload = "register"\n')
    size = ["--seeds", "24", "--operations", "20", "--faults", "none", "-j1"]
    assert command(["campaign", *arguments, *size]) == 0
    lines = next(tmp_path.rglob("results.jsonl")).read_text().splitlines()
    assert any(json.loads(line)["workload"] == "kv" for line in lines) == uses_kv


@pytest.mark.parametrize(("configurations", "objects"), [(1, False), (2, True)])
def test_only_a_configured_workload_needs_its_own_conclusive_run(configurations, objects):
    tally = Tally(variants=[""] * configurations)
    for number in range(0, 40, 2):
        tally.add(replace(row_without_result(Job(number=number, test=Test("paxos")), "valid", ""), cause=""))
    tally.add(row_without_result(Job(number=41, test=Test("paxos", workload="kv")), "vacuous", "too few operations"))
    assert bool(tally.result().reason) == objects


@pytest.mark.slow
def test_an_anomaly_has_one_group_and_one_known_pattern_in_both_workloads():
    def stale_read(workload):
        tests = (
            Test("primary_backup", bug="reads-alone", workload=workload, seed=seed, fail_on="linearizable")
            for seed in range(200)
        )
        rows = (run_job(Job(test=test)) for test in tests)
        return next(row for row in rows if row.name == "stale read" and row.failed_operation in ("read", "get"))

    rows = [stale_read("register"), stale_read("kv")]
    for pattern in ("stale read", rows[0].cause, rows[1].cause):
        tally = Tally(keep=1, known=[pattern])
        for row in rows:
            tally.add(row)
        assert all(group.known for group in tally.buckets.values())
        assert len([*failure_groups_of(tally, lambda _: None)]) == 1
