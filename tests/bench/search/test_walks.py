"""Walks in a search: when they run, what they find, and how a failure is stored, shrunk and confirmed."""

import dataclasses
import json
import shutil
import subprocess
from collections import defaultdict
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace
from third_party_data import SERVERS, require
from traced import needs_tracer
from walks import drawn, walk

from splitbrain import SECOND, Test, UsageError, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.checking.decision import Decision
from splitbrain.bench.definition.recorded_walk import repeats_walk
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of
from splitbrain.bench.search.untested import never_tested
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.pinned_test import pinned_tests
from splitbrain.bench.shrinking.recordings import recordings
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.pass_rule import permits_pass

pytestmark = pytest.mark.usefixtures("in_tmp_path")

MORERAFT = SERVERS / "moreraft.py"
BROKEN = Test("paxos", bug="ignores-votes", servers=3, fail_on="linearizable", seed=1)
DISK_ERROR = "serve, fail-disk leader, write leader, rest, restart leader, rest, read leader, rest"


def search_run(test, sizes=(), **fields):
    results = []
    row = run_job(Job(test=test, localizes=True, effort=SearchCost("walk", sizes), **fields), on_result=results.append)
    return row, results[0]


def planned_runs(test, runs, fixed=(), **coverage):
    scheduler = Scheduler(setup_of(test), kinds_of(setup_of(test)), CoverageTable(), fixed)
    for number in range(runs):
        planned = scheduler.next_test(number, setup_of(replace(test, seed=number)))
        scheduler.learn(number, 3000 if planned.effort.kind == "walk" else 500, RunCoverage(**coverage))
        yield planned


def emitted_test(result, original=None):
    source = regression_test_source(result, original=original)
    Path("test_walk.py").write_text(source)
    namespace = {"__file__": str(Path("test_walk.py").resolve())}
    exec(source, namespace)
    return namespace


# Scheduling


def test_a_search_of_nodes_varies_the_sizes_of_its_strategies():
    def sizes(**settings):
        servers = defaultdict(set)
        for planned in planned_runs(Test("primary_backup"), 70, **settings):
            servers[planned.effort.kind].add(planned.test.servers)
        return servers

    assert sizes() == {"drawn": {3, 5}, "walk": {3, 4, 5}}
    assert sizes(fixed=["servers"]) == sizes(avoided=("servers",)) == {"drawn": {3}, "walk": {3}}


@pytest.mark.parametrize("options", [{"faults": "none"}, {"rate": 5}, {"operations": 7}, {"time": "3s"}])
def test_options_that_fix_the_faults_or_the_requests_of_nodes_disable_walks(options):
    assert kinds_of(setup_of(Test("paxos", **options))) == ("drawn",)


def test_a_workload_of_nodes_without_plain_reads_and_writes_gets_no_walks():
    assert "walk" not in kinds_of(setup_of(Test("lock_service")))


def test_servers_that_start_slowly_get_longer_walks():
    def length(first_start):
        planned = planned_runs(Test("majority_store:system"), 6, first_start=first_start)
        walks = [each.test for each in planned if each.effort.kind == "walk"]
        return len(walks[-1].plan.steps)

    assert [length(time) for time in (0, SECOND, 60 * SECOND)] == [30, 60, 120]


@pytest.mark.parametrize(
    ("system", "expected"),
    [
        ("logging_store:default", ["administrative operations (declare `admin=`)"]),
        (
            "logging_store:explicit",
            [
                "power failures, disk errors and clock jumps "
                "(if the system tolerates them, declare `tolerance=Tolerance("
                "kill=1, pause=1, power=1, disk_errors=True, clock_jumps=True)`)",
                "administrative operations (declare `admin=`)",
            ],
        ),
        ("nats", ["disk errors", "administrative operations"]),
        ("raft", []),
    ],
)
def test_what_is_never_tested_comes_with_its_declaration(system, expected):
    assert never_tested(setup_of(Test(system, mode="simulated"))) == expected


# Python nodes


def test_an_inconclusive_walk_stays_the_result_and_disables_nothing(monkeypatch):
    def inconclusive(test, *_):
        result = run(test)
        decision = Decision("vacuous", "too few", "few-successes")
        return dataclasses.replace(result, record=decision.applied_to(result.record))

    monkeypatch.setattr("splitbrain.bench.campaign.execution.job.run", inconclusive)
    row, _ = search_run(Test("primary_backup", seed=1, plan=walk("serve, requests 2")))
    assert (row.reason_code, row.effort.kind, row.sites.avoided) == ("few-successes", "walk", ())


