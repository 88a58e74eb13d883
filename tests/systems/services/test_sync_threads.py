"""While one thread of a service syncs, the others run and can respond."""

import pytest
from seed_search import seeds

from splitbrain import Fault, Trigger, run

pytestmark = pytest.mark.slow

KILLS_IN_SYNCS = [
    Fault(family="kill", at=Trigger(moment="sync_start", after=f"{time}ms"), lasts="5ms") for time in (50, 150, 250)
]


def verdicts(name, count):
    tests = seeds(f"group_commit_store.services:{name}", count, faults=KILLS_IN_SYNCS, keys=2, rate=300, time="350ms")
    return (run(test, trials=False).grade for test in tests)


@pytest.mark.parametrize("name", ["acknowledges_written", "reads_unsynced"])
def test_a_response_during_another_threads_sync_is_found(name):
    assert "invalid" in verdicts(name, 100)


@pytest.mark.long
@pytest.mark.parametrize("name", ["waits", "times_out"])
def test_a_service_that_responds_after_the_sync_passes(name):
    assert set(verdicts(name, 5)) == {"valid"}
