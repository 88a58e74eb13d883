"""The steps that a search draws."""

import pytest
from walks import drawn

from splitbrain import Test, run
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.walks.abilities import abilities_of
from splitbrain.bench.walks.moves import FAULT_MOVES, MOVES
from splitbrain.bench.walks.planning import possible_pairs

NETWORK = {"isolate", "reject", "mute", "deafen", "cut", "bridge"}


def verbs_of(test, walks=20):
    return {verb for number in range(walks) for step in drawn(test, number).plan.steps for verb, _ in step.split()}


@pytest.mark.parametrize(
    ("system", "options", "faults"),
    [
        ("majority_store:system", {}, {*FAULT_MOVES} - {"administer", "remove"}),
        ("majority_store:system", {"faults": "partition"}, NETWORK),
        ("majority_store:system", {"faults": "kill,files"}, {"kill", "restart", "fail-disk"}),
        ("logging_store:default", {}, {"pause", "kill", "restart", "power", "stall", "fail-disk", "jump"}),
        ("logging_store:explicit", {}, {"pause", "kill", "restart"}),
    ],
)
def test_the_declaration_and_the_options_decide_the_faults(system, options, faults):
    test = Test(system, mode="simulated", **options)
    assert {fault for _, fault in possible_pairs(abilities_of(setup_of(test)), has_files=True)} == faults
    assert verbs_of(test).intersection(FAULT_MOVES) == faults


def test_some_theme_has_each_move():
    assert verbs_of(Test("raft_membership"), 60) | verbs_of(Test("etcd"), 60) == {*MOVES} - {"read"}


@pytest.mark.slow
def test_walks_inject_only_the_requested_faults():
    results = [run(drawn(Test("raft_membership", faults="partition"), number)) for number in range(4)]
    assert {effect.family for result in results for effect in result.record.effects} == {"partition"}


def test_walks_reach_every_group_of_a_sharded_store():
    groups = {step.group for number in range(10) for step in drawn(Test("sharded"), number).plan.steps}
    assert groups == {"master", "g1", "g2", "g3"}
