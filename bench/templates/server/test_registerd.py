"""The replicas under faults, as a test for pytest."""

import pytest
from splitbrain import Test, run

SECOND = 1_000_000_000


@pytest.mark.parametrize("workload", ["register", "tickets:workload"])
def test_nothing_is_lost_when_a_replica_is_killed(workload: str) -> None:
    test = Test(
        system="registers:system",
        workload=workload,
        faults="kill",
        seed=1,
        time=2 * SECOND,
    )
    record = run(test).record
    assert record.grade == "valid", f"{record.sentence}\n{record.command}"
