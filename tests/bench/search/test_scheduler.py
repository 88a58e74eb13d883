"""Which kinds of runs a search makes, and what they learn from each other. No server runs here."""

import json
from collections import Counter
from random import Random

import pytest
from msgspec.structs import replace

from splitbrain import RunDirectoryError, Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.campaign.grouping.failure_groups import failure_groups_of
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.output.terminal import totals
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.search.crash_points.planning import first_aim
from splitbrain.bench.setup.setup import setup_of
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.support.units import SECOND

STORE = "compacting_store:system"
JOB = Job(test=Test(STORE, mode="simulated"))
CLUSTER = Job(test=Test("etcd", mode="simulated"))
UPGRADED = Job(test=Test("routing_stores:system", upgrade="/bin/sh:/bin/sh"))
WORK = {"aimed": 500, "drawn": 2000, "walk": 1000, "stall": 1000}


def new_sites(job):
    own = (f"site {job.number}.{each}" for each in range(5))
    return RunCoverage(tried=(*own, "common") if job.effort.kind == "aimed" else (), has_sites=True)


class Workers:
    """So many workers, which finish in a random order."""

    def __init__(self, count=1, sites=new_sites):
        self.begun, self.rows, self._open, self._count, self._sites = [], [], [], count, sites
        self._random = Random(count)

    @property
    def busy(self):
        return bool(self._open)

    def can_start(self, job):
        return len(self._open) < self._count

    def begin(self, job):
        self.begun.append(job)
        self._open.append(job)

    def wait(self, seconds):
        job = self._open.pop(self._random.randrange(len(self._open)))
        effort = replace(job.effort, work=WORK[job.effort.kind] + job.number)
        self.rows.append(replace(row_without_result(job, "valid", ""), sites=self._sites(job), effort=effort))
        return self.rows[-1:]


def search(runs, workers=None, seeds=40, job=CLUSTER, campaign=None, done=()):
    plan, jobs, workers = (
        CampaignPlan(tests=(job,), seeds=seeds),
        SearchJobs([job], runs, campaign),
        workers or Workers(),
    )
    for row in done:
        jobs.on_result(row)
    run_jobs(
        plan.remaining_jobs({row.number for row in done}),
        workers,
        jobs.on_result,
        lambda: True,
        jobs.planned,
        jobs.is_ready,
    )
    jobs.save()
    return sorted((replace(job, runs_dir="") for job in workers.begun), key=lambda job: job.number)


def of_kind(jobs, kind):
    return [job.test for job in jobs if job.effort.kind == kind]


def shares(jobs):
    work = Counter({kind: each * len(of_kind(jobs, kind)) for kind, each in WORK.items()})
    return [each / work.total() for each in work.values()]


@pytest.mark.slow
def test_the_plans_do_not_depend_on_the_number_of_workers(tmp_path):
    alone = search(tmp_path / "alone")
    assert dict(of_kind(alone, "aimed")[2].plan.aim.tried)["common"] == 2
    for count in (2, 3, 16):
        assert search(tmp_path / str(count), Workers(count)) == alone
        assert (tmp_path / str(count) / "sites.json").read_text() == (tmp_path / "alone" / "sites.json").read_text()


@pytest.mark.slow
def test_idle_workers_start_independent_runs_and_a_resumed_campaign_fills_the_gaps(tmp_path):
    whole = search(tmp_path, workers := Workers(8), 60, campaign=tmp_path / "night")
    assert [job.number for job in workers.begun[:5]] == [0, 1, 2, 40, 56]
    done = workers.rows[:9]
    resumed = search(tmp_path, Workers(3), 60, campaign=tmp_path / "night", done=done)
    assert resumed == [job for job in whole if job.number not in {row.number for row in done}]
    assert whole == search(tmp_path / "alone", seeds=60)


@pytest.mark.parametrize("job", [CLUSTER, UPGRADED])
def test_walks_start_first_and_get_most_of_the_work(tmp_path, job):
    jobs = search(tmp_path, job=job)
    assert jobs[0].effort.kind == "walk"
    assert shares(jobs) == pytest.approx([0.09, 0.09, 0.70, 0.13], abs=0.04)


