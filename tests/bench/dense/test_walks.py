"""Dense walks. The ordinary runner is their oracle: the recorded test must have the same events and the same result."""

from itertools import islice, pairwise

import pytest
from msgspec.structs import replace

from splitbrain import SECOND, Test, run
from splitbrain.bench.definition.recorded_walk import is_reduced, repeats_walk, without_walk
from splitbrain.bench.dense.driver import Driver
from splitbrain.bench.dense.planning import walks_of
from splitbrain.bench.dense.simulation import simulate, simulate_until_failure
from splitbrain.bench.dense.steps import Step, Walk
from splitbrain.bench.dense.themes import THEMES
from splitbrain.bench.dense.walker import STEP_TIME
from splitbrain.reports.model.failure import failures_of


def short_walks(test, steps=12):
    """The first steps of a walk of each theme."""
    walks = islice(walks_of(test), len(THEMES))
    return [simulate(test, replace(walk, steps=walk.steps[:steps])) for walk in walks]


def run_steps(test, *steps, overwrites=False):
    steps = tuple(Step(seed=number, group="server", **fields) for number, fields in enumerate(steps))
    walk = Walk(seed=1, keys=1, overwrites=overwrites, message_faults=(), steps=steps)
    return run(simulate(test, walk).as_test())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "options"),
    [
        ("primary_backup", {}),
        ("paxos", {"workload": "kv", "options": {"snapshot_lag": 0}}),
        ("sharded", {}),
        ("raft_membership", {"timeout": "50ms"}),
        ("walked_systems:roleless", {"servers": 4}),
        ("walked_systems:impatient", {}),
        ("walked_systems:over_tcp", {}),
    ],
)
def test_a_correct_system_passes_and_the_runner_repeats_each_walk_exactly(system, options):
    for walk in short_walks(Test(system, seed=1, **options)):
        result = run(walk.as_test())
        assert (walk.symptom, result.found_by) == (None, ())
        assert (walk.event_log, walk.operations) == (result.record.event_log, len(result.history))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "system", "options"),
    [
        ("answer", "paxos", {"bug": "ignores-votes", "fail_on": "linearizable"}),
        ("invariant", "walked_systems:monitored", {}),
        ("crash", "walked_systems:crashing", {}),
        ("liveness", "walked_systems:silent", {}),
    ],
)
def test_the_run_of_a_failing_walk_has_the_same_failure(kind, system, options):
    test = Test(system, seed=1, servers=3, **options)
    walks = (simulate_until_failure(test, walk) for walk in walks_of(test))
    walk = next(walk for walk in walks if walk.symptom)
    assert walk.symptom.kind == kind
    assert kind in {failure.kind for failure in failures_of(run(walk.as_test()))}


def test_steps_without_a_successful_operation_do_not_count():
    assert {walk.steps for walk in short_walks(Test("walked_systems:silent"), steps=2)} == {0}


@pytest.mark.slow
def test_walks_stay_within_the_fault_model():
    stops = []
    for walk in short_walks(Test("walked_systems:one_at_a_time", seed=1, servers=5), steps=24):
        effects = run(walk.as_test()).record.effects
        of_walk = [effect for effect in effects if effect.family in ("kill", "pause") and effect.targets]
        assert all(one.stopped <= two.started or one.targets == two.targets for one, two in pairwise(of_walk))
        stops += of_walk
    assert {len(effect.targets) for effect in stops} == {1}


@pytest.mark.slow
def test_walks_use_only_the_requested_faults():
    walks = short_walks(Test("raft_membership", faults="partition", seed=1), steps=36)
    assert {fault.family for walk in walks for fault in walk.as_test().plan.faults} == {"partition"}


def test_walks_reach_every_group_of_a_sharded_store():
    groups = {step.group for walk in walks_of(Test("sharded")) for step in walk.steps}
    assert groups == {"master", "g1", "g2", "g3"}


def test_each_new_leader_is_isolated_as_soon_as_it_is_elected(monkeypatch):
    roles, partition = [], Driver.partition

    def note_role(driver, on, shape):
        roles.append(driver._simulation.roles()[on])
        return partition(driver, on, shape)

    monkeypatch.setattr(Driver, "partition", note_role)
    chase = {"change": "actor", "ending": "election"}
    faults = run_steps(Test("raft", servers=3), {"ending": "election"}, chase, chase, chase).plan.faults
    assert roles == 3 * ["leader"]
    assert all(one.on != two.on and one.lasts < STEP_TIME * SECOND for one, two in pairwise(faults))


@pytest.mark.parametrize(
    ("workload", "chain", "overwrite"), [("register", {"read", "cas"}, "write"), ("kv", {"get", "append"}, "put")]
)
def test_only_some_walks_overwrite_values(workload, chain, overwrite):
    test = Test("raft", workload=workload, servers=3)
    step = {"requests": 1, "ending": "operations", "operations": 20}
    chained = run_steps(test, step).history
    assert {op.f for op in chained} == chain
    assert all(op.output for op in chained if op.f == "cas")
    assert {op.f for op in run_steps(test, step, overwrites=True).history} == {*chain, overwrite}


def test_a_recorded_walk_is_no_shrunk_test_and_gives_back_its_original():
    test = Test("raft", seed=3)
    recorded = short_walks(test, steps=1)[0].as_test()
    assert repeats_walk(recorded)
    assert not is_reduced(recorded)
    assert without_walk(recorded) == test
