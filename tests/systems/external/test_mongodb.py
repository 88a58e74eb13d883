"""MongoDB beyond the short run that every adapter has, and the example of an adapter for it."""

from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.support.units import SECOND

pytestmark = pytest.mark.servers
EXAMPLES = Path(__file__).parents[3] / "benchmarks" / "databases" / "servers"
SHORT = {"mode": "real", "faults": "none", "seed": 1, "operations": 100, "rate": 100, "time": 20 * SECOND}


@pytest.mark.parametrize("workload", ["append", "ranges", "watch"])
def test_transactions_and_change_streams_are_valid(workload, installed):
    installed("mongodb")
    record = run(Test(system="mongodb", workload=workload, servers=1, **SHORT)).record
    assert record.grade == "valid", record.sentence


@pytest.mark.long
def test_the_example_of_an_adapter_runs(installed, monkeypatch):
    installed("mongodb")
    monkeypatch.syspath_prepend(EXAMPLES)
    record = run(Test(system="my_mongo:system", **SHORT)).record
    assert record.grade == "valid", record.sentence
