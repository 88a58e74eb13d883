"""Control runs of large values, and clean refusals of large sizes. The runs are made up."""

from dataclasses import replace as changed

import pytest
from made_up_results import UNSERVED, failing, result_of

from splitbrain import ContractError, Test, UsageError
from splitbrain.bench.runner.startup.warm_up_error import WarmUpError
from splitbrain.bench.runtimes.crashes.crash import CrashError
from splitbrain.bench.search.refusals import only_refuses_requests, refuses_to_start, refuses_warm_up
from splitbrain.bench.search.risky_settings import assess_large_values
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.origin import Origin

TEST = Test("raft")
WRITTEN = ("write", "ok", 0)


@pytest.mark.parametrize(
    ("failure", "small", "other_seed", "alone", "outcome"),
    [
        ("exit code 1", "exit code 1", "", "exit code 1", "ruled out"),
        ("SIGSEGV", "", "", "SIGSEGV", "ruled out"),
        ("exit code 1", "", "", "exit code 1", "unconfirmed"),
        ("exit code 1", "", "", "SIGSEGV", "ruled out"),
        ("exit code 1", "", "", "", "ruled out"),
        ("exit code 1", "", "", "liveness", "unconfirmed"),
        ("exit code 1", "", "exit code 1", "liveness", "ruled out"),
        ("exit code 1", "liveness", "exit code 1", "liveness", "unconfirmed"),  # The control's failure is the result.
        ("liveness", "", "", "liveness", "refused"),
    ],
)
def test_control_runs(failure, small, other_seed, alone, outcome):
    """`small`, `other_seed` and `alone` are the failures of the control runs."""

    def run(test):
        if test.faults == "none":
            return result_of(test, WRITTEN, ("write", "fail", 2, "y"), **failing(alone))
        return result_of(test, **failing(small if test.seed == TEST.seed else other_seed))

    limit = assess_large_values(result_of(TEST, **failing(failure)), run).limit
    assert outcome == ("ruled out" if limit.is_ruled_out else "refused" if limit.is_refusal else "unconfirmed")


@pytest.mark.parametrize(
    ("operations", "is_refusal"),
    [
        ([WRITTEN, ("write", "fail", 2, "y")], True),
        ([WRITTEN, ("write", "fail", 2, "y"), ("write", "info", 3, "y")], True),
        ([WRITTEN, ("write", "info", 1, "z"), ("write", "fail", 2, "y")], True),
        ([WRITTEN, ("write", "info", 2, "y")], False),
        ([WRITTEN, ("write", "fail", 2, "y"), ("write", "info", 3, "z")], False),
        ([WRITTEN], False),
        ([WRITTEN, ("write", "fail", 2, "y"), ("read", "fail", 3, "y")], True),
        ([WRITTEN, ("write", "fail", 2, "y"), ("read", "ok", 3)], True),
        ([WRITTEN, ("read", "fail", 2)], False),  # It withholds an accepted write.
        ([WRITTEN, ("write", "fail", 2)], True),
        ([WRITTEN, ("read", "fail", 2, "y")], True),
        ([WRITTEN, ("read", "fail", 2, "x", 1)], True),  # It refuses another client.
        ([("read", "ok", 0), ("read", "fail", 2)], True),
    ],
)
def test_a_clean_refusal(operations, is_refusal):
    assert only_refuses_requests(result_of(TEST, *operations, **failing("liveness"))) == is_refusal


def test_an_error_response_with_an_unknown_outcome_is_a_refusal():
    result = result_of(TEST, WRITTEN, ("write", "info", 2, "y"), **failing("liveness"))
    assert only_refuses_requests(changed(result, rejected=frozenset({1})))


def test_no_refusal_explains_a_crash_or_a_failure_under_faults():
    operations = (WRITTEN, ("write", "fail", 2, "y"))
    killed = (Effect(unit=0, family="kill", started=1),)
    assert not only_refuses_requests(result_of(TEST, *operations, **failing("liveness"), effects=killed))
    assert not only_refuses_requests(result_of(TEST, *operations, **failing("exit code 1"), liveness=UNSERVED))


@pytest.mark.parametrize(
    ("error", "refusals"),
    [
        (UsageError("at most 3 servers"), (True, False)),
        (ContractError("n4 was not ready"), (False, False)),
        (CrashError("n4 exited", Origin("crash", error="exit code 1")), (True, False)),
        (CrashError("n4 exited", Origin("crash", error="SIGABRT")), (False, False)),
        (CrashError("n4 exited", None), (False, False)),
        (WarmUpError("the write was rejected", is_refusal=True), (False, True)),
        (WarmUpError("the write timed out", is_refusal=False), (False, False)),
    ],
)
def test_a_refusal_before_any_fault(error, refusals):
    assert (refuses_to_start(error), refuses_warm_up(error)) == refusals
