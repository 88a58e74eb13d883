"""A new fault type joins its groups, and never acts as another type."""

import pytest

from splitbrain import Fault, Test, UsageError, run
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.cluster.primitives import Primitive
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.faults.messages import MessageLoss


class Garbling(MessageLoss):
    name = "messages.garble"


@pytest.fixture
def new_type(monkeypatch):
    monkeypatch.setitem(FAMILIES, Garbling.name, Garbling())
    return FAMILIES[Garbling.name]


@pytest.mark.parametrize("group", ["swarm", "messages", "network"])
def test_a_new_type_joins_its_groups(group, new_type):
    plans = (plan_of(setup_of(Test("raft", seed=seed, faults=group))) for seed in range(40))
    assert any(fault.family == new_type.name for plan in plans for fault in plan.faults)


def test_a_mode_without_the_primitive_refuses_the_type(new_type):
    new_type.primitive = Primitive.TRACER
    with pytest.raises(UsageError, match=new_type.name):
        run("raft", seed=1, faults=new_type.name)


def test_a_primitive_raises_for_a_type_that_it_does_not_implement(new_type):
    with pytest.raises(NotImplementedError, match=new_type.name):
        run("raft", seed=1, schedule=[Fault(family=new_type.name, at="1ms", lasts="1s", rate=1)])
