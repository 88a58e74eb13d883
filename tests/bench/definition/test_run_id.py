"""A stored test keeps the id of its run."""

import msgspec
import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.definition.test import as_data, run_id
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.search.cost_accounting import WorkLedger
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.rotation import Variant
from splitbrain.bench.search.search_strategy import SearchState
from splitbrain.bench.search.strategies import STRATEGIES
from splitbrain.bench.setup.setup import setup_of


def decoded(test):
    return msgspec.json.decode(msgspec.json.encode(as_data(test)), type=Test)


@pytest.mark.parametrize("system", ["raft", "sharded", "etcd"])
def test_a_test_with_random_faults_keeps_its_id(system):
    for seed in range(12):
        test = Test(system, seed=seed)
        test = replace(test, plan=plan_of(setup_of(test)))
        assert run_id(decoded(test)) == run_id(test)


@pytest.mark.parametrize(("system", "strategy"), [("raft", "walk"), *(("etcd", name) for name in STRATEGIES)])
def test_a_search_test_keeps_its_id(system, strategy):
    table = CoverageTable()
    ledger = WorkLedger({strategy: 1}, (), table, table.position, owns_files=True, has_failovers=True)
    state = SearchState(Variant(strategy), 0, (), ledger, table)
    for seed in range(4):
        test = STRATEGIES[strategy].plan_run(setup_of(Test(system, seed=seed, mode="simulated")), state).test
        assert run_id(decoded(test)) == run_id(test)
