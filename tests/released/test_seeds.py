"""A seed gives the events that it gave when it was released, and a stored run replays to the same events."""

import hashlib
import json
from pathlib import Path

import msgspec
import pytest
import raft_in_c
from traced import needs_tracer

import splitbrain
from splitbrain.bench.cli.main import run
from splitbrain.bench.definition.test import run_id
from splitbrain.bench.runner.preparation import plan_of
from splitbrain.bench.runner.replay_command import command
from splitbrain.bench.storage.run_directory import read_recorded

HERE = Path(__file__).parent
HASHES = json.loads((HERE / "event_hashes.json").read_text())
"""For each system, the hash of all events with the seeds 1, 2 and 3 of the first planner."""
SECOND_PLANNER = json.loads((HERE / "second_planner.json").read_text())
"""Hashes from release 0.4. `plans` are those of ten seeds, by system and faults. `events` are by system and seed."""
SECOND_PLANNER["events"] |= SECOND_PLANNER["events_since_python_3.12"]


def hash_of_plans(system, faults):
    network = "namespaces" if splitbrain.Test(system).mode == "real" else "loopback"  # `auto` depends on the machine
    tests = [splitbrain.Test(system, seed=seed, faults=faults, planner=2, network=network) for seed in range(10)]
    plans = [plan_of(test).faults for test in tests]
    fields = [{name: value for name, value in msgspec.to_builtins(each).items() if value} for each in sum(plans, ())]
    return hashlib.blake2b(json.dumps(fields).encode(), digest_size=8).hexdigest()


def hash_of_events(system, seed):
    return splitbrain.run(splitbrain.Test(system, seed=int(seed), operations=20, planner=2)).record.event_log


@pytest.mark.parametrize("case", SECOND_PLANNER["plans"])
def test_the_second_planner_draws_the_same_plans(case):
    assert hash_of_plans(*case.split()) == SECOND_PLANNER["plans"][case]


@pytest.mark.slow
@pytest.mark.parametrize("case", SECOND_PLANNER["events"])
def test_the_second_planner_gives_the_same_events(case):
    assert hash_of_events(*case.split()) == SECOND_PLANNER["events"][case]


@pytest.mark.slow_except("causal_broadcast")
@pytest.mark.parametrize("system", HASHES)
def test_a_seed_gives_the_same_events(system):
    runs = [splitbrain.run(splitbrain.Test(system=system, seed=seed, operations=30, planner=1)) for seed in (1, 2, 3)]
    assert [each.record.event_log for each in runs] == HASHES[system]


@pytest.mark.slow
@pytest.mark.parametrize("stored", sorted((HERE / "runs").iterdir()), ids=lambda path: path.name)
def test_a_stored_run_opens_and_replays(stored, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    results = json.loads((stored / "results.json").read_text())
    code = 0 if results["record"]["grade"] == "valid" else 1
    assert run(["check", str(stored)]) == code
    assert run(["replay", str(stored)]) == code
    assert "the event logs are equal" in capsys.readouterr().out


def test_a_test_without_a_planner_version_uses_the_first(tmp_path):
    old = read_recorded(HERE / "runs" / "ping_pong").test
    assert old.planner == 1
    assert command(old).endswith("--planner 1")
    new = splitbrain.run(splitbrain.Test(system="ping_pong", seed=1, operations=5), tmp_path)
    assert read_recorded(tmp_path).test.planner == new.test.planner > 1
    assert "--planner" not in new.record.command


def test_a_planner_of_the_future_is_refused():
    with pytest.raises(splitbrain.UsageError, match="use a newer Splitbrain"):
        splitbrain.Test(system="ping_pong", seed=1, planner=99)


@pytest.mark.parametrize("planner", [1, 2, 3])
def test_a_test_keeps_the_name_of_its_run_directory(planner):
    kill = splitbrain.Fault(unit=0, family="kill", at=10**9, lasts=10**9)
    assert run_id(splitbrain.Test("raft", seed=1, planner=planner)) == "c8dfa8ae7e38"
    assert run_id(splitbrain.Test("raft", seed=1, planner=planner, schedule=(kill,))) == "a4cbcf2122bf"


@pytest.mark.slow
def test_the_third_planner_gives_the_same_events_for_a_slow_system():
    test = splitbrain.Test("slow_raft:system", seed=2, operations=40, planner=3)
    assert splitbrain.run(test).record.event_log == "7292b9d647c128f7275e8ee9c5beccb8"


@needs_tracer
@pytest.mark.slow
def test_the_fifth_planner_gives_the_same_events_for_a_server_that_writes_at_its_start(tmp_path):
    """Release 0.7 recorded the hash."""
    adapter = raft_in_c.build(tmp_path / "released_quorum.py", "-O1")
    result = splitbrain.run(adapter, seed=1, time="2s", faults="partition,kill", planner=5)
    assert result.record.event_log == "3fd6778d2793f15d2d0d27824303a140"