@pytest.mark.parametrize(
    ("first_start", "kinds"),
    [(SECOND // 2, "walk walk walk walk walk walk walk aimed"), (SECOND, "walk walk walk aimed walk stall walk aimed")],
)
def test_long_walks_take_turns_with_the_other_first_runs(tmp_path, first_start, kinds):
    workers = Workers(sites=lambda job: replace(new_sites(job), first_start=first_start))
    assert [job.effort.kind for job in search(tmp_path, workers, seeds=8)] == kinds.split()


def test_runs_with_random_faults_start_short(tmp_path):
    assert [test.operations for test in of_kind(search(tmp_path), "drawn")[:2]] == [400, 800]


@pytest.mark.parametrize("seed", [0, 1, 2])
@pytest.mark.parametrize("upgrade", ["", "/bin/sh:/bin/sh"])
def test_the_first_runs_try_every_strategy_and_setting(tmp_path, seed, upgrade):
    jobs = search(tmp_path, seeds=13, job=Job(test=Test("routing_stores:tuned", seed=seed, upgrade=upgrade)))
    options = [dict(job.test.options) for job in jobs]
    low_knobs = {"".join(name for name in "ab" if int(each.get(name, 1000)) <= 10) for each in options}
    assert {job.effort.kind for job in jobs} == {"walk", "aimed", "drawn", "stall"}
    assert {job.test.workload for job in jobs} == {"register", "kv"}
    assert low_knobs >= {"", "ab"}
    assert {"values": "large"} in options


def test_walks_also_lower_single_knobs(tmp_path):
    walks = of_kind(search(tmp_path, job=Job(test=Test("routing_stores:tuned"))), "walk")
    assert {"".join(dict(test.options)) for test in walks} >= {"a", "b", "ab"}


def test_a_store_without_cas_gets_large_values_too(tmp_path):
    jobs = search(tmp_path, seeds=13, job=Job(test=Test("routing_stores:system")))
    assert {(job.test.workload, job.test.options) for job in jobs} == {
        ("kv", ()),
        ("read_write", (("values", "large"),)),
    }


def test_an_option_of_the_workload_keeps_that_workload(tmp_path):
    jobs = search(tmp_path, seeds=10, job=Job(test=Test("routing_stores:tuned", options={"values": "large"})))
    assert {job.test.workload for job in jobs} == {"register"}


def test_random_faults_that_replace_thread_suspension_count_as_their_run(tmp_path):
    def sites(job):
        return RunCoverage(avoided=("stall",) * (job.effort.kind == "stall"), has_sites=True)

    kinds = Counter(job.effort.kind for job in search(tmp_path, Workers(sites=sites), 13))
    assert (kinds["stall"], kinds["drawn"]) == (1, 0)


def test_crash_point_runs_without_new_sites_get_a_smaller_share(tmp_path):
    jobs = search(tmp_path, Workers(sites=lambda _: RunCoverage(tried=("common",), has_sites=True)), 80)
    crash_points, _, walks, _ = shares(jobs)
    assert crash_points / walks == pytest.approx(1 / 24, abs=0.03)  # With new sites, it is 1 / 8.


@pytest.mark.parametrize(
    ("given", "kinds"),
    [
        ({"servers": 1}, {"aimed", "drawn", "stall", "walk"}),
        ({"clients": 2}, {"aimed", "drawn", "stall", "walk"}),
        ({"faults": "kill,pause"}, {"aimed", "drawn", "walk"}),
        ({"faults": "partition"}, {"walk", "drawn"}),
    ],
)
def test_an_inapplicable_strategy_is_skipped(tmp_path, given, kinds):
    jobs = search(tmp_path, seeds=12, job=Job(test=replace(CLUSTER.test, **given)))
    assert {job.effort.kind for job in jobs} == kinds


def test_untried_crash_points_of_a_single_server_are_tried_even_if_random_runs_are_small(tmp_path, monkeypatch):
    monkeypatch.setitem(WORK, "drawn", 10)
    jobs = search(
        tmp_path, Workers(sites=lambda _: RunCoverage(untried=6, has_sites=True, avoided=("stall",))), 12, JOB
    )
    assert len(of_kind(jobs, "aimed")) >= 6
    assert jobs[2].test.plan.aim.moves[0] == "blackout"


@pytest.mark.slow
def test_suspensions_track_their_points_end_in_kills_and_join_random_runs(tmp_path):
    def sites(job):
        return RunCoverage(stalled=("stall: in f",) * (job.effort.kind == "stall"), has_sites=True)

    jobs = search(tmp_path, Workers(sites=sites), job=JOB)
    rules = [test.plan.stalls for test in of_kind(jobs, "stall")]
    assert all(each.endings for each in rules)
    assert [each.after_checkpoints for each in rules[:5]] == [True, False, True, False, True]
    assert [bool(test.plan and test.plan.faults) for test in of_kind(jobs, "drawn")[:4]] == [False, False, True, False]
    later = search(tmp_path, seeds=12, job=JOB)
    assert of_kind(later, "stall")[0].plan.stalls.tried == (("stall: in f", len(rules)),)
    assert not of_kind(later, "aimed")[0].plan.aim.tried


def test_crash_point_injection_stops_early_for_a_program_without_files(tmp_path):
    assert not of_kind(search(tmp_path, Workers(sites=lambda _: None), 12, JOB)[4:], "aimed")


@pytest.mark.slow
def test_a_later_walk_has_five_servers_unless_that_is_fixed_or_has_failed():
    def sizes(job=CLUSTER, avoided=()):
        jobs = search(None, Workers(sites=lambda _: RunCoverage(avoided=avoided)), 20, job)
        return [(test.servers, test.clients, test.keys) for test in of_kind(jobs, "walk")[7:9]]

    assert sizes() == [(3, 12, 16), (5, 20, 16)]
    assert sizes(replace(CLUSTER, fixed=("servers", "keys"))) == [(3, 12, 5)] * 2
    assert sizes(Job(test=replace(CLUSTER.test, clients=4, keys=2))) == [(3, 4, 2)] * 2
    assert sizes(avoided=("servers",)) == [(3, 12, 16)] * 2


def test_a_row_gives_the_test_that_was_run(tmp_path):
    jobs = search(tmp_path, workers := Workers(), 20)
    assert [CampaignPlan(tests=(CLUSTER,)).job_of(row).test for row in workers.rows] == [job.test for job in jobs]


@pytest.mark.parametrize("finished", [7, 12])
def test_a_resumed_campaign_makes_the_same_runs_and_counts_no_try_twice(tmp_path, finished):
    whole = search(tmp_path, workers := Workers(), 12, campaign=tmp_path / "night")
    table = (tmp_path / "sites.json").read_text()
    assert search(tmp_path, seeds=12, campaign=tmp_path / "night", done=workers.rows[:finished]) == whole[finished:]
    assert (tmp_path / "sites.json").read_text() == table


def test_search_coverage_persists_across_searches(tmp_path):
    aimed = len(of_kind(search(tmp_path, seeds=11), "aimed"))
    assert dict(of_kind(search(tmp_path, seeds=2), "aimed")[0].plan.aim.tried)["common"] == aimed > 1


@pytest.mark.slow
@pytest.mark.parametrize("length", [1, 4])
def test_short_searches_continue_the_schedule_and_share_the_work_like_a_long_one(tmp_path, length):
    whole = search(tmp_path / "whole", seeds=60)
    parts = [job for _ in range(60 // length) for job in search(tmp_path / "parts", seeds=length)]
    assert [job.effort for job in parts[:14]] == [job.effort for job in whole[:14]]
    assert shares(parts) == pytest.approx(shares(whole), abs=0.05)


@pytest.mark.parametrize("failure", [{"found_by": ("linearizable",)}, {"unconfirmed_failure": "lost write"}])
@pytest.mark.parametrize(("repeats", "next_kind"), [(True, "aimed"), (False, "stall")])
def test_a_failed_search_may_keep_its_position(tmp_path, failure, repeats, next_kind):
    jobs = SearchJobs([JOB], tmp_path, repeats_failures=repeats)
    first = jobs.planned(CampaignPlan(tests=(JOB,)).job(0))
    jobs.on_result(replace(row_without_result(first, "invalid", ""), **failure))
    jobs.save()
    assert search(tmp_path, seeds=1, job=JOB)[0].effort.kind == next_kind


def test_a_table_of_an_earlier_release_has_no_position(tmp_path):
    tried = {"etcd, register, 3 servers": {"sync log": 2}}
    (tmp_path / "sites.json").write_text(json.dumps({"format": 1, "tried": tried}))
    assert search(tmp_path, seeds=8)[-1].test.plan.aim.tried == (("sync log", 2),)


@pytest.mark.parametrize("text", ["{", json.dumps({"format": 2})])
def test_a_table_that_cannot_be_read_says_what_to_do(tmp_path, text):
    (tmp_path / "sites.json").write_text(text)
    with pytest.raises(RunDirectoryError, match=r"sites\.json.*delete the file"):
        SearchJobs([JOB], tmp_path)


@pytest.mark.parametrize(
    "test",
    [
        Test("raft"),
        Test(STORE, mode="real", network="loopback"),
        Test(STORE, mode="simulated", faults="pause"),
        Test(STORE, mode="simulated", faults="none"),
    ],
)
def test_unsuitable_tests_get_no_crash_point_injection(test):
    assert first_aim(setup_of(test)) is None


def test_crash_point_injection_uses_only_the_requested_faults():
    aim = first_aim(setup_of(Test(STORE, mode="simulated", faults="kill")))
    assert (aim.at_changes, aim.at_syncs, aim.moves) == ("kill", None, ("burst", "restart", "lag"))


@pytest.mark.slow
def test_the_swarm_can_be_joined_by_power():
    def families(faults):
        plans = (plan_of(setup_of(Test(STORE, mode="simulated", faults=faults, seed=seed))) for seed in range(40))
        return {fault.family for plan in plans for fault in plan.faults}

    assert families("swarm,power") == families("swarm") | {"power"} != families("swarm")


def test_failures_are_grouped_by_location():
    tally = Tally()
    for cause, site in (("stale read", "a"), ("value nobody wrote", "a"), ("stale read", "b")):
        row = row_without_result(JOB, "invalid", "")
        tally.add(
            replace(row, cause=f"linearizable: {cause}", found_by=("linearizable",), sites=RunCoverage(blamed=(site,)))
        )
    assert [cause.count for cause in failure_groups_of(tally, lambda _: None)] == [2, 1]


def test_a_pass_says_which_operations_were_interrupted():
    tally, operations = Tally(), ("remove log", "rename new to snapshot", "write log")
    sites = RunCoverage(seen=("a", "b", "c"), tried=("a",), operations=operations, interrupted=("write log",))
    tally.add(replace(row_without_result(JOB, "valid", ""), sites=sites))
    first, *rows = (line.text.strip() for line in totals(tally, verbose=True))
    assert "1 of 3 crash points" in first
    assert rows == ["log: interrupted write; not interrupted remove", "new: not interrupted rename to snapshot"]


def test_a_failure_without_a_location_is_not_traced_again(tmp_path):
    plan, jobs = CampaignPlan(tests=(JOB,)), SearchJobs([JOB], tmp_path, only=["aimed"])
    first = jobs.planned(plan.job(0))
    jobs.on_result(
        replace(row_without_result(first, "invalid", ""), sites=RunCoverage(unplaced="set: lost", has_sites=True))
    )
    assert (first.skip_localization, jobs.planned(plan.job(1)).skip_localization) == ((), ("set: lost",))


@pytest.mark.parametrize(("family", "move"), [("partition", "depose"), ("power", "blackout")])
def test_a_fault_type_that_fails_without_a_site_is_skipped_for_three_runs(tmp_path, family, move):
    plan, jobs, aims = CampaignPlan(tests=(JOB,)), SearchJobs([JOB], tmp_path, only=["aimed"]), []
    for number in range(7):
        job = jobs.planned(plan.job(number))
        aims.append(job.test.plan.aim)
        sites = RunCoverage(masked_by=family if number == 0 else "", has_sites=True)
        jobs.on_result(replace(row_without_result(job, "valid", ""), sites=sites))
    # The fifth run begins before the fourth has ended, and so knows no more than the fourth.
    assert [move in aim.moves for aim in aims[1:]] == [False, False, False, False, True, True]
    assert [aim.at_syncs for aim in aims[1:3]] == [None if family == "power" else "power"] * 2
    assert all(aim.at_changes == "kill" for aim in aims)
