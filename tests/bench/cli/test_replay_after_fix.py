"""`replay` tells a fix from a failure that remains, and agrees with the emitted regression test."""

import json
import re
import shlex
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

import pytest
from seed_search import failing

from splitbrain import Fault, Request, Test, run, verify
from splitbrain.bench.regression.stored_test import StoredFailure, run_stored
from splitbrain.bench.runner.search_command import search_command
from splitbrain.bench.runtimes.provenance import release_stamp
from splitbrain.systems.key_value import KeyValueClient
from splitbrain.systems.primary_backup.bugs import AnswersFirst
from splitbrain.systems.raft.system import system as raft

pytestmark = pytest.mark.usefixtures("in_tmp_path")

WITHOUT_LIVENESS = replace(raft, fault_model=replace(raft.fault_model, liveness=None))
BUGS = {
    "primary_backup": (
        "no-backup-ack", "reads-alone", "backup-reads", "no-dedup", "early-repetition", "restart-unnoticed",
    ),
    "paxos": ("reads-locally", "no-dedup", "ignores-votes", "small-quorum", "accepts-anything", "hasty-holes"),
    "sharded": ("serves-on", "serves-at-once", "deletes-early", "hands-over-early", "overlaps", "shuffles"),
}  # fmt: skip

# A correct primary cannot acknowledge this write while it is cut off from its backup.
BLOCKED_WRITE = {
    "seed": 1,
    "clients": 1,
    "time": "600ms",
    "schedule": [Fault(family="messages.loss", type="Forward", rate=1.0, at="400ms", lasts="200ms")],
    "requests": [Request("write", "x", 1, thread=0, at="500ms")],
}


def replay(cli, directory):
    return json.loads(cli("replay", directory, "--json").stdout)


def assess(result):
    return run_stored(result.test, StoredFailure(lambda failure: True))


def edit_test(directory, **fields):
    file = Path(directory, "test.json")
    stored = json.loads(file.read_text())
    stored["test"] |= fields
    file.write_text(json.dumps(stored))


def exit_code_of(source):
    names = {}
    exec(source, names)
    (test,) = (value for name, value in names.items() if name.startswith("test_"))
    try:
        test()
    except AssertionError:
        return 1
    return 0


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(("system", "bug"), [(system, bug) for system, bugs in BUGS.items() for bug in bugs])
def test_replay_agrees_with_the_emitted_test(cli, system, bug):
    seed = failing(system, bug=bug).test.seed
    cli("run", system, "--bug", bug, "--seed", seed, "--no-shrink", expect=1)
    shrunk = json.loads(cli("shrink", "--emit-test", "test_bug.py", "--json", expect=1).stdout)["run"]
    source = Path("test_bug.py").read_text()

    replayed = replay(cli, shrunk)
    assert (replayed["outcome"], replayed["exit_code"], exit_code_of(source)) == ("same-failure", 1, 1)

    edit_test(shrunk, bug=None)
    replayed = replay(cli, shrunk)
    fixed = re.sub(r'bug="[^"]*"', "bug=None", source)
    assert (replayed["outcome"], replayed["exit_code"], exit_code_of(fixed)) == ("failure-gone", 0, 0)
    assert replayed["confirm"] == f"splitbrain run {system} --seed {seed} --until-failure"


@pytest.mark.slow
def test_a_fix_may_block_the_only_request(cli):
    assert run(Test("primary_backup", bug="no-backup-ack", **BLOCKED_WRITE), "failed").found_by
    assert verify("primary_backup", **BLOCKED_WRITE).grade == "vacuous"
    edit_test("failed", bug=None)

    output = cli("replay", "failed", expect=0).output
    assert "The recorded failure is gone with the changed code" in output
    assert not re.search(r"INCONCLUSIVE|NOT the same|check out|\{", output)
    _, *confirm = shlex.split(output.partition("Confirm:")[2].splitlines()[0])
    cli(*confirm, "--seeds", 2, "-j1", expect=0)


