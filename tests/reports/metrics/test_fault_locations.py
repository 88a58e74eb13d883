"""A report lists the faults at crash points in the order in which they began."""

import pytest

from splitbrain.nemesis.fault import Effect, FaultLocation
from splitbrain.reports.metrics.crash_points import describe_locations, last_faults_at_points


def effect(unit, family, started, words):
    location = FaultLocation(server="n1", site=words, operation=words, words=words, in_recovery=False)
    return Effect(unit=unit, family=family, started=started, place=location)


POWER = effect(1, "power", 100, "before it synced `log`")
KILL = effect(0, "kill", 200, "before it wrote to `log`")


@pytest.mark.parametrize("planned", [(POWER, KILL), (KILL, POWER)])
def test_crash_points_are_described_in_time_order(planned):
    faults, _ = last_faults_at_points(planned, 2)
    expected = "n1 lost power before it synced `log`; then n1 was killed before it wrote to `log`"
    assert describe_locations(faults) == expected
    assert last_faults_at_points(planned, 1) == ([KILL], False)
