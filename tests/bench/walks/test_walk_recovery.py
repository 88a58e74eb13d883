"""How a walk restores service, and what its last requests test."""

from dataclasses import replace

import pytest
from traced import needs_tracer
from walks import walk

from splitbrain import Fault, Outline, Plan, Test, UsageError, WalkStep, run
from splitbrain.bench.search.walks import Walks
from splitbrain.bench.setup.setup import setup_of
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.raft.system import system as raft

hasty = replace(raft, fault_model=replace(raft.fault_model, failover=50 * MILLISECOND))


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(("system", "grade"), [("replicating", "valid"), ("dropping", "invalid")])
def test_the_last_writes_do_not_repair_diverged_replicas(system, grade):
    plan = walk("reject follower, burst 9, burst 9, rest, rest, rest, rest, heal, rest")
    result = run(f"lagging_store.walked:{system}", seed=1, faults="partition", plan=plan)
    assert (result.grade, "a backup differs" in result.record.sentence) == (grade, grade == "invalid")


@needs_tracer
@pytest.mark.slow
def test_every_server_must_serve_its_clients_even_with_fewer_keys_than_servers():
    result = run("lagging_store.walked:stuck", seed=1, keys=2, clients=3, plan=walk("serve"))
    assert result.record.liveness.is_violated
    assert "client c2" in result.record.liveness.sentence


def test_every_client_is_served_after_a_walk():
    result = run("raft", servers=3, clients=5, plan=walk("isolate leader, serve"))
    served = {
        op.node for op in result.history.operations if op.invoked >= result.record.healed_at and op.outcome == "ok"
    }
    assert served == {"c0", "c1", "c2", "c3", "c4"}


@pytest.mark.parametrize("system", ["counters", "broadcast"])
def test_the_final_reads_of_a_converging_system_follow_all_writes(system):
    result = run(system, seed=1, plan=walk("isolate follower, requests 3, rest"))
    assert result.grade == "valid"
    last_write = max(op.completed for op in result.history if op.f == "add")
    assert all(op.invoked > last_write for op in result.history if op.f == "read" and op.input)


@pytest.mark.slow
def test_a_transfer_that_a_bank_refuses_is_no_liveness_failure():
    results = [run("two_phase_commit", seed=seed, plan=walk(*["burst 30"] * 10)) for seed in range(20)]
    assert [result.record.sentence for result in results if not result.record.liveness.met] == []
    assert any(
        op.outcome == "fail" and op.invoked > result.record.healed_at for result in results for op in result.history
    )


def test_a_walk_waits_for_service_as_long_as_the_liveness_check():
    result = run(hasty, servers=3, plan=walk("isolate follower, serve", *["heal, restart all, serve"] * 3))
    assert (result.grade, len(result.timing.walk.step_starts)) == ("valid", 4)


@needs_tracer
@pytest.mark.slow
def test_a_server_with_disk_errors_is_restarted_during_a_step_of_another_group():
    steps = [WalkStep("fail-disk leader", group="p"), WalkStep("serve", group="b")]
    plan = Plan([], Outline("9s"), steps=steps)
    result = run("lagging_store.walked:two_groups", seed=1, plan=plan, beyond_tolerance=True)  # It never serves again.
    assert [fault.family for fault in result.timing.walk.faults if fault.on == "p1"] == ["files.errors", "kill"]


@needs_tracer
@pytest.mark.slow
def test_clock_jumps_alone_are_too_few_faults_for_walks():
    assert Walks().applies(setup_of(Test("logging_store:default", faults="clock.jump,kill")))
    assert not Walks().applies(setup_of(Test("logging_store:default", faults="clock.jump")))


def test_a_walk_rejects_an_outage():
    outage = Fault(family="kill", on="leader", at="100ms", lasts="1s", outage=True)
    with pytest.raises(UsageError, match="a walk cannot have an outage"):
        run("raft", plan=Plan([outage], Outline("10s"), steps=[WalkStep("wait")]))


def test_a_step_rejects_a_seed_that_would_not_be_reproducible():
    with pytest.raises(UsageError, match="seed is None: pass an integer"):
        WalkStep("serve", None)
