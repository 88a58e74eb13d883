"""A stored test keeps the id of its run."""

import msgspec
import pytest
from msgspec.structs import replace

from splitbrain import SECOND, Test
from splitbrain.bench.definition.test import as_data, run_id
from splitbrain.bench.runner.preparation import plan_of
from splitbrain.bench.search.strategies import STRATEGIES
from splitbrain.nemesis.planning.planner import stalls_for
from splitbrain.nemesis.selection import PLANNER


def decoded(test):
    return msgspec.json.decode(msgspec.json.encode(as_data(test)), type=Test)


@pytest.mark.parametrize("planner", range(1, PLANNER + 1))
@pytest.mark.parametrize("system", ["raft", "sharded", "etcd"])
def test_a_test_with_random_faults_keeps_its_id(system, planner):
    for seed in range(12):
        test = Test(system, seed=seed, planner=planner)
        test = replace(test, plan=plan_of(test))
        assert run_id(decoded(test)) == run_id(test)


@pytest.mark.parametrize(("system", "strategy"), [("raft", "walk"), *(("etcd", name) for name in STRATEGIES)])
def test_a_search_test_keeps_its_id(system, strategy):
    stored_plan = {"walk": [], "combined": [], "faults": [], "stalls": msgspec.to_builtins(stalls_for(SECOND))}
    for seed in range(4):
        test = STRATEGIES[strategy].replan(Test(system, seed=seed, mode="simulated"), stored_plan)
        assert run_id(decoded(test)) == run_id(test)
