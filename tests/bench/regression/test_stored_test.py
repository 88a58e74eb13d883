"""How the runs of a stored test give its result. The runs are made up."""

from dataclasses import replace as changed
from types import SimpleNamespace

import pytest
from made_up_results import failing, result_of

from splitbrain import Fault, Outline, Plan, Request, Test, Trigger
from splitbrain.bench.regression import stored_test, variations
from splitbrain.bench.regression.stored_test import StoredFailure, run_controlled, run_stored
from splitbrain.bench.regression.variations import FIRST_SEED, Counts
from splitbrain.nemesis.fault import Effect

READ = ("read", "ok", 0)
SHRUNK = Test("ping_pong", faults="none", requests=[Request("read", "x", thread=0, at=0)], time="1s")
ORIGINAL = Test("ping_pong", seed=7, faults="none")
GUARDED = StoredFailure(lambda failure: failure.kind == "crash", ORIGINAL)


def inconclusive(code, grade="vacuous"):
    return {"grade": grade, "reason_code": code}


@pytest.mark.parametrize(
    ("test", "operations", "fields", "status"),
    [
        (ORIGINAL, [READ], {}, "passed"),
        (ORIGINAL, [READ], inconclusive("no-fault-effect", "inert"), "inconclusive"),
        (ORIGINAL, [], inconclusive("no-success"), "inconclusive"),
        (ORIGINAL, [READ], inconclusive("checker-limit", "unknown"), "inconclusive"),
        (ORIGINAL, [READ], inconclusive("full-moon"), "failed"),
        (SHRUNK, [], inconclusive("no-success"), "inconclusive"),
        (SHRUNK, [READ], inconclusive("overloaded", "unknown"), "failed"),
        (SHRUNK, [READ], inconclusive("checker-error", "unknown"), "failed"),
    ],
)
def test_a_test_without_a_stored_failure_has_one_run(test, operations, fields, status):
    assessment = run_stored(test, run_first=lambda test: result_of(test, *operations, **fields))
    assert (assessment.status, assessment.variations) == (status, ())


@pytest.fixture
def assess(monkeypatch):
    """A function that runs SHRUNK. Its argument returns a further run's failure, given its test."""
    monkeypatch.setattr(variations, "PYTHON_COUNTS", Counts(shrunk=2, unshrunk=2, walks=2))

    def assess(failure_in, guarded=GUARDED):
        monkeypatch.setattr(
            stored_test, "run", lambda test, progress: result_of(test, READ, **failing(failure_in(test)))
        )
        return run_stored(SHRUNK, guarded, run_first=lambda test: result_of(test, READ))

    return assess


def test_a_failure_is_gone_if_both_tests_and_their_variations_pass(assess):
    assessment = assess(lambda test: "")
    assert assessment.status == "passed"
    seeds = [(bool(each.test.requests), each.test.seed) for each in assessment.variations]
    assert seeds[-5:] == [
        (True, FIRST_SEED),
        (True, FIRST_SEED + 1),
        (False, 7),
        (False, FIRST_SEED),
        (False, FIRST_SEED + 1),
    ]


@pytest.mark.parametrize(
    ("is_shrunk", "failure", "guards_liveness", "grade"),
    [
        (True, "SIGSEGV", False, "crashed"),
        (False, "SIGSEGV", False, "crashed"),
        (False, "liveness", False, "invalid"),
        (True, "liveness", False, "unknown"),  # Shrinking may have removed the release of a lock.
        (True, "liveness", True, "invalid"),
        (True, "SIGSEGV", True, "crashed"),
    ],
)
def test_the_first_variation_that_fails_is_the_result(is_shrunk, failure, guards_liveness, grade, assess):
    guarded = changed(GUARDED, matches=lambda failure: (failure.kind == "liveness") == guards_liveness)
    assessment = assess(lambda test: failure * (bool(test.requests) == is_shrunk and test.seed >= FIRST_SEED), guarded)
    assert (assessment.status, assessment.result.grade, assessment.result.test.seed) == ("failed", grade, FIRST_SEED)


def test_a_failure_without_a_related_test_has_only_its_own_variations(assess):
    assessment = assess(lambda test: "", changed(GUARDED, related_test=None))
    assert assessment.status == "passed"
    assert all(each.test.requests for each in assessment.variations)


