"""A pytest test that runs the replicas under faults."""

import pytest
from splitbrain import run


@pytest.mark.parametrize("workload", ["register", "tickets:workload"])
def test_nothing_is_lost_when_a_replica_is_killed(workload: str) -> None:
    result = run(
        "registers:system", workload=workload, faults="kill", seed=1, time="2s"
    )
    assert result, result.explain()
