"""Narrow and combined walks: what they plan, what they find, and what they leave alone."""

import shutil
import subprocess
from collections import Counter
from itertools import product
from pathlib import Path

import pytest
import raft_in_c
from msgspec.structs import replace
from third_party_data import SERVERS, require
from traced import needs_tracer

from splitbrain import CombinedStep, Fault, NarrowStep, Outline, Plan, Scene, Test, Trigger, UsageError, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.runner.walks.activities import ACTIVITIES
from splitbrain.bench.runner.walks.faults import FAULTS
from splitbrain.bench.runner.walks.sequels import SEQUELS
from splitbrain.bench.search.run_coverage import coverage_of
from splitbrain.bench.search.untested import never_tested
from splitbrain.bench.search.walks.grammar import grammars_of, pairs_of
from splitbrain.bench.search.walks.planning import THEMES, with_combined_walk, with_narrow_walk
from splitbrain.bench.shrinking.pinned_test import pinned_tests
from splitbrain.nemesis.injection.file_call_count import FileCallCount
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.search_tuning import BROADCAST_TIME_NS
from splitbrain.nemesis.walk_steps import pair_name
from splitbrain.reports.metrics.search_cost import SearchCost

NETWORK = {"isolation", "cut link", "one-way cut"}
STEP = CombinedStep("write", "kill", "none", 0)


def combined(*steps):
    return Plan([], Outline("30s"), combined=steps)


def repeated(activity, fault, sequel, count=8):
    return combined(*(CombinedStep(activity, fault, sequel, seed) for seed in range(count)))


def search_run(test, **settings):
    results = []
    row = run_job(Job(test=test, localizes=True, effort=SearchCost("combined"), **settings), on_result=results.append)
    return row, results[0]


# Observations


def test_a_fault_begins_at_the_chosen_file_call_of_the_chosen_servers():
    count = FileCallCount()
    count.begin(2, ["n1"], lambda server, trigger: Fault(unit=0, family="kill", on=server, at=trigger, lasts=10**9))
    calls = [("n1", "write log", 10), ("n2", "write log", 20), ("n1", "write log", 30), ("n1", "write log", 40)]
    faults = [count.choose(*call) for call in calls]
    assert [fault and fault.at for fault in faults] == [
        None,
        None,
        Trigger(moment="point", node="n1", type="write log", after=20),
        None,
    ]


def test_the_calls_of_a_compaction_count_from_its_first_rare_one():
    count = FileCallCount()
    count.begin(2, count.compacting, lambda server, trigger: trigger.type)
    sites = ["write log", "sync log", "> create tmp", "create tmp > write1 tmp"]
    assert [count.choose("n1", site, time) for time, site in enumerate(sites)] == [None, None, None, sites[-1]]


@pytest.mark.parametrize(
    ("sends", "broadcaster"),
    [
        ([("n1", "n2", 0), ("n1", "n3", 1)], "n1"),
        ([("n1", "n2", 0), ("n1", "n2", 1)], ""),
        ([("n1", "n2", 0), ("n1", "c0", 1)], ""),
        ([("n1", "n2", 0), ("n1", "n3", BROADCAST_TIME_NS + 1)], ""),
        ([("n3", "n1", 0), ("n3", "n2", 1)], ""),
    ],
)
def test_a_present_server_that_sends_to_several_peers_at_once_seems_to_lead(sends, broadcaster):
    count = PacketCount(needs_sends=True)
    count.servers = dict.fromkeys(["n1", "n2", "n3"])
    count.begin(1, ["n1", "n2"], 0)
    for send in sends:
        count.record_send(*send)
    assert count.broadcaster == broadcaster


# Planning


@pytest.mark.parametrize(
    ("system", "options", "faults"),
    [
        ("majority_store:system", {}, {*FAULTS} - {"lost response"}),
        ("majority_store:system", {"faults": "partition"}, NETWORK),
        ("majority_store:system", {"faults": "kill,files"}, {"kill", "disk error"}),
        ("logging_store:default", {}, {"pause", "kill", "power failure", "disk error", "clock jump"}),
        ("logging_store:explicit", {}, {"pause", "kill"}),
    ],
)
def test_the_declaration_and_the_options_decide_the_faults(system, options, faults):
    test = Test(system, mode="simulated", **options)
    assert {fault for _, fault in pairs_of(test)} == faults
    assert {fault for step in with_combined_walk(test, {}).plan.combined for fault in step.faults} <= faults


