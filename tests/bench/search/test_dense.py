"""Dense walks in a search: their share of the runs, and the way from a failing walk to a regression test."""

import json
from collections import defaultdict
from dataclasses import replace as changed
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace
from third_party_data import SERVERS, require

from splitbrain import Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.dense.planning import walks_of
from splitbrain.bench.dense.simulation import Symptom, simulate
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.pass_rule import permits_pass

MORERAFT = SERVERS / "moreraft.py"
BROKEN = Test("paxos", bug="ignores-votes", servers=3, fail_on="linearizable", seed=1)


@pytest.fixture(autouse=True)
def in_own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def dense_job(test, **fields):
    results = []
    row = run_job(Job(test=test, localizes=True, effort=SearchCost("dense"), **fields), on_result=results.append)
    return row, results[0]


def planned_sizes(test, fixed=(), avoided=()):
    """The numbers of servers of each strategy."""
    scheduler, sizes = Scheduler(test, kinds_of(test), CoverageTable(), fixed), defaultdict(set)
    for number in range(70):
        planned = scheduler.next_test(number, test)
        assert planned.test == test or planned.effort.kind == "hot" or number >= 20
        assert planned.needs_search_run or planned.test == test  # A chosen size needs its control runs.
        sizes[planned.effort.kind].add(planned.test.servers)
        scheduler.learn(number, 3000 if planned.effort.kind == "dense" else 500, RunCoverage(avoided=avoided))
    return sizes


def test_a_search_mixes_five_strategies_and_varies_their_sizes():
    test = Test("primary_backup")
    assert planned_sizes(test) == {"drawn": {3, 5}, "walk": {3, 4, 5}, "dense": {3, 4, 5}, "hot": {3}, "combined": {3}}
    unchanged = {"drawn": {3}, "walk": {3}, "dense": {3}, "hot": {3}, "combined": {3}}
    assert planned_sizes(test, fixed=["servers"]) == planned_sizes(test, avoided=("servers",)) == unchanged


@pytest.mark.slow
def test_after_passing_walks_the_verdict_comes_from_the_random_faults_of_the_seed():
    test = Test("primary_backup", seed=1)
    row, result = dense_job(test)
    assert (row.grade, result.test) == ("valid", test)
    assert row.effort.steps > 500


@pytest.mark.slow
def test_the_stored_row_and_run_of_a_failing_walk_reproduce_it(tmp_path, cli):
    row, result = dense_job(BROKEN, directory=str(tmp_path / "runs/default/run"))
    assert "linearizable" in row.found_by
    stored = msgspec.json.decode(msgspec.json.encode(row), type=ResultRow)
    assert run(stored.as_run(BROKEN)).record.event_log == result.record.event_log
    assert "Same as recorded" in cli("replay", row.directory, expect=1).output
    assert "splitbrain shrink" in Path(row.directory, "report.html").read_text()


@pytest.mark.slow
def test_a_failing_walk_shrinks_to_a_regression_test():
    smallest = shrink(dense_job(BROKEN)[1]).result
    assert len(smallest.history) <= 10
    assert not run(replace(smallest.test, bug=None)).found_by
    namespace = {}
    exec(regression_test_source(smallest), namespace)
    (regression_test,) = (value for name, value in namespace.items() if name.startswith("test_"))
    with pytest.raises(AssertionError):
        regression_test()


@pytest.mark.slow
def test_a_walk_that_does_not_reproduce_neither_passes_nor_fails(monkeypatch):
    test = Test("primary_backup", seed=1)
    wrong = changed(simulate(test, next(walks_of(test))), symptom=Symptom("answer", "an imagined violation"))
    monkeypatch.setattr("splitbrain.bench.search.dense.run.simulate_until_failure", lambda *_: wrong)
    row, _ = dense_job(test)
    assert (row.grade, row.reason_code, row.found_by) == ("unknown", "unreproduced-walk", ())
    assert "an imagined violation" in row.sentence
    assert not permits_pass(row)


@pytest.mark.slow
def test_walks_draw_the_knobs_that_the_user_has_not_set():
    row, result = dense_job(Test("walked_systems:with_limit", options={"unused": 7}))
    assert (row.grade, row.drawn_knobs) == ("crashed", ("limit",))
    assert dict(row.options)["unused"] == "7"
    assert row.options == result.test.options


@pytest.mark.slow
def test_shared_state_that_only_a_walk_changes_is_reported():
    row, _ = dense_job(Test("walked_systems:sharing", seed=1))
    assert not permits_pass(row)
    assert "RESTARTED was changed by a node" in row.sentence


@pytest.mark.slow
@pytest.mark.long
def test_the_summary_counts_the_same_steps_with_any_number_of_workers(cli):
    command = "run primary_backup --until-failure --seed 1 --seeds 34"
    outputs = [cli(command, "-j", jobs, expect=0).stdout for jobs in (1, 2)]
    one, two = (
        [line for line in output.splitlines() if line.startswith(("primary_backup", "Tried"))] for output in outputs
    )
    assert one == two
    assert "dense walks (" in "".join(one)


@pytest.mark.slow
@pytest.mark.long
class TestDeepRaftBugs:
    @pytest.mark.parametrize("bug", ["figure-8", "old-vote", "empty-log-term", "vote-in-memory"])
    def test_walks_find_the_bug(self, bug):
        tests = (Test(str(require(MORERAFT)), bug=bug, seed=seed) for seed in range(40))
        assert any("linearizable" in dense_job(test)[0].found_by for test in tests)

    def test_the_next_campaign_reproduces_the_failures_of_walks(self, tmp_path, cli):
        def failed_rows(name):
            lines = [line for path in tmp_path.glob(f"runs/*/{name}") for line in path.read_text().splitlines()]
            return [row for row in map(json.loads, lines) if row.get("found_by")]

        cli("campaign --bug figure-8 --seeds 50 --seed 1 --no-shrink", require(MORERAFT), expect=1)
        walks = {row["seed"] for row in failed_rows("results.jsonl") if row["effort"]["kind"] == "dense"}
        cli("campaign --bug figure-8 --seeds 1 --seed 100 --no-shrink", MORERAFT, expect=1)
        assert walks & {row["seed"] for row in failed_rows("repeats.jsonl")}
