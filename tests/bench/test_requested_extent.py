"""A run tests as much as its options ask for, or says what ended it."""

import pytest

from splitbrain import Fault, Test, UsageError, run
from splitbrain.bench.cli.campaign_file import of_tests
from splitbrain.bench.driving.replay_command import command
from splitbrain.support.units import SECOND

KILL = Fault(family="kill", on="s1", at="1s", lasts="1s")


def from_options(*words):
    return of_tests.main(words, standalone_mode=False).test("paxos", 0)


def test_an_explicit_time_is_used_up():
    result = run("exactly_once", faults="none", time="6s")
    assert result.record.healed_at >= 6 * SECOND
    assert "--operations" not in result.record.sentence


def test_the_result_names_the_limit_that_ended_the_run():
    assert "reached --operations 10" in run("exactly_once", faults="none", operations=10).record.sentence
    assert (
        "of 500 operations: pass --time" in run("exactly_once", faults="none", operations=500, rate=1).record.sentence
    )


@pytest.mark.parametrize("recorded", [{"planner": 5}, {"schedule": [KILL]}])
def test_emitted_tests_keep_the_default_cap(recorded):
    assert Test("paxos", time="10m", **recorded).operations == 100


@pytest.mark.parametrize("more", [{}, {"operations": 100}, {"planner": 5}, {"planner": 5, "operations": 1_000_000}])
def test_the_printed_command_and_repr_give_the_same_test(more):
    test = Test("paxos", time="10m", **more)
    assert eval(repr(test)) == test
    assert from_options(*command(test).replace("--seed 0", "").split()[3:]) == test


def test_repeated_faults_are_merged():
    assert from_options("--faults", "partition", "--faults", "kill,pause").faults == "partition,kill,pause"


@pytest.mark.parametrize("alone", ["none", "plan.json"])
def test_faults_that_cannot_be_merged_are_rejected(alone):
    with pytest.raises(UsageError, match="cannot be combined"):
        from_options("--faults", alone, "--faults", "kill")


def test_repeated_includes_are_merged():
    assert from_options("--include", "a", "--include", "b,c").include == "a,b,c"
