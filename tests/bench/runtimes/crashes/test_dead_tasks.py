"""A task of a service that dies counts, even if nothing logs that. One whose exception is retrieved later does not."""

import pytest
from dying_service import DEAD, RETRIEVED

from splitbrain import Fault, Request, run
from splitbrain.support.units import MILLISECOND

pytestmark = pytest.mark.usefixtures("in_tmp_path")

WRITES = [Request("write", "x", value, 0, value * 250 * MILLISECOND) for value in range(1, 9)]
KILL = [Fault(family="kill", on="s1", at="1400ms", lasts="10ms")]


def record_of(name, **more):
    return run(f"dying_service:{name}", requests=WRITES, clients=1, seed=1, trials=False, **more).record


@pytest.mark.slow_except("task")
@pytest.mark.parametrize("name", DEAD)
def test_an_exception_that_is_never_retrieved_is_a_crash(name):
    [crash] = record_of(name, faults="none").crashes
    assert (crash.excuse, crash.origin.file) == ("", "uncaught_errors.py")
    assert crash.time < 300 * MILLISECOND


def test_a_kill_does_not_hide_a_dead_task():
    [crash] = record_of("first_boot", faults=KILL).crashes
    assert crash.time < 300 * MILLISECOND


@pytest.mark.slow_except("none-supervised", "kill-supervised")
@pytest.mark.parametrize("name", RETRIEVED)
@pytest.mark.parametrize("faults", ["none", KILL], ids=["none", "kill"])
def test_an_exception_that_is_retrieved_later_is_no_crash(name, faults):
    record = record_of(name, faults=faults)
    assert (record.grade, record.crashes, record.ignored_errors) == ("valid", (), ())


@pytest.mark.slow
@pytest.mark.real_time
@pytest.mark.parametrize(("name", "crashes"), [("task", 1), ("awaited_after_steps", 0)])
def test_real_mode_finds_a_dead_task_too(name, crashes):
    record = record_of(name, faults="none", mode="real", network="loopback", time="2100ms", timeout="10s")
    assert len(record.crashes) == crashes
