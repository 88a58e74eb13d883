"""Every run ends by comparing the replicas, needing each server, and restarting it."""

import pytest
import silent_nodes
from threaded_store.build import compiled  # noqa: F401
from traced import needs_tracer

from splitbrain import Fault, Outline, Plan, run

ONLY_THE_ENDING = Plan([], Outline("500ms"), is_generated=True)
SELECTIONS = {
    "none": set(),
    "messages": set(),
    "partition": {"partition"},
    "pause": {"pause"},
    "kill": {"kill"},
    "kill,partition": {"kill", "partition"},
    "swarm": {"kill", "partition", "pause"},
}
"""The fault types that an ending may use, by the value of `--faults`."""


def closing_effects(result):
    return [each for each in result.record.effects if each.targets and each.started > result.record.healed_at]


def has_restarted(result, server):
    kills = (each for each in result.record.effects if each.family == "kill" and each.count)
    return any(server in each.targets and each.started < result.record.healed_at for each in kills)


def test_each_server_is_needed_before_and_after_its_restart():
    result = run("silent_nodes:with_failover", seed=1, plan=ONLY_THE_ENDING)
    assert [(each.family, *each.targets) for each in closing_effects(result)] == [
        *(("pause", server) for server in ("s2", "s3", "s1")),
        *(("kill", server) for server in ("s1", "s2", "s3")),
        *(("pause", server) for server in ("s2", "s3")),
    ]
    assert "stayed available without s2, then without s3, then without s1" in result.record.liveness.sentence


@pytest.mark.slow
@pytest.mark.parametrize("bug", ["stuck-replica", None])
def test_a_replica_that_is_stuck_since_its_restart_fails_the_run(bug):
    results = [run("silent_nodes:with_failover", seed=seed, bug=bug, faults="kill,pause") for seed in range(15)]
    assert {result.exit_code for result in results} == {1 if bug else 0}
    assert {has_restarted(result, "s3") for result in results} == {True, False}  # Otherwise the ending restarts it.


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize("bug", ["stuck-replica", "none"])
@pytest.mark.parametrize("system", ["with_failover", "replicated"])
def test_a_campaign_of_ten_seeds_finds_a_stuck_replica(cli, system, bug):
    options = "" if bug == "none" else f"--bug {bug}"
    command = f"campaign silent_nodes:{system} {options} --seeds 10 -j1 --no-shrink --max-failures 1"
    output = cli(command, expect=0 if bug == "none" else 1).output
    assert ("INVALID replicated: liveness" in output) == (bug != "none")


@pytest.mark.slow
@pytest.mark.parametrize(("bug", "exit_code"), [("slow-failover", 1), (None, 0)])
def test_every_run_shows_a_slow_failover(bug, exit_code):
    for seed in range(10):
        result = run("silent_nodes:with_failover", seed=seed, bug=bug)
        assert result.exit_code == exit_code, result
        assert ("the limit is 3.00 s, which is three times `failover`" in result.record.sentence) == bool(bug)


@pytest.mark.parametrize(("bug", "exit_code"), [("no-restart", 1), (None, 0)])
def test_a_server_must_serve_after_its_restart(bug, exit_code):
    result = run("silent_nodes:single", seed=1, bug=bug, faults="kill", plan=ONLY_THE_ENDING)
    assert result.found_by == ("liveness",) * exit_code
    assert ("after a further kill of s1" in result.record.sentence) == bool(bug)


@pytest.mark.parametrize("reads_first", [False, True])
def test_writes_are_tested_before_the_restart_can_repair_them(reads_first):
    outage = Fault(family="pause", at="50ms", lasts="50ms", outage=True, unit=0)
    plan = Plan([outage], Outline("2s", reads_first=reads_first), is_generated=True)
    result = run("silent_nodes:single", seed=1, bug="no-writes", plan=plan)
    assert "no write succeeded" in result.record.liveness.sentence
    assert [effect.family for effect in result.record.effects] == ["pause"]


def test_a_key_that_refuses_writes_is_tested_before_the_restart_can_unlock_it():
    plan = Plan([], Outline("5s"), is_generated=True)
    options = {"bug": "locked-key", "keys": 8, "clients": 1, "timeout": "50ms", "operations": 150}
    result = run("silent_nodes:single", seed=1, plan=plan, **options)
    assert "no write on key k7" in result.record.liveness.sentence
    assert not result.record.faults_begun


@pytest.mark.slow
@pytest.mark.long_except("sharded-10", "three_copies-10")
@pytest.mark.parametrize("count", [10, 100])
@pytest.mark.parametrize("system", ["sharded", "three_copies"])
def test_shards_that_need_their_own_servers_pass(system, count):
    for seed in range(count):
        assert not (result := run(f"silent_nodes:{system}", seed=seed)).found_by, result