@pytest.mark.slow
@pytest.mark.long
def test_a_bug_that_other_timing_hides_is_found_in_a_variant(cli):
    """The seed decides whether s1 is the primary, whose reply then precedes the lost message."""
    kill = Fault(family="kill", on="s1", at="550ms", lasts="800ms")
    scenario = BLOCKED_WRITE | {"time": "2s", "bug": "no-backup-ack", "fail_on": "linearizable"}
    scenario["schedule"] = [*scenario["schedule"], kill]
    scenario["requests"] = [*scenario["requests"], Request("read", "x", thread=0, at="1500ms")]
    tests = (Test("primary_backup", **scenario | {"seed": seed}) for seed in range(100))
    passed, failed = next(pair for pair in pairwise(map(run, tests)) if pair[1].found_by and not pair[0].found_by)
    run(failed.test, "failed")
    edit_test("failed", seed=passed.test.seed)

    replayed = replay(cli, "failed")
    assert (replayed["outcome"], replayed["exit_code"], replayed["confirm"]) == ("same-failure", 1, None)
    assert replay(cli, replayed["run"])["same"]
    with pytest.raises(AssertionError):
        verify(passed.test, kept_for="linearizable: lost write", recorded_by=release_stamp())


@pytest.mark.slow
def test_a_different_failure_is_not_a_fix(cli, monkeypatch):
    run(Test("primary_backup", bug="no-backup-ack", **BLOCKED_WRITE), "failed")
    monkeypatch.setattr(AnswersFirst, "replicate", lambda *_: 1 / 0)
    replayed = replay(cli, "failed")
    assert (replayed["outcome"], replayed["exit_code"]) == ("other-failure", 1)


@pytest.mark.slow
def test_a_pass_without_any_change_is_not_a_fix(cli, monkeypatch):
    run(Test("primary_backup", bug="no-backup-ack", **BLOCKED_WRITE), "failed")
    monkeypatch.delattr(AnswersFirst, "replicate")  # like a source of randomness that no file shows
    monkeypatch.setattr("splitbrain.bench.cli.replay.differences", lambda before, now: ())

    output = cli("replay", "failed").output
    assert "diverged without any known change" in output
    assert "does not show that it is fixed" in output
    assert replay(cli, "failed")["outcome"] == "diverged"


@pytest.mark.slow
def test_a_fix_that_stops_serving_does_not_pass(cli, monkeypatch):
    test = Test("primary_backup", bug="no-backup-ack", **BLOCKED_WRITE)
    run(test, "failed")
    monkeypatch.setattr(AnswersFirst, "newest", lambda *_: 1_000)  # Every request now looks outdated.
    replayed = replay(cli, "failed")
    assert (replayed["outcome"], replayed["exit_code"]) == ("inconclusive", 2)
    with pytest.raises(AssertionError, match="a variation of this test failed"):
        verify(test, kept_for="accepted-first", recorded_by=release_stamp())


@pytest.mark.slow
def test_a_request_that_a_slower_fix_leaves_unsent_is_tested():
    requests = [*BLOCKED_WRITE["requests"], Request("read", "x", thread=0, at="510ms")]
    result = run("primary_backup", **BLOCKED_WRITE | {"requests": requests})
    assert len(result.history) == 1
    assessment = assess(result)
    assert assessment.status == "passed"
    assert [None, 1] in ([operation.output for operation in each.history] for each in assessment.variations)


@pytest.mark.slow
@pytest.mark.parametrize(("lost_reads", "status"), [(1, "passed"), (100, "inconclusive")])
def test_a_system_without_a_liveness_bound_may_lose_a_request_after_the_faults(lost_reads, status, monkeypatch):
    send = KeyValueClient.on_invoke

    def send_unless_lost(client, ctx, op):
        if op.f != "read" or op.operation > lost_reads:
            send(client, ctx, op)

    monkeypatch.setattr(KeyValueClient, "on_invoke", send_unless_lost)
    requests = [Request("write", "x", 1, thread=0, at=0), Request("read", "x", thread=0, at="1s")]
    result = run(WITHOUT_LIVENESS, seed=1, faults="none", time="2s", requests=requests)
    assert assess(result).status == status


@pytest.mark.slow
@pytest.mark.long
def test_a_request_for_any_client_counts_as_served():
    result = run("primary_backup", seed=1, faults="none", requests=[Request("write", "x", 1)])
    assert assess(result).status == "passed"


def test_the_search_for_explicit_requests_has_the_default_size():
    test = Test("primary_backup", fail_on="linearizable", **BLOCKED_WRITE)
    assert search_command(test) == "splitbrain run primary_backup --seed 1 --fail-on linearizable --until-failure"
