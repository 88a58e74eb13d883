"""A run tests as much as its options ask for, or says what ended it."""

import pytest

from splitbrain import Fault, Test, UsageError, run
from splitbrain.bench.cli.campaign_file import options_parser
from splitbrain.bench.runner.replay_command import command
from splitbrain.bench.search.scheduler import kinds_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.support.units import SECOND

KILL = Fault(family="kill", on="s1", at="1s", lasts="1s")


def from_options(*words):
    return options_parser.main(words, standalone_mode=False).test("paxos", 0)


def test_an_explicit_time_is_used_up():
    result = run("exactly_once", faults="none", time="6s")
    assert result.record.healed_at >= 6 * SECOND
    assert "--operations" not in result.record.sentence


def test_the_result_names_the_limit_that_ended_the_run():
    assert "limit of --operations 10" in run("exactly_once", faults="none", operations=10).record.sentence
    delay = Fault(family="messages.delay", on="all", at=0, lasts="1h", rate=1, delay="1ms")
    outage = Fault(family="kill", on="all", at="60s", lasts="1h")
    caveats = run("exactly_once", operations=500, rate=2, faults=[delay, outage]).record.caveats
    assert "fewer-operations" in {caveat.code for caveat in caveats}


@pytest.mark.parametrize("operations", [60, 100], ids=["other value", "default value"])
def test_explicit_operations_lift_the_default_time(operations):
    result = run("exactly_once", operations=operations, rate=1, faults="kill")
    assert sum(each.invoked < result.record.healed_at for each in result.history) == operations
    assert max(each.started or 0 for each in result.record.effects) > result.test.time


def test_explicit_operations_are_reached_by_a_system_that_is_slower_than_the_rate():
    slow = Fault(family="messages.delay", on="all", at=0, lasts="1h", rate=1, delay="400ms")
    result = run("exactly_once", operations=150, clients=1, faults=[slow])
    assert sum(each.invoked < result.record.healed_at for each in result.history) == 150
    assert result.record.healed_at > result.test.time


def test_explicit_operations_do_not_prolong_a_run_in_which_nothing_succeeds():
    result = run("exactly_once", operations=500, faults=[Fault(family="kill", on="all", at="5s", lasts="1h")])
    assert result.record.healed_at < 27 * SECOND


@pytest.mark.parametrize("operations", [100, 5000])
def test_explicit_operations_are_reproduced_and_disable_walks(operations):
    test = Test("paxos", operations=operations)
    assert eval(repr(test)) == test
    assert from_options(*command(test).replace("--seed 0", "").split()[3:]) == test
    assert kinds_of(setup_of(test)) == ("drawn",)


def test_emitted_tests_keep_the_default_cap():
    assert Test("paxos", time="10m", schedule=[KILL]).operations == 100


@pytest.mark.parametrize("more", [{}, {"operations": 100}, {"operations": 1_000_000}])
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