@pytest.mark.slow
def test_a_passing_run_counts_the_steps_and_the_faults_of_all_its_walks():
    row, _ = search_run(Test("primary_backup", seed=1))
    assert row.grade == "valid"
    assert row.effort.steps > 500
    assert {"election + isolate", "response + isolate", "rare + restart"} <= {*row.sites.pairs}


@pytest.mark.slow
def test_a_failing_walk_is_stored_as_its_recording(tmp_path, cli):
    row, result = search_run(BROKEN, directory=str(tmp_path / "runs/default/run"))
    assert "linearizable" in row.found_by
    assert repeats_walk(result.test)
    assert result.plan.hint
    stored = msgspec.json.decode(msgspec.json.encode(row), type=ResultRow)
    assert run(stored.as_run(BROKEN)).record.event_log == result.record.event_log
    assert "Same as recorded" in cli("replay", row.directory, expect=1).output
    assert [path.name for path in (tmp_path / "runs/default").iterdir()] == [Path(row.directory).name]


@pytest.mark.slow
def test_a_failing_walk_shrinks_to_a_regression_test_that_keeps_its_steps():
    _, result = search_run(BROKEN)
    smallest = shrink(result).result
    assert len(smallest.history) <= 10
    assert not run(replace(smallest.test, bug=None)).found_by
    namespace = emitted_test(smallest, result.test)
    assert namespace["ORIGINAL"].plan.steps == result.plan.hint
    [regression_test] = (value for name, value in namespace.items() if name.startswith("test_"))
    with pytest.raises(AssertionError):
        regression_test()


@pytest.mark.slow
def test_a_failure_counts_although_its_recording_passes(monkeypatch):
    correct = replace(BROKEN, bug=None)
    monkeypatch.setattr("splitbrain.bench.search.walks.recordings", lambda _: [correct])
    row, result = search_run(BROKEN)
    assert row.grade == "invalid"
    assert result.plan.steps


@pytest.mark.slow
def test_a_pinned_walk_that_is_refused_is_an_error(monkeypatch):
    _, result = search_run(BROKEN)
    monkeypatch.setattr("splitbrain.bench.shrinking.step_passes._steps", lambda _: ())  # Pin it at once.
    refused = [replace(result.test, workload="?")]
    monkeypatch.setattr("splitbrain.bench.shrinking.step_passes.pinned_tests", lambda *_: refused)
    with pytest.raises(UsageError):
        shrink(result)


@pytest.mark.slow
def test_walks_draw_the_knobs_that_the_user_has_not_set():
    row, result = search_run(Test("walked_systems:with_limit", options={"unused": 7}))
    assert (row.grade, row.drawn_knobs) == ("crashed", ("limit",))
    assert dict(row.options)["unused"] == "7"
    assert row.options == result.test.options


@pytest.mark.slow
def test_shared_state_that_only_a_walk_changes_is_reported():
    row, _ = search_run(Test("walked_systems:sharing", seed=1))
    assert not permits_pass(row)
    assert "RESTARTED was changed by a node" in row.sentence


@pytest.mark.slow
def test_a_read_without_write_back_is_found():
    plan = walk(*["reorder, lose, hammer 15"] * 20)
    assert any(run("quorum_register:system", seed=seed, plan=plan).found_by for seed in range(20))


@pytest.mark.slow
@pytest.mark.long
def test_the_summary_counts_the_same_steps_with_any_number_of_workers(cli):
    command = "run primary_backup --until-failure --seed 1 --seeds 34"
    outputs = [cli(command, "-j", jobs, expect=0).stdout for jobs in (1, 2)]
    one, two = (
        [line for line in output.splitlines() if line.startswith(("primary_backup", "Tried"))] for output in outputs
    )
    assert one == two
    assert "walks (" in "".join(one)


@pytest.mark.slow
@pytest.mark.long
class TestDeepBugs:
    @pytest.mark.parametrize("bug", ["figure-8", "old-vote", "empty-log-term", "vote-in-memory"])
    def test_walks_find_the_bug(self, bug):
        tests = (Test(str(require(MORERAFT)), bug=bug, seed=seed) for seed in range(40))
        assert any("linearizable" in search_run(test)[0].found_by for test in tests)

    def test_walks_find_a_read_without_write_back(self):
        assert any(search_run(Test("quorum_register:system", seed=seed))[0].found_by for seed in range(20))

    def test_the_next_campaign_reproduces_the_failures_of_walks(self, tmp_path, cli):
        def failed_rows(name):
            lines = [line for path in tmp_path.glob(f"runs/*/{name}") for line in path.read_text().splitlines()]
            return [row for row in map(json.loads, lines) if row.get("found_by")]

        cli("campaign --bug figure-8 --seeds 50 --seed 1 --no-shrink", require(MORERAFT), expect=1)
        walks = {row["seed"] for row in failed_rows("results.jsonl") if row["effort"]["kind"] == "walk"}
        cli("campaign --bug figure-8 --seeds 1 --seed 100 --no-shrink", MORERAFT, expect=1)
        assert walks & {row["seed"] for row in failed_rows("repeats.jsonl")}


