"""The known-bugs benchmark runs the same search as a campaign, resumes it, and counts its results correctly."""

from dataclasses import replace as changed

import bug_search
import known_bugs
import pytest
from bug_catalogue import Benchmark, KnownBug, Server
from bug_search import Attempt, read_attempts, search, write_attempts
from bug_table import Outcome, overall, report, score
from click.testing import CliRunner
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.search_jobs import SearchJobs
from splitbrain.bench.search.strategies import STRATEGIES
from splitbrain.errors import UsageError

BUG = KnownBug("lost", "store", "a write is lost", "", "lost_after_power_failure", test={})
QUICK_TEST = Test("raft", seed=1, faults="none", operations=10)


def attempts(letters):
    """Runs of 10 CPU seconds that pass (`.`), are inconclusive (`?`), show the bug (`B`) or fail otherwise (`x`)."""
    verdicts = {".": "valid", "?": "vacuous", "B": "invalid", "x": "crashed"}
    failures = {"B": "lost write", "x": "crash"}
    return [
        Attempt(test=QUICK_TEST, cpu=10, verdict=verdicts[each], failure=failures.get(each, ""), shows_bug=each == "B")
        for each in letters
    ]


def scores(*searches):
    return [score(attempts(letters), cap=3) for letters in searches]


@pytest.mark.parametrize(
    ("letters", "cell"),
    [
        ("", "not run"),
        ("B", "**1** (10 s)"),
        ("..B", "**3** (30 s)"),
        ("xxB", "**3** (30 s, other failure in run 1)"),
        ("...B", "missed (3 runs, 30 s)"),
        ("...x", "missed (3 runs, 30 s)"),
        (".?.", "missed (3 runs, 30 s, 1 inconclusive)"),
        ("???", "inconclusive (3 runs, 30 s, 3 inconclusive)"),
        (".x.", "another failure came first (3 runs, 30 s, other failure in run 2)"),
        (".x", "unfinished (2 runs, 20 s, other failure in run 2)"),
    ],
)
def test_a_search_counts_only_the_symptom_and_only_within_the_cap(letters, cell):
    assert str(score(attempts(letters), cap=3)) == cell


@pytest.mark.parametrize(
    ("searches", "outcome"),
    [
        (["B"], Outcome.FOUND),
        (["B", "xB", "..."], Outcome.FOUND),
        (["B", "B", ""], Outcome.FOUND),
        (["B", "", ""], Outcome.UNFINISHED),
        (["B", "...", "."], Outcome.UNFINISHED),
        (["...", "...", ""], Outcome.MISSED),
        (["B", "..."], Outcome.MISSED),
        (["B", "...", "x.."], Outcome.MISSED),
        (["B", "x..", "..x"], Outcome.OTHER_FAILURE),
        (["???", "???", "..."], Outcome.INCONCLUSIVE),
    ],
)
def test_a_bug_is_found_only_by_most_of_its_searches(searches, outcome):
    assert overall(scores(*searches)) == outcome


def test_the_report_separates_tuned_bugs_and_bugs_without_a_plan():
    rare = replace(BUG, name="rare", tuned=True, unreproduced="It is too rare.")
    lines = list(report([BUG, rare], [1], {"lost": scores("..."), "rare": scores("B")}))
    assert "| rare\\* | **1** (10 s) | found |" in lines
    assert "Total: found 1 of 2 (0 of 1 untuned); missed: 1" in lines
    assert lines[-1] == "| rare | It is too rare. |"


def test_an_interrupted_run_is_repeated_and_finished_runs_are_not(tmp_path, monkeypatch):
    path = tmp_path / "search.jsonl"
    with monkeypatch.context() as patch:
        patch.setattr(bug_search, "run", lambda test: changed(run(test), interrupted=test.seed == 2))
        with pytest.raises(KeyboardInterrupt):
            list(search(BUG, QUICK_TEST, path, cap=3))
    assert [each.test.seed for each in search(BUG, QUICK_TEST, path, cap=3)] == [2, 3]
    assert [each.test.seed for each in read_attempts(path)] == [1, 2, 3]


