"""Compares the name of a run's failure with the known defect of its store."""

import pytest

from splitbrain import Fault, run
from splitbrain.reports.model.failure import anomaly_of

pytestmark = pytest.mark.slow


def names(count: int, **options) -> set[str]:
    return {
        anomaly_of(run("durable_nodes:system", seed=seed, time="1s", trials=False, **options)) for seed in range(count)
    }


@pytest.mark.parametrize("faults", ["none", "kill", "swarm"])
def test_a_cache_never_loses_a_write(faults: str, share: float) -> None:
    found = names(round(150 * share), bug="cache", faults=faults) - {""}
    assert found
    assert found <= {"stale read", "stale read or lost write"}


def test_a_single_server_that_forgets_its_data_loses_writes() -> None:
    assert names(
        5, bug="forgets", rate=100, schedule=[Fault(family="kill", on="s1", at="700ms", lasts="5s")], timeout="100ms"
    ) == {"lost write"}
