"""Whether the passing runs of a stored test have still exercised what its failure needs."""

from dataclasses import replace as changed

import pytest
from made_up_results import result_of
from msgspec.structs import force_setattr, replace

from splitbrain import Fault, Outline, Plan, Request, Test
from splitbrain.bench.regression.needs import further_chances, unmet_need
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.support.units import SECOND

KILL = Fault(family="kill", at="1s", lasts="1s")
COMPACT = Fault(family="admin", type="compact", at="1s", lasts="1s")
KILLED = Effect(unit=0, family="kill", started=SECOND, count=1)


def made_up(test, *operations, effects=(KILLED,), code="", **fields):
    return result_of(test, *operations, effects=effects, reason_code=code, **fields)


def shrunk_test(f, schedule=(KILL,), thread=0, **options):
    requests = [Request("read", "x", thread=0, at=0), Request(f, "x", thread=thread, at="3s")]
    return Test("raft", faults="none", schedule=schedule, requests=requests, time="4s", **options)


WHOLE = Test("raft", schedule=[KILL])
READ = ("read", "ok", 0)


@pytest.mark.parametrize(
    ("f", "outcome", "options", "in_workload", "problem"),
    [
        ("write", "ok", {}, None, ""),
        ("write", "info", {}, ("write", "ok", 2), "is never served"),
        ("write", "fail", {}, ("write", "ok", 2), "is never served"),
        ("write", "fail", {"keys": 9}, ("write", "ok", 2), "is never served"),
        ("write", "fail", {"chosen": ["keys"]}, ("write", "ok", 2), "is never served"),
        ("write", "fail", {"servers": 9, "chosen": ["servers"]}, ("write", "ok", 2), "is never served"),
        ("write", "info", {"keys": 9, "chosen": ["keys"]}, ("write", "ok", 2), "is never served"),
        ("write", "fail", {"keys": 9, "chosen": ["keys"]}, ("write", "ok", 2), ""),
        ("acquire", "fail", {}, ("acquire", "ok", 1), ""),
        ("acquire", "fail", {}, ("acquire", "ok", 0), "every acquire is refused"),
        ("acquire", "fail", {}, ("acquire", "fail", 2), "every acquire is refused"),
        ("acquire", "fail", {}, ("read", "ok", 2), "every acquire is refused"),
        ("acquire", "fail", {}, None, "every acquire is refused"),
    ],
)
def test_a_request_must_succeed_unless_others_of_its_type_do(f, outcome, options, in_workload, problem):
    results = [made_up(shrunk_test(f, **options), READ, (f, outcome, 3))]
    results += [made_up(WHOLE, in_workload)] if in_workload else []
    assert problem in unmet_need(results)
    assert bool(problem) == bool(unmet_need(results))


def test_a_success_in_a_run_whose_faults_never_began_shows_nothing():
    refused = made_up(shrunk_test("acquire"), READ, ("acquire", "fail", 3))
    assert unmet_need([refused, made_up(WHOLE, ("acquire", "ok", 2), effects=())])
    assert not unmet_need([refused, made_up(Test("raft", faults="none"), ("acquire", "ok", 2), effects=())])


def test_a_request_for_any_client_is_not_served_by_an_earlier_one():
    test = shrunk_test("read", thread=None)
    assert "is never served" in unmet_need([made_up(test, READ, ("read", "info", 3))])
    assert not unmet_need([made_up(test, READ, ("read", "ok", 3))])


def test_a_request_for_one_client_is_not_served_by_another():
    test = shrunk_test("write")
    assert "is never served" in unmet_need([made_up(test, READ, ("write", "info", 3), ("write", "ok", 4, "x", 1))])


def test_only_the_unserved_request_is_retried():
    def run_made_up(test):
        return made_up(test, READ, ("write", "info", 3))

    *_, retried = further_chances([run_made_up(shrunk_test("write"))], run_made_up)
    assert [request.f for request in retried.test.requests] == ["read", "write", "write"]


def test_one_variation_may_serve_a_request():
    test = shrunk_test("write")
    assert not unmet_need([made_up(test, READ, ("write", "info", 3)), made_up(test, ("write", "ok", 3))])
    assert unmet_need([made_up(test, ("read", "info", 0))]) == "no request succeeds"


@pytest.mark.parametrize(("schedule", "needs"), [([COMPACT], ()), ([KILL], ["admin.compact"])])
def test_an_administrative_operation_must_succeed(schedule, needs):
    test = shrunk_test("write", schedule)
    refused, performed = (made_up(test, READ, ("write", "ok", 3), episodes=each) for each in ([], ["admin.compact"]))
    assert unmet_need([refused], needs) == "admin compact never succeeds"
    assert not unmet_need([refused, performed], needs)


