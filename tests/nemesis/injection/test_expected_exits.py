"""Only a fault beyond the fault model excuses a crash."""

import pytest

from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.injection.expected_exits import fault_explaining_exit, follows_time_skip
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
        (["idle"], [0], ""),
        (["kill", "idle"], [1], ""),
    ],
)
def test_recent_faults_can_explain_an_exit(families, unpromised, excuse):
    effects = [
        Effect(unit=unit, family=family, started=unit * SECOND, stopped=unit * SECOND + 1, targets=("n1",))
        for unit, family in enumerate(families)
    ]
    assert fault_explaining_exit("n1", effects, unpromised) == excuse


@pytest.mark.parametrize(
    ("killed", "killed_at", "exit_at", "expected"),
    [("n1", 4.9, 5, True), ("n1", 4.9, 6, False), ("n1", 5.1, 5.5, False), ("n2", 5.1, 5.5, True)],
    ids=["at the skip", "a second later", "after a later kill", "after another server's kill"],
)
def test_an_exit_follows_a_time_skip_only_briefly_and_in_the_same_process(killed, killed_at, exit_at, expected):
    skip = Effect(unit=0, family="idle", started=5 * SECOND, stopped=5 * SECOND, targets=("n1", "n2"))
    kill = Effect(unit=1, family="kill", started=int(killed_at * SECOND), stopped=None, targets=(killed,))
    assert follows_time_skip("n1", [skip, kill], int(exit_at * SECOND)) == expected
