"""The example of an adapter for MongoDB."""

from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.support.units import SECOND

pytestmark = pytest.mark.servers
EXAMPLES = Path(__file__).parents[3] / "benchmarks" / "databases" / "servers"
SHORT = {"mode": "real", "faults": "none", "seed": 1, "operations": 100, "rate": 100, "time": 20 * SECOND}


@pytest.mark.long
def test_the_example_of_an_adapter_runs(installed, monkeypatch):
    installed("mongodb")
    monkeypatch.syspath_prepend(EXAMPLES)
    record = run(Test(system="my_mongo:system", **SHORT)).record
    assert record.grade == "valid", record.sentence
