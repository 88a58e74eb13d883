"""A pass lists what its rows record, and its estimates agree with a search that goes on. Most runs are only planned."""

import re

import pytest
from msgspec.structs import replace

from splitbrain import Fault, Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.output.search_coverage import coverage_sentences
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.model.run_counts import RunCounts

pytestmark = pytest.mark.slow

WORK = {"aimed": 500, "drawn": 2000, "walk": 1000, "stall": 1000}


def etcd(**options):
    return Test("etcd", mode="simulated", **options)


def passed(job):
    """The row of a run in which everything that was planned has an effect."""
    plan = job.test.plan
    moves = plan.aim.moves if plan and plan.aim else ()
    faults = {"kill": 1} | {name: 1 for move, name in (("blackout", "power"), ("idle", "idle")) if move in moves}
    pairs = ("none + kill", "none + kill", "election + pause") if plan and plan.steps else ()
    sites = RunCoverage(seen=("a", "b"), tried=("a",) if moves else (), has_sites=True, pairs=pairs)
    lengths = {"steps": len(plan.steps)} if plan else {}
    effort = job.effort and replace(job.effort, work=WORK[job.effort.kind], **lengths)
    row = row_without_result(job, "valid", "")
    return replace(row, tested=RunCounts(episodes=faults), sites=sites, effort=effort or row.effort)


def search(tests, seeds, row_of=passed, runs=None):
    """Return the summary's lines, and the jobs."""
    plan = CampaignPlan(tests=tuple(Job(test=test) for test in tests), seeds=seeds)
    searched, tally, jobs = SearchJobs(plan.tests, runs), Tally(variants=plan.variants), []
    for job in plan.remaining_jobs(()):
        assert searched.is_ready(job)
        jobs.append(searched.planned(job))
        searched.on_result(row := row_of(jobs[-1]))
        tally.add(row)
    searched.save()
    tally.outlook = searched.outlook()
    return coverage_sentences(tally), jobs


def test_a_short_search_of_a_store():
    assert search([etcd()], 8)[0] == [
        "Tried: walks (210 steps, 2 of 83 pairs), crash-point injection (1 of 2 points), skipped time",
        "Not reached: random faults, thread suspension, power failures, large values, 5 servers. "
        "About 6 more runs would reach them (--seeds 14)",
    ]


@pytest.mark.parametrize("seeds", [1, 3, 13])
def test_the_suggested_command_continues_the_search_and_reaches_the_rest(tmp_path, seeds):
    advice = search([etcd()], seeds, runs=tmp_path)[0][1]
    remaining = 14 - seeds
    untested = "them" if remaining > 1 else "this"
    assert advice.endswith(f"About {pluralize(remaining, 'more run')} would reach {untested} (--seeds {remaining})")
    lines, jobs = search([etcd()], remaining, runs=tmp_path)
    assert (len(lines), jobs[-1].test.servers) == (1, 5)


def test_a_continued_search_neither_promises_nor_repeats_a_run_that_the_first_has_ruled_out(tmp_path):
    def row_of(job):
        row = passed(job)
        if job.effort.kind != "stall":
            return row
        return replace(row, sites=replace(row.sites, avoided=("stall",)), effort=replace(row.effort, kind="drawn"))

    single = etcd(servers=1)
    assert search([single], 4, row_of, tmp_path)[0][1].endswith("About 1 more run would reach this (--seeds 1)")
    lines, _ = search([single], 1, row_of, tmp_path)
    assert "large values" in lines[0]
    assert not [line for line in lines if line.startswith("Not reached")]


def test_a_pass_names_what_the_declaration_rules_out():
    lines = search([Test("retrying_store:plain", mode="simulated")], 1)[0]
    assert lines[-1] == (
        "Never tested: kills, power failures and disk errors (if the system tolerates them, declare `tolerance="
        "Tolerance(pause=1, clock_jumps=None, kill=1, power=1, disk_errors=True)` instead of `durable=False`), "
        "retries (pass `retry=True` to the client), administrative operations (declare `admin=`)"
    )