# External servers


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("bug", ["early-read", "old-term-commit", "snapshot-no-sessions", "vote-not-saved"])
def test_walks_find_the_deep_bugs_of_a_raft_server(tmp_path, bug):
    source = require(SERVERS / "kvd")
    subprocess.run(["cc", "-O1", "-o", tmp_path / "kvd", source / "kvd.c"], check=True)
    declaration = shutil.copy(source / "kv.py", tmp_path / f"walked_{bug.replace('-', '_')}.py")
    test = Test(str(declaration), workload="kv", clients=12, options={"bug": bug, "snapshot_every": 8})
    assert any(run(drawn(replace(test, seed=number), number)).found_by for number in range(200))


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("reaction", "verdict"), [("exit", "valid"), ("read-only", "valid"), ("ignore", "invalid")])
def test_a_disk_error_exposes_only_a_server_that_ignores_it(reaction, verdict):
    row, _ = search_run(Test("logging_store:default", options={"reaction": reaction}, plan=walk(*[DISK_ERROR] * 8)))
    assert row.grade == verdict
    assert "none + fail-disk" in row.sites.pairs


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("system", "verdict"), [("quiet", "valid"), ("forgetful", "invalid")])
def test_a_lost_response_exposes_a_duplicate(system, verdict):
    plan = walk(*["serve, lose-response, rest"] * 4)
    row, result = search_run(Test(f"retrying_store:{system}", workload="kv", clients=12, timeout="500ms", plan=plan))
    assert (row.grade, repeats_walk(result.test)) == (verdict, verdict == "invalid")


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "reaction", "verdict", "avoided"),
    [
        ("default", "exit", "valid", ()),
        ("default", "wall-lease", "unknown", ("jump",)),
        ("clockless", "wall-lease", "invalid", ()),
    ],
)
def test_a_failure_that_needs_a_clock_jump_counts_only_if_that_is_declared(system, reaction, verdict, avoided):
    plan = walk(*["heal, serve, jump all, read leader, linger"] * 40)
    row, _ = search_run(Test(f"logging_store:{system}", options={"reaction": reaction}, keys=16, plan=plan))
    assert (row.grade, row.sites.avoided) == (verdict, avoided)


@needs_tracer
@pytest.mark.slow
def test_an_unconfirmed_walk_and_its_recording_stay_unconfirmed(cli):
    plan = walk(*["heal, serve, jump all, read leader, linger"] * 40)
    test = Test("logging_store:default", options={"reaction": "wall-lease"}, keys=16, plan=plan)
    row, result = search_run(test, directory="runs/default/jump")
    assert row.reason_code == "clock-jump"
    assert "clock_jumps=True" in cli("replay", row.directory, expect=2).output
    assert "clock_jumps=True" in cli("shrink", row.directory, expect=254).output
    recording = recordings(result)[-1]
    again = run(recording)
    pinned = [run(test).record for test in pinned_tests(again, setup_of(recording).workload)]
    assert {record.reason_code for record in (again.record, *pinned) if record.grade != "valid"} == {"clock-jump"}
    assert any(record.grade != "valid" for record in pinned)


@needs_tracer
@pytest.mark.slow
def test_a_failure_after_named_jumps_counts_and_becomes_a_regression_test(cli):
    plan = walk(*[f"heal, jump all, {DISK_ERROR}"] * 4)
    test = Test("logging_store:default", options={"reaction": "ignore"}, faults="swarm,clock", plan=plan)
    row, result = search_run(test, directory="runs/default/walk")
    assert row.grade == "invalid"
    assert "Same as recorded" in cli("replay", row.directory, expect=1).output
    [regression_test] = (value for name, value in emitted_test(result).items() if name.startswith("test_"))
    with pytest.raises(AssertionError, match=r"lost write|stale read"):
        regression_test()


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("flaw", "size", "verdict", "avoided"),
    [("three-servers", ("servers", 5), "valid", ("servers",)), ("five-keys", ("keys", 16), "invalid", ())],
)
def test_a_size_that_the_search_chose_excuses_only_a_refusal(flaw, size, verdict, avoided):
    plan = walk(*["heal, isolate leader, serve, burst 20"] * 8)
    row, _ = search_run(Test("majority_store:system", options={"flaw": flaw}, plan=plan, **dict([size])), (size,))
    assert (row.grade, row.sites.avoided) == (verdict, avoided)