def test_a_single_server_has_no_elections_and_python_nodes_have_no_files():
    [single] = grammars_of(Test("logging_store:default", mode="simulated"))
    assert single.activities == ("write", "compaction", "restart")
    [nodes] = grammars_of(Test("raft"))
    assert {*ACTIVITIES} - {*nodes.activities} == {"admin", "compaction"}
    assert {"power failure", "disk error"}.isdisjoint(nodes.faults)


@pytest.mark.parametrize("seed", range(3))
def test_successive_walks_cover_all_pairs_and_prefer_the_rarest(seed):
    test, counts = Test("etcd", mode="simulated", seed=10 * seed), Counter()
    all_pairs = {pair_name(*pair) for pair in pairs_of(test)}
    for number in range(5):
        steps = with_combined_walk(replace(test, seed=test.seed + number), counts).plan.combined
        counts.update(pair_name(step.activity, fault) for step in steps for fault in step.faults)
    assert counts.keys() == all_pairs

    others = dict.fromkeys(all_pairs - {"restart + pause"}, 1000)
    assert {step.activity for step in with_combined_walk(test, others).plan.combined} == {"restart"}


def test_an_avoided_fault_is_left_out():
    steps = with_combined_walk(Test("etcd", mode="simulated"), {}, {"clock jump"}).plan.combined
    assert "clock jump" not in {fault for step in steps for fault in step.faults}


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
    assert never_tested(Test(system, mode="simulated")) == expected


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: combined(NarrowStep(seed=0)), "list of splitbrain.CombinedStep"),
        (lambda: Plan([], Outline("1s"), combined=[STEP], walk=[Scene()]), "another strategy"),
        (lambda: Plan([], Outline("1s"), combined=[STEP], narrow=[NarrowStep(seed=0)]), "another strategy"),
        (lambda: run(Test("raft", plan=combined(replace(STEP, also=("flood",))))), "unknown fault 'flood': choose"),
        (lambda: run(Test("raft", plan=combined(replace(STEP, activity="nap")))), "unknown activity 'nap'"),
        (lambda: run(Test("raft", servers=2, plan=repeated("election", "kill", "none"))), "requires 3 servers"),
        (lambda: run(Test("raft", mode="real", plan=combined(STEP))), "requires simulated mode"),
    ],
)
def test_an_invalid_walk_is_rejected(make, message):
    with pytest.raises(UsageError, match=message):
        make()


# Correct systems


@pytest.mark.slow
@pytest.mark.parametrize("system", ["raft", "paxos", "primary_backup", "sharded"])
def test_correct_nodes_pass_every_combination(system):
    test = Test(system, clients=12)
    for grammar in grammars_of(test):
        combinations = enumerate(product(grammar.activities, grammar.faults, grammar.sequels))
        steps = [CombinedStep(*names, seed, grammar.group) for seed, names in combinations]
        result = run(replace(test, plan=combined(*steps)))
        assert (result.grade, len(result.timing.steps)) == ("valid", len(steps))


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(
    "sequel", [pytest.param(name, marks=[pytest.mark.long] * (name != "none")) for name in SEQUELS]
)
def test_a_correct_server_passes_every_pair(tmp_path, sequel):
    test = Test(raft_in_c.build(tmp_path / f"walked_{len(sequel)}.py"), options={"flaw": "none"}, clients=12, keys=16)
    steps = [CombinedStep(*pair, sequel, seed) for seed, pair in enumerate(pairs_of(test))]
    result = run(replace(test, plan=combined(*steps)))
    assert (result.grade, len(result.timing.steps)) == ("valid", len(steps))
    assert len(coverage_of(result).pairs) > len(steps) / 2


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize("theme", THEMES)
@pytest.mark.parametrize("servers", [3, pytest.param(5, marks=pytest.mark.long)])
def test_a_correct_server_passes_narrow_walks_with_many_failovers(tmp_path, theme, servers):
    adapter = raft_in_c.build(tmp_path / f"narrow_{len(theme)}_{servers}.py")
    test = with_narrow_walk(Test(adapter, options={"flaw": "none"}, servers=servers, clients=4 * servers), theme)
    result = run(test)
    assert (result.grade, len(result.timing.steps)) == ("valid", len(test.plan.narrow))
    assert result.record.tested.failovers >= 5


