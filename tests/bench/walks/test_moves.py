"""Tests the moves of a walk through the run's effects and history."""

from collections import Counter
from contextlib import closing, suppress
from itertools import pairwise

import pytest
from store_clients import Client, Servers
from traced import needs_tracer
from walks import drawn, walk

from splitbrain import SECOND, Invocation, Lines, Outline, Plan, Refused, Test, UsageError, WalkStep, run
from splitbrain.bench.walks.cluster import TARGETS
from splitbrain.bench.walks.moves import MOVES
from splitbrain.histories.event import DirectInvocation

ARGUMENTS = {"": [""], "target": TARGETS, "moment": ["election", "response", "reply", "packet", "rare"], "count": ["3"]}


def effects_of(result, family):
    assert result.grade == "valid"
    return [effect for effect in result.record.effects if effect.family == family and effect.count]


def every_move():
    moves = (f"{verb} {argument}" for verb, move in MOVES.items() for argument in ARGUMENTS[move.takes])
    return [f"heal, serve, {move}, serve" for move in moves]


@pytest.mark.slow
@pytest.mark.parametrize("system", ["raft_membership", "primary_backup", "sharded"])
def test_correct_nodes_pass_every_move_with_every_argument(system):
    result = run(system, plan=walk(*every_move()))
    assert (result.grade, len(result.timing.walk.step_starts)) == ("valid", len(every_move()))


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("system", ["logging_store:default", "majority_store:system"])
def test_correct_external_servers_pass_every_move_with_every_argument(system):
    result = run(system, clients=12, plan=walk(*every_move()))
    assert (result.grade, len(result.timing.walk.step_starts)) == ("valid", len(every_move()))


def test_each_new_leader_is_isolated_as_soon_as_it_is_elected():
    result = run("raft", servers=3, plan=walk(*["heal, isolate actor, watch election, wait"] * 4))
    faults = result.timing.walk.faults[:4]
    assert all(one.on != two.on and one.lasts < SECOND for one, two in pairwise(faults))
    assert [*result.timing.walk.pairs.values()][:4] == ["none + isolate", *["election + isolate"] * 3]
    assert result.record.tested.failovers >= 2  # The last winner is cut off before it has led.


def test_a_minority_of_a_large_group_leaves():
    result = run("raft", servers=5, plan=walk(*["heal, isolate leader, serve"] * 8))
    sizes = Counter()
    for fault in result.timing.walk.faults[:-1]:
        sizes[fault.at] += len(fault.on.split(","))
    assert max(sizes.values()) == 2


def test_one_move_may_hit_several_groups():
    [fault, *_] = run("sharded", plan=walk("serve, restart leaders, serve")).timing.walk.faults
    assert sorted(name.rstrip("0123456789") for name in fault.on.split(",")) == ["g1s", "g2s", "g3s", "m"]


def test_shards_move_while_leaders_are_isolated():
    result = run("sharded", plan=walk(*["heal, isolate leader, requests 4, serve, burst 5"] * 12, group="g1"))
    first_fault = min(effect.started for effect in effects_of(result, "partition"))
    assert sum(op.f == "move" and op.output is True and op.invoked > first_fault for op in result.history) >= 2


def test_a_message_fault_lasts_while_consecutive_steps_name_it():
    result = run("raft", plan=walk("duplicate, serve", "duplicate, burst 9", "serve", "duplicate, burst 9"))
    first, second = (effect for effect in result.record.effects if effect.family == "messages.duplicate")
    starts = result.timing.walk.step_starts
    assert (first.started, first.stopped, second.started) == (starts[0], starts[2], starts[3])


@pytest.mark.slow
def test_walks_stay_within_the_fault_model():
    stops = []
    for number in range(4):
        effects = run(drawn(Test("walked_systems:one_at_a_time", seed=1, servers=5), number)).record.effects
        kills = [effect for effect in effects if effect.family == "kill" and effect.targets]
        assert all(one.stopped <= two.started for one, two in pairwise(kills))
        stops += [effect for effect in effects if effect.family in ("kill", "pause") and effect.targets]
    assert {len(effect.targets) for effect in stops} == {1}


def test_a_fault_that_the_system_does_not_tolerate_is_skipped():
    result = run("primary_backup", plan=walk("fail-disk any, jump all, isolate leader, serve"))
    assert {effect.family for effect in result.record.effects} == {"partition", "pause", "kill"}  # two of the audit


@pytest.mark.parametrize(
    ("workload", "operations"), [("register", {"read", "cas", "write"}), ("kv", {"get", "append"})]
)
def test_writes_form_chains(workload, operations):
    result = run("raft", workload=workload, servers=3, faults="none", plan=walk(*["burst 9"] * 12))
    during = [op for op in result.history if op.invoked < result.record.healed_at]
    assert {op.f for op in during} == operations
    assert all(op.output for op in during if op.f == "cas")


def test_the_ending_reads_every_written_key_needs_each_server_and_restarts_them():
    result = run("raft", workload="kv", servers=3, plan=walk("serve"))
    *absences, restart, _, _ = result.record.effects
    assert sorted(each.targets for each in absences) == [("s1",), ("s2",), ("s3",)]
    assert sorted(restart.targets) == ["s1", "s2", "s3"]
    reads = [op for op in result.history if op.f == "get" and op.key == "x"]
    assert reads[0].invoked < restart.started < reads[-1].invoked


def test_most_requests_of_a_hot_key_read_it():
    result = run("raft", servers=3, plan=walk("reorder, hammer 200"))
    counts = Counter(op.f == "read" for op in result.history if op.key == "x")
    assert result.grade == "valid"
    assert counts[True] > 2 * counts[False]


@pytest.mark.parametrize(("op_class", "asked"), [(Invocation, ["n1", "n2"]), (DirectInvocation, ["n1"])])
def test_a_direct_request_follows_no_rejection(op_class, asked):
    servers = Servers(n1=[b"MOVED 127.0.0.2:7000\n"], n2=[b"OK\n"])
    protocol = Lines(write="set {key} {value}", read="get {key}", ok="OK", missing="NONE", not_leader="MOVED")
    with closing(Client(protocol, servers).connection) as connection, suppress(Refused):
        connection.invoke(op_class(operation=0, process=0, f="write", key="x", input=1, time=0, node="c0"))
    assert servers.asked == asked


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (WalkStep("flood"), "step 1 of the walk: unknown move 'flood': choose from isolate"),
        (WalkStep("isolate"), "`isolate` needs a target, not '': choose from leader"),
        (WalkStep("isolate leader serve"), "needs a target, not 'leader serve'"),
        (WalkStep("burst 0"), "`burst` needs a positive integer"),
        (WalkStep("watch vote"), "`watch` needs a moment, not 'vote'"),
        (WalkStep("heal all"), "`heal` takes no argument"),
        (WalkStep("serve", group="g9"), "no group 'g9': choose from server"),
    ],
)
def test_an_invalid_step_is_rejected(step, message):
    with pytest.raises(UsageError, match=message):
        run("raft", plan=Plan([], Outline("1s"), steps=[step]))


def test_a_walk_requires_simulated_mode():
    with pytest.raises(UsageError, match="requires simulated mode"):
        run("raft", mode="real", plan=walk("serve"))
