"""A test is resolved once, and a variant is resolved again only if its system or servers may differ."""

import pytest

import splitbrain
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.bench.setup import setup as module
from splitbrain.bench.setup.setup import RUN_FIELDS, setup_of
from splitbrain.errors import UsageError
from splitbrain.nemesis.plan import Outline, Plan
from splitbrain.nemesis.walk_steps import WalkStep


@pytest.fixture
def deployments(monkeypatch):
    calls, deployment_of = [], module.deployment_of
    monkeypatch.setattr(
        module, "deployment_of", lambda *arguments: calls.append(arguments) or deployment_of(*arguments)
    )
    return calls


@pytest.mark.parametrize(
    "plan", [None, Plan((), Outline(10**9), steps=[WalkStep("kill any, heal")])], ids=["random", "walk"]
)
def test_a_run_deploys_its_system_once(deployments, tmp_path, plan):
    assert splitbrain.run(Test("primary_backup", seed=1, operations=20, plan=plan), tmp_path).history
    assert len(deployments) == 1


def test_a_variant_of_a_run_shares_its_nodes(deployments):
    setup = setup_of(Test("paxos"))
    variant = setup.with_changes(seed=2, clients=9)
    assert (variant.test.seed, len(variant.contacts), len(deployments)) == (2, 9, 1)
    assert {*Test.__struct_fields__} > RUN_FIELDS


def test_a_variant_with_other_servers_has_their_fault_model():
    setup = setup_of(Test("paxos", servers=3))
    larger = setup.with_changes(servers=5)
    assert [len(each.groups) for each in (setup, larger)] == [3, 5]
    assert [each.fault_model.tolerance(each.groups["s1"]).crash for each in (setup, larger)] == [1, 2]


def test_a_variant_is_validated():
    with pytest.raises(UsageError, match="does not support the workload"):
        setup_of(Test("paxos")).with_changes(workload="queue")


def test_each_run_has_its_own_nodes():
    test = Test("paxos")
    assert prepare(test).deployment is not prepare(test).deployment
