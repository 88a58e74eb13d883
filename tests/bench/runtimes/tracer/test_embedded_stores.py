"""Storage libraries judge the simulated disk: with their syncs they survive power failures, and without they do not."""

import os
from random import Random

import pytest
from embedded_stores import MODULES, PYTHON
from traced import can_import, needs_tracer

from splitbrain import Fault, RunResult, Trigger, run
from splitbrain.support.units import MILLISECOND

pytestmark = [needs_tracer, pytest.mark.slow]

FAILURES = int(os.environ.get("SPLITBRAIN_TEST_POWER_FAILURES", "6"))
APART = 200 * MILLISECOND


@pytest.fixture(params=MODULES)
def library(request: pytest.FixtureRequest) -> str:
    module = MODULES[request.param]
    if not can_import(PYTHON, module):
        pytest.skip(f"{module} is not installed: export SPLITBRAIN_TEST_STORAGE_PYTHON=$(bash .ci/storage-python)")
    return request.param


def with_power_failures(library: str, mode: str, moments: list[Trigger]) -> RunResult:
    schedule = [
        Fault(unit=unit, family="power", on="n1", at=at, delay="30ms", lasts="40ms") for unit, at in enumerate(moments)
    ]
    given = {"rate": 40, "clients": 2, "timeout": "100ms", "time": (len(moments) + 5) * APART, "trials": False}
    options = {"library": library, "mode": mode}
    # With `paranoid_checks`, LevelDB refuses a record that ends in zeros. It does so on real ext4 too.
    system = "without_zeros" if library == "leveldb-paranoid" else "system"
    return run(f"embedded_stores:{system}", mode="simulated", seed=1, schedule=schedule, options=options, **given)


@pytest.mark.long_except("sqlite-wal")
def test_a_library_that_syncs_survives(library: str) -> None:
    """The disk stalls after some sync, so that each step of a commit is hit.

    Some more failures are planned, because one may come while the server is still down.
    """
    random = Random(library)
    moments = [
        Trigger(
            moment="sync_done", n=random.randint(1, 5), after=(1 + unit) * APART, follows=unit - 1 if unit else None
        )
        for unit in range(FAILURES * 11 // 10 + 1)
    ]
    result = with_power_failures(library, "synced", moments)
    assert result.grade == "valid", result.record.sentence
    assert sum(effect.count for effect in result.record.effects) >= FAILURES
    assert any("unsynced changes" in effect.detail for effect in result.record.effects)


@pytest.mark.long_except("sqlite-wal")
def test_a_library_that_does_not_sync_loses_data(library: str) -> None:
    result = with_power_failures(library, "unsynced", [Trigger(moment="complete", after=n * APART) for n in (1, 2, 3)])
    assert result.grade in ("invalid", "crashed"), result.record.sentence
    assert "unsynced changes" in result.record.effects[0].detail