@pytest.mark.parametrize("guarded", [None, changed(GUARDED, related_test=None)])
def test_a_lost_crash_point_is_inconclusive_if_no_other_is_reached(guarded, assess, monkeypatch):
    monkeypatch.setattr(stored_test, "lost_sites", lambda result: ["fsync log"])
    monkeypatch.setattr(stored_test, "retargeted_runs", lambda result, run: ())
    assessment = assess(lambda test: "", guarded)
    assert assessment.status == "inconclusive"
    assert assessment.reason.endswith("no server reaches 'fsync log' anymore")


def test_a_point_that_triggers_a_fault_on_another_server_is_not_lost():
    trigger = Trigger(moment="point", type="create log", node="n1")
    test = Test(
        "raft",
        faults="none",
        requests=SHRUNK.requests,
        schedule=[Fault(family="pause", at=trigger, on="n2", lasts="1s")],
    )
    pause = Effect(unit=test.schedule[0].unit, family="pause", started=1, targets=("n2",), count=1)
    assert variations.lost_sites(changed(result_of(test, READ, effects=(pause,)), plan=Plan((), Outline("1s")))) == []
    assert variations.lost_sites(changed(result_of(test, READ), plan=Plan((), Outline("1s")))) == ["create log"]


def test_a_variation_that_fails_for_another_bug_is_reported_and_counts_neither_way(assess):
    others = []
    guarded = changed(GUARDED, sets_aside=lambda result: not result.test.requests, on_set_aside=others.append)
    assert assess(lambda test: "SIGSEGV" * (not test.requests), guarded).status == "passed"
    assert [result.grade for result in others] == ["crashed"] * 3
    assert assess(lambda test: "SIGSEGV", changed(guarded, sets_aside=lambda _: True)).status == "inconclusive"


def test_an_unmet_need_is_inconclusive(assess):
    assert assess(lambda test: "", changed(GUARDED, needs=["admin.compact"])).status == "inconclusive"


@pytest.mark.parametrize(
    ("first", "decided", "is_first"),
    [
        ({}, {}, True),
        (failing("liveness"), failing("liveness"), True),
        (failing("liveness"), {"ignored": ("a refusal",)}, False),
        (failing("liveness"), inconclusive("chosen-size", "unknown"), False),
        (failing("liveness"), failing("liveness") | {"doubts": ("control-pending",)}, False),
        ({}, {"ignored": ("it did not start with 5 servers",)}, False),
    ],
)
def test_the_control_runs_decide_a_test_with_chosen_settings(first, decided, is_first, monkeypatch):
    def controls(run, investigation, on_result, runs_dir):
        def execute(test):
            on_result(run(test))
            on_result(result_of(SHRUNK, **decided))

        return SimpleNamespace(execute=execute)

    monkeypatch.setattr(stored_test, "controls_of", lambda test: controls)
    result = run_controlled(ORIGINAL, lambda test: result_of(test, **first), None)
    assert (result.test, result.interrupted) == (ORIGINAL if is_first else SHRUNK, False)


@pytest.mark.parametrize(
    ("searched", "status", "reason"),
    [
        (None, "inconclusive", "may execute its test differently"),
        ([{}, inconclusive("no-fault-effect", "inert")], "passed", ""),
        ([{}, failing("SIGSEGV")], "failed", "found the same failure"),
        ([{}, failing("liveness")], "failed", "found a different failure"),
        ([{}, inconclusive("checker-error", "unknown")], "failed", "ended with this run"),
        ([{}, *[inconclusive("no-fault-effect", "inert")] * 2], "inconclusive", "too many runs are inconclusive"),
    ],
)
def test_only_a_search_shows_that_the_failure_of_another_release_is_gone(monkeypatch, searched, status, reason):
    monkeypatch.setattr(variations, "PYTHON_COUNTS", Counts(shrunk=2, unshrunk=2, walks=2))
    monkeypatch.setattr(stored_test, "run", lambda test, progress: result_of(test, READ))

    def search(test):
        assert test == ORIGINAL
        return (result_of(test, READ, **fields) for fields in searched)

    assessment = run_stored(
        SHRUNK,
        changed(GUARDED, recorded_by=""),
        run_first=lambda test: result_of(test, READ),
        search=search if searched else None,
    )
    assert assessment.status == status
    assert reason in assessment.reason
    assert len(assessment.search_runs) == (2 if status == "passed" else 0)
