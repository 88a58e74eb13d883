"""Clients are served for a third of the time, however long a system takes to come back, and faults are not few."""

import pytest

from splitbrain.nemesis.pacing import FaultPacer
from splitbrain.support.units import MILLISECOND, SECOND

STEP = 10 * MILLISECOND


@pytest.mark.parametrize("recovery", [0, SECOND, 4 * SECOND, 8 * SECOND])
def test_faults_that_stop_everything_leave_clients_a_third_of_the_time(recovery: int) -> None:
    """A fault begins whenever it may, and ends only when it must."""
    phase = 30 * SECOND
    respite = FaultPacer(phase, STEP)
    active, back, served, hits = False, 0, 0, 0
    for now in range(0, phase, STEP):
        if active and now >= respite.deadline:
            respite.end(now)
            active, back = False, now + recovery
        if not active and now >= back:
            respite.record_success(now)
            served += STEP
            if not respite.waiting:
                active, hits = True, hits + 1
    assert served >= phase / 3 - SECOND
    assert hits >= 2


def test_faults_continue_while_clients_are_served() -> None:
    respite = FaultPacer(30 * SECOND, STEP)
    for now in range(STEP, 30 * SECOND, STEP):
        respite.record_success(now)
        assert not respite.waiting
        assert respite.deadline > now


def test_faults_end_sooner_where_the_system_is_known_to_come_back_late() -> None:
    quick, late = FaultPacer(30 * SECOND, STEP), FaultPacer(30 * SECOND, STEP)
    late.expect_recovery(8 * SECOND)
    assert late.deadline < quick.deadline
    late.expect_recovery(0)
    assert late.deadline < quick.deadline


def test_faults_wait_until_clients_are_served_at_all() -> None:
    respite = FaultPacer(30 * SECOND, STEP)
    assert respite.waiting
    respite.record_success(8 * SECOND)
    assert respite.waiting
