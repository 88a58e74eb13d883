"""In real time, the fault schedule does not depend on the length of the warm-up."""

import pytest

from splitbrain import Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.runner.controllers.outage import OutageController
from splitbrain.bench.runner.controllers.plan_clock import PlanClock
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.pacing import FaultPacer
from splitbrain.support.units import MILLISECOND, SECOND

STEP = 50 * MILLISECOND
PHASE = 6 * SECOND


def fault_phase(warm_up: int, served_from: int, unserved: range) -> list[tuple[int, int, int]]:
    """Return the schedule time, the limit of the faults and the delay at each step, measured from the warm-up's end."""
    test = Test("ping_pong", seed=1, faults="none")
    clock = PlanClock(
        OutageController(test, (), plan_of(setup_of(test)).outline, real_time=True), FaultPacer(PHASE, STEP)
    )
    for now in range(0, warm_up, STEP):
        clock.advance(now)
        if now >= served_from:
            clock.succeeded(SECOND)
    clock.advance(warm_up)
    clock.begin(warm_up)

    steps = []
    for elapsed in range(STEP, PHASE, STEP):
        clock.advance(warm_up + elapsed)
        if warm_up + elapsed >= clock.limit:
            clock.wait_for_service()
        if elapsed not in unserved:
            clock.succeeded(PHASE)  # The next fault is far away, so only the real time limits a jump to it.
        steps.append((clock.time, min(clock.limit - warm_up, PHASE), clock.waited))
    return steps


@pytest.mark.parametrize("unserved", [range(0), range(SECOND), range(SECOND, 4 * SECOND)])
@pytest.mark.parametrize(("warm_up", "served_from"), [(3 * SECOND, 0), (12 * SECOND, 12 * SECOND - STEP)])
def test_a_warm_up_does_not_move_the_faults(warm_up: int, served_from: int, unserved: range) -> None:
    assert fault_phase(warm_up, served_from, unserved) == fault_phase(0, 0, unserved)


def test_a_system_that_serves_after_a_slow_warm_up_gets_its_faults_on_time() -> None:
    times = [time for time, _, _ in fault_phase(12 * SECOND, 12 * SECOND - STEP, range(0))]
    assert times == list(range(STEP, PHASE, STEP))
