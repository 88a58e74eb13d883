"""An application's test program may fail only while a fault can explain it."""

import pytest

from splitbrain import Fault, History, Operation
from splitbrain.bench.checking.runs.failed_programs import early_failure, with_failed_programs
from splitbrain.bench.checking.runs.finished_run import FinishedRun, RunnerSummary
from splitbrain.bench.runtimes.runtime import RuntimeRecord
from splitbrain.nemesis.fault import Effect


def execution(index, time, fails):
    result = {"outcome": "fail", "error": "exit code 1"} if fails else {"outcome": "ok"}
    times = {"call": 2 * index, "return_": 2 * index + 1, "invoked": time, "completed": time + 1}
    return Operation(index=index, process=0, node="c0", f="check", **times, **result)


@pytest.mark.parametrize(
    ("failed_at", "counts"),
    [(10, True), (25, False), (40, False), (60, True)],
    ids=["before the fault", "during it", "before the recovery", "after the recovery"],
)
def test_a_failure_counts_unless_a_fault_explains_it(failed_at, counts):
    times = sorted((0, 50, failed_at))
    history = History([execution(index, time, time == failed_at) for index, time in enumerate(times)])
    summary = RunnerSummary(operations=3, healed_at=30, ended_at=70, units=(), findings=(), liveness=None)
    runtime = RuntimeRecord(effects=(Effect(unit=0, family="kill", started=20, stopped=30, count=1),))
    played = FinishedRun(history, summary, [Fault(unit=0, family="kill", at=20, lasts=10)], runtime)
    assert [each.time for each in with_failed_programs(played).summary.findings] == [failed_at + 1] * counts


@pytest.mark.parametrize(("fault_at", "is_unconfirmed"), [(20, True), (0, False)])
def test_a_failure_before_the_first_success_is_unconfirmed_without_a_fault(fault_at, is_unconfirmed):
    history = History([execution(0, 5, fails=True), execution(1, 50, fails=False)])
    summary = RunnerSummary(operations=2, healed_at=30, ended_at=70, units=(), findings=(), liveness=None)
    runtime = RuntimeRecord(effects=(Effect(unit=0, family="kill", started=fault_at, stopped=30, count=1),))
    played = FinishedRun(history, summary, [Fault(unit=0, family="kill", at=fault_at, lasts=10)], runtime)
    assert not with_failed_programs(played).summary.findings
    assert (early_failure(played) is not None) == is_unconfirmed
