"""A new fault type changes no released seed, and never acts as another type."""

import re
from pathlib import Path

import pytest

from splitbrain import Fault, Test, UsageError, run
from splitbrain.bench.runner.preparation import plan_of
from splitbrain.nemesis.cluster.primitives import Primitive
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.faults.messages import MessageLoss
from splitbrain.nemesis.selection import PLANNER


class Garbling(MessageLoss):
    name = "messages.garble"
    first_planner = PLANNER


@pytest.fixture
def new_type(monkeypatch):
    monkeypatch.setitem(FAMILIES, Garbling.name, Garbling())
    return FAMILIES[Garbling.name]


@pytest.mark.parametrize("group", ["swarm", "messages", "network"])
def test_a_new_type_joins_its_groups_only_in_the_new_planner(group, request):
    def faults(planner):
        tests = (Test("raft", seed=seed, faults=group, planner=planner) for seed in range(40))
        return [fault for test in tests for fault in plan_of(test).faults]

    released = faults(PLANNER - 1)
    request.getfixturevalue("new_type")
    assert faults(PLANNER - 1) == released
    assert Garbling.name in {fault.family for fault in faults(PLANNER)}


def test_each_planner_version_is_documented():
    table = (Path(__file__).parents[2] / "nemesis/README.md").read_text("utf-8").partition("## Planner versions")[2]
    assert [int(version) for version in re.findall(r"^\| (\d+) \|", table, re.MULTILINE)] == [*range(2, PLANNER + 1)]


def test_a_mode_without_the_primitive_refuses_the_type(new_type):
    new_type.primitive = Primitive.TRACER
    with pytest.raises(UsageError, match=new_type.name):
        run("raft", seed=1, faults=new_type.name)


def test_a_primitive_raises_for_a_type_that_it_does_not_implement(new_type):
    with pytest.raises(NotImplementedError, match=new_type.name):
        run("raft", seed=1, schedule=[Fault(family=new_type.name, at="1ms", lasts="1s", rate=1)])
