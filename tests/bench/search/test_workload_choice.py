"""A search replaces the default workload with one that shows more damage."""

import json

import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.campaign.grouping.failure_groups import failure_groups_of
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.cli.main import run as command


def planned_jobs(job, folder, runs=30):
    plan = CampaignPlan(tests=(job,))
    search = SearchJobs(plan.tests, folder)
    return [search.planned(plan.job(number)) for number in range(runs)]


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