def test_a_write_at_a_server_whose_pause_a_kill_has_ended_shows_no_replication():
    schedule = [
        Fault(family="pause", on="s1", at="100ms", lasts="2s"),
        Fault(family="kill", on="s1", at="200ms", lasts="100ms"),
        Fault(family="pause", on="s1", at="7s", lasts="8s"),
    ]
    result = run("silent_nodes:sharded", seed=1, faults=schedule, keys=1, time="16s", rate=10)
    assert not result.record.liveness.is_violated, result


def test_writes_without_one_server_each_do_not_show_that_both_may_be_absent():
    """The only key is on s1, s2 and s3."""
    schedule = [
        Fault(family="pause", on="s2", at="100ms", lasts="1s"),
        Fault(family="pause", on="s3", at="2s", lasts="1s"),
        Fault(family="pause", on="s2,s3", at="8s", lasts="8s"),
    ]
    result = run("silent_nodes:three_copies", seed=1, faults=schedule, keys=1, time="17s", rate=10)
    assert not result.record.liveness.is_violated, result


@pytest.mark.slow
@pytest.mark.long_except("two_of_five")
@pytest.mark.parametrize("system", silent_nodes.TOLERANCES)
def test_the_ending_stays_within_the_fault_model_and_the_selected_faults(system):
    tolerance = {"kill": 0, "pause": 0, "cut": True} | silent_nodes.TOLERANCES[system]
    permitted = {"kill": tolerance["kill"], "pause": tolerance["pause"]}
    permitted |= dict.fromkeys(("partition", "messages"), tolerance["cut"])
    used = set()
    for faults, families in SELECTIONS.items():
        if not all(permitted.get(name, True) for name in faults.split(",")):
            continue
        for seed in range(3 if system == "two_of_five" else 10):
            result = run(f"silent_nodes:{system}", seed=seed, faults=faults, time="1s", rate=20)
            assert not result.found_by, result
            effects = result.record.effects
            crashed = {name for each in effects if each.family == "crash" and each.count for name in each.targets}
            previous_end = result.record.healed_at
            for effect in closing_effects(result):
                assert effect.family in families, (faults, seed)
                assert permitted[effect.family], (faults, seed)
                assert not effect.downgraded, (faults, seed)
                assert previous_end <= effect.started <= effect.stopped, (faults, seed)
                if effect.family != "partition":  # The targets of a partition are the servers on both sides.
                    down = crashed if effect.family == "kill" else ()
                    assert len({*effect.targets, *down}) <= permitted[effect.family], (faults, seed)
                previous_end = effect.stopped
                used.add(effect.family)
    assert used == {family for family in SELECTIONS["swarm"] if permitted[family]}


@needs_tracer
@pytest.mark.slow
@pytest.mark.usefixtures("compiled", "in_tmp_path")
@pytest.mark.parametrize("workload", ["read_write", "custom"])
@pytest.mark.parametrize(("downtime", "has_diverged"), [("10s", True), ("200ms", False)])
def test_the_probes_do_not_repair_a_diverged_replica(workload, downtime, has_diverged):
    """After a short downtime, the workload's own writes repair the mirror."""
    kill = Fault(family="kill", on="n2", at="500ms", lasts=downtime)
    result = run("threaded_store:mirrored", seed=1, workload=workload, faults=[kill], time="3s", diagnose=False)
    assert result.exit_code == has_diverged
    assert ("the mirror differs on x" in result.record.sentence) == has_diverged


@needs_tracer
@pytest.mark.slow
@pytest.mark.usefixtures("compiled", "in_tmp_path")
class TestAFollowerThatDeadlocksAfterASuspension:
    @staticmethod
    def runs(flaw, faults, count):
        options = {"options": {"flaw": flaw}, "faults": faults, "time": "3s", "diagnose": False}
        return (run("threaded_store:replicated", seed=seed, **options) for seed in range(count))

    def test_it_fails_the_run_although_the_others_have_served(self):
        result = next(result for result in self.runs("deadlock", "stall", 20) if result.found_by)
        assert "n1 and n3 served no client" in result.record.sentence
        assert any(each.family == "stall" and each.targets == ("n3",) for each in result.record.effects)
        assert result.record.liveness.since > result.record.healed_at

    @pytest.mark.parametrize(("flaw", "faults"), [("none", "stall"), ("deadlock", "pause")])
    def test_it_needs_both_the_flaw_and_a_suspension(self, flaw, faults):
        assert {result.grade for result in self.runs(flaw, faults, 2)} == {"valid"}
