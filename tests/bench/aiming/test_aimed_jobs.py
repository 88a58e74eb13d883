"""Which jobs are aimed, and what they learn from each other. No server runs here."""

import json
from random import Random

import pytest
from msgspec.structs import replace

from splitbrain import RunDirectoryError, Test
from splitbrain.bench.aiming.aims import first_aim
from splitbrain.bench.campaign.causes import causes_of
from splitbrain.bench.campaign.job import Job, without_result
from splitbrain.bench.campaign.loop import work_off
from splitbrain.bench.campaign.plan import Plan
from splitbrain.bench.campaign.search_jobs import SearchJobs
from splitbrain.bench.campaign.tally import Tally
from splitbrain.bench.campaign.words import totals
from splitbrain.bench.driving.preparation import plan_of
from splitbrain.reports.sites import RunSites

STORE = "compacting_store:system"
JOB = Job(test=Test(STORE, world="simulated"))


class Workers:
    """So many workers, which finish in a random order. An aimed run tries a site of its own, and one that all try."""

    def __init__(self, count, seed, has_sites=True):
        self.begun, self._open, self._count, self._random, self._has_sites = [], [], count, Random(seed), has_sites

    @property
    def busy(self):
        return bool(self._open)

    def takes(self, job):
        return len(self._open) < self._count

    def begin(self, job):
        self.begun.append(job)
        self._open.append(job)

    def wait(self, seconds):
        job = self._open.pop(self._random.randrange(len(self._open)))
        sites = RunSites(tried=(f"site {job.number}", "common"), has_sites=True) if self._has_sites else None
        return [replace(without_result(job, "valid", ""), sites=sites)]


def search(runs, workers, seeds=40):
    plan, jobs = Plan(tests=(JOB,), seeds=seeds), SearchJobs([JOB], runs)
    work_off(plan.left(()), workers, jobs.tell, lambda: True, jobs.planned, jobs.is_ready)
    jobs.save()
    return [job.test.plan and job.test.plan.aim for job in workers.begun]


def test_the_plans_do_not_depend_on_the_number_of_workers(tmp_path):
    alone = search(tmp_path / "alone", Workers(1, 0))
    assert [bool(aim) for aim in alone] == [True, False] * 20
    assert dict(alone[4].tried) == {"site 0": 1, "site 2": 1, "common": 2}
    for count in (2, 3, 16):
        assert search(tmp_path / str(count), Workers(count, count)) == alone
        assert (tmp_path / str(count) / "sites.json").read_text() == (tmp_path / "alone" / "sites.json").read_text()


def test_the_next_search_knows_what_this_one_has_tried(tmp_path):
    search(tmp_path, Workers(1, 0), seeds=4)
    assert dict(search(tmp_path, Workers(1, 0), seeds=1)[0].tried) == {"site 0": 1, "site 2": 1, "common": 2}


def test_a_program_without_files_gets_drawn_faults(tmp_path):
    assert [bool(aim) for aim in search(tmp_path, Workers(1, 0, has_sites=False), 8)] == [True, False] * 2 + [False] * 4


@pytest.mark.parametrize("text", ["{", json.dumps({"format": 2})])
def test_a_table_that_cannot_be_read_says_what_to_do(tmp_path, text):
    (tmp_path / "sites.json").write_text(text)
    with pytest.raises(RunDirectoryError, match=r"sites\.json.*remove it"):
        SearchJobs([JOB], tmp_path)


@pytest.mark.parametrize(
    "test",
    [
        Test("raft"),
        Test(STORE, network="loopback"),
        Test(STORE, world="simulated", faults="pause"),
        Test(STORE, world="simulated", faults="none"),
        Test(STORE, world="simulated", planner=3),
    ],
)
def test_these_tests_are_not_aimed(test):
    assert first_aim(test) is None


def test_an_aim_has_only_the_faults_that_were_named():
    aim = first_aim(Test(STORE, world="simulated", faults="kill"))
    assert (aim.at_changes, aim.at_syncs, aim.moves) == ("kill", None, ("burst", "restart", "lag"))


def test_the_swarm_can_be_joined_by_power():
    def families(faults):
        plans = (plan_of(Test(STORE, world="simulated", faults=faults, seed=seed)) for seed in range(40))
        return {fault.family for plan in plans for fault in plan.faults}

    assert families("swarm,power") == families("swarm") | {"power"} != families("swarm")


def test_causes_are_grouped_by_their_place():
    tally = Tally()
    for cause, site in (("stale read", "a"), ("lost write", "a"), ("stale read", "b")):
        row = without_result(JOB, "invalid", "")
        tally.add(
            replace(row, cause=f"linearizable: {cause}", found_by=("linearizable",), sites=RunSites(blamed=(site,)))
        )
    assert [cause.count for cause in causes_of(tally, lambda _: None)] == [2, 1]


def test_a_pass_says_which_operations_were_interrupted():
    tally, operations = Tally(), ("remove log", "rename new to snapshot", "write log")
    sites = RunSites(seen=("a", "b", "c"), tried=("a",), operations=operations, interrupted=("write log",))
    tally.add(replace(without_result(JOB, "valid", ""), sites=sites))
    first, *rows = (line.text.strip() for line in totals(tally))
    assert "1 of the 3 sites" in first
    assert rows == ["log: interrupted write; only seen remove", "new: only seen rename to snapshot"]


def test_a_cause_without_a_place_is_not_traced_again(tmp_path):
    plan, jobs = Plan(tests=(JOB,)), SearchJobs([JOB], tmp_path)
    first = jobs.planned(plan.job(0))
    jobs.tell(replace(without_result(first, "invalid", ""), sites=RunSites(unplaced="set: lost", has_sites=True)))
    assert (first.unplaced, jobs.planned(plan.job(2)).unplaced) == ((), ("set: lost",))


@pytest.mark.parametrize(("family", "move"), [("partition", "depose"), ("power", "blackout")])
def test_a_family_that_fails_without_a_site_rests_for_three_runs(tmp_path, family, move):
    plan, jobs, aims = Plan(tests=(JOB,)), SearchJobs([JOB], tmp_path), []
    for number in range(0, 14, 2):
        job = jobs.planned(plan.job(number))
        aims.append(job.test.plan.aim)
        sites = RunSites(masked_by=family if number == 0 else "", has_sites=True)
        jobs.tell(replace(without_result(job, "valid", ""), sites=sites))
    # The fifth run begins before the fourth has ended, and so knows no more than the fourth.
    assert [move in aim.moves for aim in aims[1:]] == [False, False, False, False, True, True]
    assert [aim.at_syncs for aim in aims[1:3]] == [None if family == "power" else "power"] * 2
    assert all(aim.at_changes == "kill" for aim in aims)