@pytest.mark.parametrize(
    ("test", "seeds"),
    [
        (etcd(), 1),
        (etcd(), 12),
        (etcd(faults="partition"), 2),
        (etcd(faults="kill"), 1),
        (etcd(servers=5), 4),
        (Test("primary_backup"), 5),
        (Test("raft", faults="partition"), 20),
    ],
)
def test_the_estimate_is_the_shortest_search_that_reaches_everything(test, seeds):
    def contents(jobs):
        found = {job.effort.kind for job in jobs}
        found |= {"five servers" for job in jobs if job.test.servers == 5}
        found |= {"large values" for job in jobs if ("values", "large") in job.test.options}
        aims = [job.test.plan.aim for job in jobs if job.test.plan and job.test.plan.aim]
        return found | {"idle", "blackout"} & {move for aim in aims for move in aim.moves}

    more, total = map(int, re.search(r"About (\d+) .*--seeds (\d+)", search([test], seeds)[0][1]).groups())
    lines, jobs = search([test], 40)
    assert total == seeds + more
    assert contents(jobs[: total - 1]) < contents(jobs[:total]) == contents(jobs)
    assert len(lines) == len(search([test], total)[0]) == 1


@pytest.mark.parametrize(
    ("options", "ruled_out"),
    [
        ({"servers": 5}, ["5 servers"]),
        ({"options": {"values": "small"}}, ["large values"]),
        ({"faults": "kill"}, ["power failures", "skipped time", "5 servers"]),
        ({"faults": "partition"}, ["crash-point injection", "large values", "power failures"]),
    ],
)
def test_features_that_an_option_rules_out_are_not_listed(options, ruled_out):
    lines = search([etcd(**options)], 1)[0]
    assert lines[1].startswith("Not reached")
    assert not [name for name in ruled_out if name in "".join(lines)]


@pytest.mark.parametrize(("avoided", "name"), [("servers", "5 servers"), ("large values",) * 2])
def test_features_that_the_system_has_refused_are_not_listed(avoided, name):
    lines = search([etcd()], 1, lambda job: replace(passed(job), sites=RunCoverage(avoided=(avoided,), has_sites=True)))
    assert name not in "".join(lines[0])


def test_a_server_without_files_is_promised_no_further_crash_point_runs():
    tried, not_reached = search([etcd()], 9, lambda job: replace(passed(job), sites=RunCoverage()))[0]
    assert "crash-point injection (saw no file changes)" in tried
    assert "power failures" not in not_reached
    assert "large values" not in not_reached


def test_a_planned_feature_without_an_effect_is_neither_tried_nor_promised():
    tried, not_reached = search([etcd(servers=1)], 1, lambda job: replace(passed(job), tested=RunCounts()))[0]
    assert tried == "Tried: crash-point injection (1 of 2 points). Planned without effect: skipped time"
    assert "skipped time" not in not_reached


def test_an_inconclusive_run_has_tried_nothing():
    def row_of(job):
        return replace(passed(job), grade="vacuous" if job.effort.kind == "walk" else "valid")

    assert search([etcd()], 8, row_of)[0][0].endswith("skipped time. Planned without effect: walks")


def test_a_run_with_an_unconfirmed_failure_has_tried_its_strategy():
    def row_of(job):
        return replace(passed(job), grade="unknown", unconfirmed_failure="lost write")

    assert "without effect" not in search([etcd()], 2, row_of)[0][0]


def test_several_systems_share_the_lines():
    assert search([Test(system) for system in ("paxos", "primary_backup", "ping_pong")], 10)[0][1] == (
        "Not reached: in paxos and primary_backup: walks; "
        "in primary_backup: 5 servers. About 13 more runs per configuration would reach them (--seeds 23)"
    )


def test_a_failure_or_a_fault_schedule_gets_no_lines():
    assert not search([etcd()], 1, lambda job: replace(passed(job), grade="invalid"))[0]
    assert not search([Test("raft", schedule=[Fault(family="kill", at="1s", lasts="1s")])], 1)[0]


@pytest.mark.usefixtures("in_tmp_path")
def test_seeds_without_a_search_point_to_one(cli):
    output = cli("run primary_backup --faults kill,partition --seed 1 --seeds 2 -j1", expect=0).stdout
    assert "Tried: random faults (" in output
    assert "A search would reach them in about 23 runs (--until-failure --seeds 23)" in " ".join(output.split())