def test_a_search_that_found_its_bug_does_not_resume(tmp_path):
    path = tmp_path / "search.jsonl"
    write_attempts(path, attempts(".B"))
    assert not list(search(BUG, QUICK_TEST, path, cap=15))


def test_damaged_results_are_refused(tmp_path):
    path = tmp_path / "search.jsonl"
    path.write_text("{")
    with pytest.raises(UsageError, match="delete the file"):
        read_attempts(path)


def store(flaw):
    return Test("compacting_store:system", mode="simulated", options={"flaw": flaw}, clients=2, keys=2, time="4s")


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
def test_a_resumed_search_has_the_runs_of_a_campaign(tmp_path):
    plan = CampaignPlan(tests=(Job(test=store("none")),))
    enabled = ["aimed", "drawn"]
    disabled = [kind for kind in STRATEGIES if kind not in enabled]
    jobs = SearchJobs(plan.tests, tmp_path, only=enabled)
    for number in range(4):
        row = run_job(jobs.planned(plan.job(number)))
        jobs.on_result(row)
        [attempt] = search(BUG, store("none"), tmp_path / "search.jsonl", number + 1, without=disabled)
        assert (attempt.verdict, attempt.work, attempt.coverage) == (row.grade, row.effort.work, row.sites)
    assert attempt.test.plan.aim.tried  # The last run depended on a stored one.


@needs_tracer
@pytest.mark.slow
def test_a_detection_is_stored_with_a_test_that_reproduces_it(tmp_path):
    path = tmp_path / "search.jsonl"
    *_, last = search(BUG, store("never-syncs"), path, cap=15)
    assert last.shows_bug
    result = run(read_attempts(path)[-1].test)
    assert BUG.is_shown_by(result)
    assert not replace(BUG, symptom="empty_log").is_shown_by(result)


@pytest.fixture
def command(tmp_path, monkeypatch):
    """Runs the benchmark on a correct bundled system, which needs no installation."""
    bug = replace(BUG, test={"faults": "none", "operations": 10}, reproduction={"faults": "none"})
    monkeypatch.setattr(known_bugs, "KNOWN", Benchmark({"store": Server("raft", "", "", "", "")}, [bug]))
    monkeypatch.setattr(Server, "require", lambda *_: None)
    monkeypatch.setattr(Server, "binaries", lambda *_: {})
    return lambda options: CliRunner().invoke(known_bugs.main, [str(tmp_path), *options.split()])


def test_each_seed_and_variant_has_its_own_results(command, tmp_path):
    assert command("--seed 10 --seed 20 --runs 1").exit_code == 0
    tests = [each.test for path in tmp_path.rglob("*.jsonl") for each in read_attempts(path)]
    assert sorted(test.seed for test in tests) == [10, 20]
    assert "missed: 1" in command("--report --seed 10 --runs 1").output
    assert "not run" in command("--report --seed 10 --runs 1 --without walk").output


def test_searches_may_not_share_seeds(command):
    assert command("--report --seed 1 --seed 15").exit_code == 2
    assert command("--report --seed 1 --seed 16").exit_code == 0


def test_a_plan_that_does_not_reproduce_its_bug_fails_the_command(command):
    result = command("--reproduce --seed 7 --runs 2")
    assert result.exit_code == 1
    assert [line.partition(":")[0] for line in result.output.splitlines()] == ["lost, seed 7", "lost, seed 8", "lost"]
    assert "NOT REPRODUCED" in result.output


def test_a_plan_is_tried_until_a_seed_reproduces_its_bug(command, monkeypatch):
    monkeypatch.setattr(type(BUG), "is_shown_by", lambda _, result: result.test.seed == 8)
    result = command("--reproduce --seed 7")
    assert result.exit_code == 0
    assert [line.partition(":")[0] for line in result.output.splitlines()] == ["lost, seed 7", "lost, seed 8"]


def test_a_missing_server_is_an_error_and_not_a_miss(tmp_path):
    result = CliRunner().invoke(known_bugs.main, [str(tmp_path), "etcd-14370"])
    assert result.exit_code == 1
    assert "| not run | not run | not run | unfinished |" in result.output