# Bugs


@needs_tracer
@pytest.mark.slow
def test_diverged_logs_expose_a_recovery_that_keeps_overwritten_entries(tmp_path):
    source = require(SERVERS / "kvd")
    subprocess.run(["cc", "-O1", "-o", tmp_path / "kvd", source / "kvd.c"], check=True)
    declaration = shutil.copy(source / "kv.py", tmp_path / "diverging_store.py")
    test = Test(str(declaration), mode="simulated", workload="kv", options={"bug": "replay-keeps-suffix"})
    walks = (with_narrow_walk(replace(test, seed=seed), "diverged logs") for seed in range(8))
    assert any(run(walk).grade == "invalid" for walk in walks)  # Most walks find it.


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("reaction", "verdict"), [("exit", "valid"), ("read-only", "valid"), ("ignore", "invalid")])
def test_a_disk_error_exposes_only_a_server_that_ignores_it(reaction, verdict):
    plan = repeated("write", "disk error", "promote")
    result = run(Test("logging_store:default", options={"reaction": reaction}, keys=16, plan=plan))
    assert result.grade == verdict
    assert "write + disk error" in coverage_of(result).pairs


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("system", "verdict"), [("quiet", "valid"), ("forgetful", "invalid")])
def test_a_lost_response_exposes_a_duplicate_also_with_fixed_faults_and_requests(system, verdict):
    plan = repeated("write", "lost response", "read elsewhere", 4)
    result = run(Test(f"retrying_store:{system}", workload="kv", clients=12, timeout="500ms", plan=plan))
    assert result.grade == verdict
    # The retries outlast the test's timeout, so the fixed requests must keep their own.
    pinned = next(pinned_tests(result))
    outcomes = [(op.outcome, op.output) for op in run(pinned).history.operations]
    assert outcomes == [(op.outcome, op.output) for op in result.history.operations[: len(pinned.requests)]]


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "reaction", "verdict", "avoided"),
    [
        ("default", "exit", "valid", ()),
        ("default", "wall-lease", "unknown", ("clock jump",)),
        ("clockless", "wall-lease", "invalid", ()),
    ],
)
def test_a_failure_that_needs_a_clock_jump_counts_only_if_that_is_declared(system, reaction, verdict, avoided):
    plan = repeated("write", "clock jump", "none", 40)
    row, _ = search_run(Test(f"logging_store:{system}", options={"reaction": reaction}, keys=16, plan=plan))
    assert (row.grade, row.sites.avoided) == (verdict, avoided)


@needs_tracer
@pytest.mark.slow
def test_a_failure_after_needless_jumps_counts_and_becomes_a_regression_test(cli, in_tmp_path):
    steps = [CombinedStep("write", "disk error", "promote", seed, also=("clock jump",)) for seed in range(8)]
    test = Test("logging_store:default", options={"reaction": "ignore"}, keys=16, plan=combined(*steps))
    assert run(test, "runs/default/jump").record.reason_code == "clock-jump"
    assert "clock_jumps=True" in cli("shrink runs/default/jump", expect=254).output

    row, result = search_run(test, directory="runs/default/walk")
    assert row.grade == "invalid"
    assert len(result.plan.combined) < len(steps)
    assert "Same as recorded" in cli("replay", row.directory, expect=1).output

    source = regression_test_source(result)
    assert "CombinedStep(" in source
    Path("test_walk.py").write_text(source)
    namespace = {"__file__": str(Path("test_walk.py").resolve())}
    exec(source, namespace)
    [regression_test] = [value for name, value in namespace.items() if name.startswith("test_")]
    with pytest.raises(AssertionError, match=r"lost write|stale read"):
        regression_test()