@pytest.mark.parametrize(
    ("shutdown_crashes", "recorded", "varied", "is_met"),
    [(1, 0, 0, True), (1, 1, 0, False), (1, 0, 1, True), (0, 1, 1, True)],
)
def test_the_recorded_run_of_a_shutdown_crash_must_shut_down_cleanly(shutdown_crashes, recorded, varied, is_met):
    def with_unclean_shutdowns(count):
        result = made_up(WHOLE, READ)
        tested = replace(result.record.tested, unclean_shutdowns=count)
        return changed(result, record=replace(result.record, tested=tested))

    results = [with_unclean_shutdowns(recorded), with_unclean_shutdowns(varied)]
    assert (not unmet_need(results, RunCounts(shutdown_crashes=shutdown_crashes).needs)) == is_met


@pytest.mark.parametrize(
    ("valid", "code", "count", "problem"),
    [
        (4, "stopped-serving", 1, ""),
        (7, "stopped-serving", 2, "2 of its runs are inconclusive: stopped-serving"),
        (7, "checker-limit", 2, "2 of its runs are inconclusive: checker-limit"),
        (1, "few-successes", 4, "4 of its runs are inconclusive: few-successes"),
        (1, "no-fault-effect", 4, ""),
        (0, "no-fault-effect", 5, "all its runs are inconclusive: no-fault-effect"),
    ],
)
def test_most_runs_of_the_whole_workload_must_be_checked(valid, code, count, problem):
    grade = "unknown" if code == "checker-limit" else "vacuous"
    results = [made_up(WHOLE, READ)] * valid + [made_up(WHOLE, READ, grade=grade, code=code)] * count
    assert unmet_need(results) == problem


@pytest.mark.parametrize("fault", [replace(COMPACT, type=""), replace(COMPACT, family="partition", type="ring")])
def test_only_a_named_administrative_operation_is_needed(fault):
    assert not unmet_need([made_up(shrunk_test("write", [fault]), READ, ("write", "ok", 3))])


def test_a_run_without_counts_adds_no_evidence():
    result = made_up(WHOLE, READ)
    assert unmet_need([changed(result, record=replace(result.record, tested=None))]) == "no request succeeds"


@pytest.mark.parametrize("timing", [{"plan": Plan((), Outline(SECOND))}, {"trace": ("time out c0",)}])
def test_a_request_whose_timing_is_fixed_may_stay_unserved(timing):
    result = made_up(shrunk_test("write"), READ, ("write", "info", 3))
    for name, value in timing.items():
        force_setattr(result.test, name, value)
    assert not unmet_need([result])


def test_an_error_response_with_an_unknown_outcome_refuses_a_chosen_size():
    result = made_up(shrunk_test("write", keys=9, chosen=["keys"]), READ, ("write", "info", 3))
    assert not unmet_need([changed(result, rejected=frozenset({1})), made_up(WHOLE, ("write", "ok", 2))])


@pytest.mark.parametrize(
    ("schedule", "whole", "code", "is_met"),
    [
        ([KILL], WHOLE, "no-operation-under-faults", True),
        ([KILL], WHOLE, "few-successes", False),
        ([KILL], Test("raft"), "no-operation-under-faults", False),
        ([], Test("raft"), "no-operation-under-faults", False),
    ],
)
def test_the_whole_workload_need_not_overlap_the_faults_of_a_shrunk_test(schedule, whole, code, is_met):
    undecided = made_up(shrunk_test("write", schedule), READ, ("write", "ok", 3), grade="unknown", code="checker-limit")
    assert bool(unmet_need([undecided, made_up(whole, READ, grade="inert", code=code)])) != is_met


def test_a_shrunk_test_alone_need_not_be_valid():
    assert not unmet_need(
        [made_up(shrunk_test("write"), READ, ("write", "ok", 3), grade="inert", code="no-fault-tested")]
    )


@pytest.mark.parametrize(("outcome", "count"), [("ok", 0), ("info", 3), ("fail", 1)])
def test_further_chances_are_given_only_while_a_request_is_unserved(outcome, count):
    def run_made_up(test):
        return made_up(test, READ, ("acquire", outcome, 3))

    chances = list(further_chances([run_made_up(shrunk_test("acquire"))], run_made_up))
    assert [bool(each.test.requests) for each in chances] == [outcome == "info"] * count


def test_the_whole_workload_runs_if_no_run_of_a_shrunk_test_could_be_checked():
    def undecided(test):
        return made_up(test, READ, ("write", "ok", 3), grade="unknown", code="checker-limit")

    test = shrunk_test("write")
    (whole,) = further_chances([undecided(test)], undecided)
    assert (whole.test.requests, whole.test.schedule) == ((), test.schedule)
    assert not list(further_chances([undecided(test), made_up(test, READ)], undecided))
    assert not list(further_chances([undecided(WHOLE)], undecided))
