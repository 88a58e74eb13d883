"""Only a fault beyond the fault model excuses a crash."""

import pytest

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.expected_exits import fault_explaining_exit
from splitbrain.support.units import SECOND


@pytest.mark.parametrize(
    ("families", "unpromised", "excuse"),
    [
        ([], [], ""),
        (["power"], [], ""),
        (["power"], [0], "power"),
        (["power", "kill"], [0], "power"),
        (["kill", "clock.jump"], [1], "clock.jump"),
        (["clock.jump", "power"], [0], ""),
        (["idle"], [0], "idle"),
        (["kill", "idle"], [1], ""),
    ],
)
def test_the_excuse_of_a_crash_just_after_these_faults(families, unpromised, excuse):
    effects = [
        Effect(unit=unit, family=family, started=unit * SECOND, stopped=unit * SECOND + 1, targets=("n1",))
        for unit, family in enumerate(families)
    ]
    assert fault_explaining_exit("n1", effects, unpromised, (len(families) - 1) * SECOND + 2) == excuse
