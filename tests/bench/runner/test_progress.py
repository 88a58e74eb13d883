"""Each long step reports its phase, its total, and the last error of whatever it retries."""

import re

import pytest
from traced import needs_tracer

from splitbrain import Fault, SplitbrainError, run
from splitbrain.bench.runner.progress import Extent, Progress
from splitbrain.support.units import SECOND


def texts_of(system, **options):
    updates = []
    run(system, progress=updates.append, seed=1, **options)
    return [update.text() for update in updates]


def test_a_rerun_keeps_the_extent_and_the_error_of_its_run():
    update = Progress("faults", 0, 70, extent=Extent(12, 40, "steps"))
    assert update.text(3.2) == "running the workload, 12 of 40 steps, 70 operations, 3 s elapsed"
    assert (
        update.within("rerun 2", "Ctrl-C keeps it").text() == "rerun 2, 12 of 40 steps, 70 operations (Ctrl-C keeps it)"
    )
    assert Progress("probes", 0, 0, "no\nleader").within("rerun 2", "hint").text() == "rerun 2 (no leader)"


def test_a_run_with_random_faults_counts_seconds():
    assert any(text.startswith("running the workload, 1 of 2 s, ") for text in texts_of("raft", time="2s"))


def test_the_recovery_counts_towards_its_bound():
    assert any(re.match(r"checking recovery, 0 of [1-9]\d* s, ", text) for text in texts_of("raft", time="1s"))


@needs_tracer
@pytest.mark.slow
def test_a_failing_after_start_shows_during_the_faults_and_after_them():
    kill = Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND)
    texts = texts_of("sealed_stores:stays_sealed", schedule=[kill], time="4s")
    retries = [text for text in texts if re.search(r"n1: after_start failed \d+ times: Refused", text)]
    assert retries[0].startswith("running the workload")
    assert any(text.startswith("healing") and "waiting for 1 of 1 server" in text for text in texts)


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "expected"), [("never_unsealed", "Refused: not with **"), ("not_unsealed", "(last error: ")]
)
def test_a_start_that_cannot_succeed_shows_its_error_without_secrets(name, expected):
    updates = []
    with pytest.raises(SplitbrainError):
        run(f"sealed_stores:{name}", progress=updates.append, faults="none", operations=20)
    assert any(expected in update.text() for update in updates)
