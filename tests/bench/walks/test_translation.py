"""`Scene`, `NarrowStep`, `CombinedStep` and `hot_operations` are ways to write a walk."""

from itertools import product

import pytest
from msgspec.structs import replace

from splitbrain import CombinedStep, NarrowStep, Outline, Plan, Scene, UsageError, WalkStep, run
from splitbrain.bench.walks.translation import ACTIVITIES, FAULTS, SEQUELS

STEP = CombinedStep("write", "kill", "none", 0)
COMMIT = Scene(writes=1, ends_at="response")


def plan(**steps):
    return Plan([], Outline("30s"), **steps)


@pytest.mark.parametrize(
    ("steps", "families"),
    [
        ({"walk": [COMMIT, Scene(by="pause", leaves="follower", stranded=2, hides=True)]}, {"partition", "pause"}),
        ({"walk": [Scene(writes=2, by="kill", ends_at="broadcast")]}, {"kill"}),
        ({"walk": [COMMIT, Scene(races=True), Scene(rule="restart")]}, {"partition", "pause", "kill"}),
        ({"walk": [replace(COMMIT, rule="redeliver")] * 4}, {"partition", "old-messages"}),
        ({"walk": [replace(COMMIT, loses_quorum=True, keeps_clients=True)]}, {"partition", "kill"}),
        ({"walk": [replace(COMMIT, message_faults=["duplicate"])] * 2}, {"partition", "messages.duplicate"}),
        ({"narrow": [NarrowStep(seed=1, change="bridge", races=True)]}, {"partition", "kill"}),
        ({"narrow": [NarrowStep(seed=1, change="other", requests=2, ending="rare", operations=3)]}, {"partition"}),
        ({"combined": [CombinedStep("catch-up", "pause", "promote", 1)]}, {"partition", "pause", "kill"}),
    ],
)
def test_a_step_has_the_faults_that_it_names(steps, families):
    result = run("paxos", plan=plan(**steps), faults="none")  # Without selected faults, the audit has no restart.
    assert (result.found_by, {effect.family for effect in result.record.effects}) == ((), families)


@pytest.mark.slow
def test_correct_nodes_pass_every_combined_step():
    steps = [CombinedStep(*names, seed) for seed, names in enumerate(product(ACTIVITIES, FAULTS, SEQUELS))]
    result = run("raft_membership", plan=plan(combined=steps))
    assert (result.grade, len(result.timing.walk.step_starts)) == ("valid", len(steps))


def test_hot_operations_are_requests_on_one_key():
    result = run("raft", servers=3, clients=20, plan=plan(hot_operations=60), faults="none")
    during = [op for op in result.history if op.invoked < result.record.healed_at]
    assert {op.key for op in during} == {"x"}
    assert 60 <= len(during) < 70


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Scene(packets=0), "packets is 0: expected an integer"),
        (lambda: Scene(by="cut"), "choose from partition, kill, pause"),
        (lambda: Scene(message_faults="loss"), "expected a list with some of"),
        (lambda: WalkStep(["serve"]), "pass a string"),
        (lambda: plan(walk=["whole"]), "list of splitbrain.Scene"),
        (lambda: plan(combined=[NarrowStep(seed=0)]), "list of splitbrain.CombinedStep"),
        (lambda: plan(combined=[STEP], walk=[Scene()]), "`walk` cannot be combined with `combined`"),
        (lambda: run("raft", plan=plan(combined=[replace(STEP, also=("flood",))])), "unknown fault 'flood': choose"),
        (lambda: run("raft", plan=plan(combined=[replace(STEP, activity="nap")])), "unknown activity 'nap'"),
    ],
)
def test_an_invalid_walk_is_rejected(make, message):
    with pytest.raises(UsageError, match=message):
        make()
