"""MongoDB beyond the short run that every adapter has, and the adapter for it that the manual shows."""

import re
from pathlib import Path

import pytest

from splitbrain import Test, run
from splitbrain.support.units import SECOND

pytestmark = pytest.mark.servers
PAGE = Path(__file__).parents[3] / "docs/how-to/own-server.md"
SHORT = {"faults": "none", "seed": 1, "operations": 100, "rate": 100, "time": 20 * SECOND}


@pytest.mark.parametrize("workload", ["append", "ranges", "watch"])
def test_transactions_and_change_streams_are_valid(workload, installed):
    installed("mongodb")
    record = run(Test(system="mongodb", workload=workload, servers=1, **SHORT)).record
    assert record.grade == "valid", record.sentence


def test_the_adapter_of_the_manual_runs(installed, tmp_path, monkeypatch):
    installed("mongodb")
    (code,) = re.findall(r"`my_mongo\.py`:\n\n```python\n(.*?)```", PAGE.read_text(), re.DOTALL)
    (tmp_path / "my_mongo.py").write_text(code)
    monkeypatch.syspath_prepend(tmp_path)
    record = run(Test(system="my_mongo:system", **SHORT)).record
    assert record.grade == "valid", record.sentence
