"""A search of external servers begins with a short run, reports a failure with its logs, and diagnoses it later."""

import json
import re
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain import Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.campaign.execution.store import read_rows
from splitbrain.bench.campaign.session import CampaignSession
from splitbrain.bench.pipeline.run import store
from splitbrain.bench.regression.variations import variations
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.crash_points.planning import first_aim, short_run_of, with_crash_point_plan
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.storage.run_directory import read_cost, read_record

pytestmark = [needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

STORE = "compacting_store:system"
OPTIONS = f"{STORE} --mode simulated --clients 2 --keys 2 -j1"
CAMPAIGN = f"campaign {OPTIONS} --name night -o flaw=removes-log-first"
NIGHT = Path("runs/night")


def compacting(flaw="none", **options):
    return Test(STORE, mode="simulated", options={"flaw": flaw}, clients=2, keys=2, **options)


@pytest.fixture
def started(monkeypatch):
    """The jobs that a campaign has started."""
    jobs, begin = [], Pool.begin
    monkeypatch.setattr(Pool, "begin", lambda pool, job: (jobs.append(job), begin(pool, job)))
    return jobs


@pytest.mark.parametrize(("faults", "move"), [("swarm", "restart"), ("partition", "depose"), ("none", None)])
def test_the_short_run_has_only_a_fault_that_the_user_allows(faults, move):
    short = short_run_of(setup_of(compacting(faults=faults, servers=3)))
    assert (short and short.plan.aim.moves) == (move and ("fill", move))


def test_a_short_run_has_variations_that_are_whole_crash_point_runs():
    short = short_run_of(setup_of(compacting()))
    assert [each.plan.aim.most > 0 for each in variations(short, short.plan)] == [False, True] * 3


def test_only_the_first_job_of_each_external_test_has_a_short_run():
    plan = CampaignPlan(tests=(Job(test=compacting()), Job(test=Test("raft"))))
    search = SearchJobs(plan.tests, None)
    has_short_run = [isinstance(search.planned(plan.job(number)).short_test, Test) for number in range(4)]
    assert has_short_run == [True, False, False, False]


@pytest.mark.slow
def test_a_short_run_that_fails_is_the_result_of_its_job(cli):
    result = cli(f"campaign {OPTIONS} --name night -o flaw=never-restarts --seeds 1 --keep 1 --no-shrink", expect=1)
    (row,) = read_rows(NIGHT)
    assert (row.plan.aim.moves, row.tested.episodes) == (("fill", "restart"), {"kill": 1})
    assert "short first run" not in result.output
    (saved,) = NIGHT.glob("*/trace.json.gz")
    cli(f"replay {saved.parent}", expect=1)


@pytest.mark.slow
def test_a_passing_short_run_cannot_stand_in_for_its_job():
    notes, rows = [], []

    def interrupt(_):
        if notes:
            raise KeyboardInterrupt

    job = Job(test=compacting(), short_test=short_run_of(setup_of(compacting())))
    with pytest.raises(KeyboardInterrupt):
        run_job(job, interrupt, early=rows.append, on_note=notes.append)
    assert re.fullmatch(r"short first run of compacting_store: VALID, \d+ operations .*", *notes)
    assert rows == []


@pytest.mark.slow
@pytest.mark.long
def test_failures_are_reported_at_once_and_localized_after_the_tests(cli, started):
    result = cli(f"{CAMPAIGN} --seeds 2 --keep 0 --shrink --shrink-time 1ms", expect=1)
    assert [(job.number, job.diagnoses) for job in started[:3]] == [(0, False), (1, False), (0, True)]
    first = next(row for row in read_rows(NIGHT) if row.number == 0)
    assert first.crash_points == "remove log > rename new to snapshot"
    assert re.search(r"short first run.*\n.*seed 0.*", result.stderr)
    assert sorted(row.number for row in read_rows(NIGHT)) == [0, 1]


@pytest.mark.slow
def test_no_shrink_reruns_a_failure_only_to_trace_it(cli, started):
    cli(f"{CAMPAIGN} --seeds 1 --no-shrink", expect=1)
    assert [(job.number, job.diagnoses, bool(job.directory)) for job in started] == [
        (0, False, False),
        (0, False, True),
    ]
    (tried,) = json.loads(Path("runs/sites.json").read_text())["tried"].values()
    (row,) = read_rows(NIGHT)
    assert row.sites.suspect in row.sites.tried
    assert row.sites.suspect not in tried, "the next search must begin there"


@pytest.mark.slow
@pytest.mark.long
def test_no_shrink_does_not_rerun_a_pass(cli, started):
    cli(f"campaign {OPTIONS} --seeds 1 --no-shrink", expect=0)
    assert len(started) == 1


@pytest.mark.slow
@pytest.mark.long
def test_no_shrink_still_recognizes_an_earlier_group_by_its_crash_point(cli):
    cli(f"{CAMPAIGN} --seeds 1 --seed 0 --keep 1 --shrink --shrink-time 1ms", expect=1)
    second = cli(f"{CAMPAIGN} --seeds 1 --seed 0 --keep 1 --no-shrink --json", expect=1)
    assert list(json.loads(second.stdout)["counts"]) == ["still there"]


@pytest.mark.slow
@pytest.mark.parametrize("error", [KeyboardInterrupt, RuntimeError])
def test_a_postponed_failure_counts_if_the_campaign_ends_first(cli, monkeypatch, error):
    def end(*_):
        raise error

    monkeypatch.setattr(CampaignSession, "_diagnose_postponed", end)
    cli(f"{CAMPAIGN} --seeds 1 --shrink", expect=1)
    (row,) = read_rows(NIGHT)
    assert (row.grade, row.crash_points) == ("invalid", "")


@pytest.mark.slow
def test_a_failure_is_reported_with_its_logs_before_any_rerun(cli, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(CampaignSession, "_diagnose_postponed", interrupt)
    result = cli("campaign sealed_stores:crashes --name night --seeds 1 -j1 --shrink", expect=1)
    assert "server logs: runs/night/held/0/nodes" in result.stderr
    assert re.search(r"panic: cannot renew [*%+^]+\W", (NIGHT / "held/0/nodes/n1.log").read_text())


@pytest.mark.slow
def test_a_failure_that_is_stored_without_a_rerun_has_the_same_logs():
    test = short_run_of(setup_of(Test("sealed_stores:crashes", seed=1)))
    direct, stored = run(test, "direct", diagnose=False), store(run(test), Path("stored"))
    assert stored.found_by
    logs = [(result.directory / "nodes/n1.log").read_text() for result in (direct, stored)]
    assert logs[0] == logs[1] != ""
    assert read_cost(stored.directory) > 0


@pytest.mark.slow
@pytest.mark.long
def test_an_unconfirmed_failure_is_reported_and_saved_too(tmp_path):
    test = compacting("expires")
    test = with_crash_point_plan(test, first_aim(setup_of(test)), CoverageTable())
    rows = []
    final = run_job(Job(test=test, localizes=True, holding_dir=str(tmp_path / "held")), early=rows.append)
    assert final.unconfirmed_failure == rows[-1].unconfirmed_failure != ""
    assert read_record(tmp_path / "held").unconfirmed_failure == final.unconfirmed_failure
