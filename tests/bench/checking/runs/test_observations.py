"""Which limits may explain a failure, and what the run's record then says. The runs are made up."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from splitbrain import Fault, History, Test, Validity, Verdict
from splitbrain.bench.checking.decision import decide
from splitbrain.bench.checking.grades import CheckerError
from splitbrain.bench.checking.runs.finished_run import AmbiguousResponse, FinishedRun, RunnerSummary
from splitbrain.bench.checking.runs.observations import observed_failures
from splitbrain.bench.checking.runs.run_metrics import RunMetrics
from splitbrain.bench.checking.stages import Verdicts
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.bench.runner.run_record import record_of
from splitbrain.bench.runtimes.runtime import RuntimeRecord
from splitbrain.histories.event import Completion, Invocation
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.reason_codes import InconclusiveReason
from splitbrain.reports.model.record import Crash, Finding, Liveness
from splitbrain.support.units import SECOND
from splitbrain.systems.raft.system import system as raft
from splitbrain.systems.stores.exchange import Exchange

HEALED_AT = 5 * SECOND
SERVED = Liveness(promised=True, met=True, sentence="served")
VALID = Verdict("linearizable", Validity.VALID, "it is linearizable", judged=2)
INVALID = Verdict("linearizable", Validity.INVALID, "it is not linearizable", judged=2)
RAISED = CheckerError("mine", Validity.UNKNOWN, "it raised", details={"traceback": ("model.py:3 in step",)})


def declaring(**limits):
    groups = {name: replace(tolerance, **limits) for name, tolerance in raft.fault_model.groups.items()}
    return replace(raft, fault_model=replace(raft.fault_model, groups=groups))


UNDECLARED = declaring(expiry=None, watchdog=None)
PERMITTING = declaring(expiry=True, watchdog=True)
DENYING = declaring(expiry=False, watchdog=False)


def crash(excuse="", error="exit code 1", node="s1"):
    origin = Origin("crash", error=error)
    return Crash(node=node, sentence=f"{node} exited", time=6 * SECOND, excuse=excuse, origin=origin)


def unserved(second):
    return Liveness(promised=True, met=False, sentence="not served", since=second * SECOND)


def record(system=UNDECLARED, verdicts=(VALID,), faults=(), test=(), runtime=(), finished=(), **summary):
    """`faults` are (type, the second at which it began). The other arguments are fields of the respective classes."""
    prepared = prepare(Test(system, seed=1, faults="none"))
    events = [
        Invocation(operation=0, process=0, f="write", key="x", input=1, time=SECOND),
        Completion(operation=0, process=0, outcome="ok", time=2 * SECOND),
        Invocation(operation=1, process=0, f="read", key="x", time=6 * SECOND),
        Completion(operation=1, process=0, outcome="ok", output=1, time=7 * SECOND),
    ]
    planned = [
        Fault(unit=unit, family=family, at=0, lasts=SECOND, delay=SECOND) for unit, (family, _) in enumerate(faults)
    ]
    effects = tuple(
        Effect(unit=unit, family=family, started=second and second * SECOND, count=1)
        for unit, (family, second) in enumerate(faults)
    )
    fields = {"healed_at": HEALED_AT, "findings": (), "liveness": SERVED} | summary
    run = FinishedRun(
        History.from_events(events),
        RunnerSummary(operations=2, ended_at=9 * SECOND, units=(), **fields),
        planned,
        RuntimeRecord(effects=effects, **dict(runtime)),
        **dict(finished),
    )
    metrics = RunMetrics(prepared.with_test(Test(system, seed=1, faults="none", **dict(test))), run)
    return record_of(metrics, Verdicts(tuple(verdicts)), run.interrupted, (), None, 3)


def outcome(**arguments):
    """The reason code or else the verdict, followed by the number of ignored failures."""
    made = record(**arguments)
    return f"{made.reason_code or made.grade} {len(made.ignored)}"


@pytest.mark.parametrize(
    ("excuse", "error", "outcomes"),
    [
        ("", "exit code 1", ["crashed 0"] * 3),
        ("full moon", "exit code 1", ["crashed 0"] * 3),
        ("idle", "exit code 1", ["crashed 0", "valid 1", "crashed 0"]),
        ("disk stall", "exit code 1", ["disk-stall-exit 0", "valid 1", "crashed 0"]),
        ("files.full", "exit code 1", ["valid 1"] * 3),
        ("idle", "SIGSEGV", ["crashed 0"] * 3),
        ("files.full", "SIGSEGV", ["crashed 0"] * 3),
        ("corruption", "SIGSEGV", ["valid 1"] * 3),
        ("ignore_in_log", "panic", ["valid 1"] * 3),
        ("ignore_in_log", "sanitizer", ["valid 1"] * 3),
        ("idle", "panic", ["crashed 0", "valid 1", "crashed 0"]),
        ("idle", "race detector", ["crashed 0"] * 3),
        ("files.full", "sanitizer", ["crashed 0"] * 3),
        ("corruption", "sanitizer", ["valid 1"] * 3),
    ],
)
def test_an_exit_under_each_declaration(excuse, error, outcomes):
    records = [record(system, crashes=(crash(excuse, error),)) for system in (UNDECLARED, PERMITTING, DENYING)]
    assert [f"{each.reason_code or each.grade} {len(each.ignored)}" for each in records] == outcomes
    assert [each.crashes[0].excuse for each in records] == ["" if "crashed" in each else excuse for each in outcomes]


def test_equal_exits_of_a_server_are_ignored_in_one_line():
    crashes = (crash("idle"), crash("idle"), crash("idle", node="s2"), crash("disk stall"))
    assert ["the first of 2 times" in text for text in record(PERMITTING, crashes=crashes).ignored] == [
        True,
        False,
        False,
    ]


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ({}, "skipped-time"),
        ({"faults": [("idle", 3), ("idle", 8)]}, "skipped-time"),
        ({"faults": [("idle", 7)]}, "skipped-time"),
        ({"system": UNDECLARED}, "invalid"),
        ({"faults": [("idle", 8)]}, "invalid"),
        ({"faults": [("idle", None)]}, "invalid"),
        ({"faults": [("idle", 3), ("kill", 3)]}, "invalid"),
    ],
)
def test_a_failure_after_a_schedule_of_time_skips(arguments, expected):
    assert (
        outcome(**{"system": PERMITTING, "faults": [("idle", 3)], "liveness": unserved(7)} | arguments)
        == f"{expected} 0"
    )


@pytest.mark.parametrize(
    ("arguments", "outcomes"),
    [
        ({"liveness": unserved(7)}, ["skipped-time 0", "skipped-time 0", "invalid 0"]),
        ({"verdicts": [INVALID]}, ["skipped-time 0", "skipped-time 0", "invalid 0"]),
        ({"crashes": (crash(),)}, ["skipped-time 0", "skipped-time 0", "crashed 0"]),
        ({"crashes": (crash(error="SIGSEGV"),)}, ["crashed 0"] * 3),
        ({"liveness": unserved(2)}, ["invalid 0"] * 3),
    ],
)
def test_a_failure_after_a_skip_that_the_search_chose(arguments, outcomes):
    chosen = {"faults": [("idle", 3)], "test": {"chosen": ["skipped-time"]}}
    assert [outcome(system=system, **chosen, **arguments) for system in (UNDECLARED, PERMITTING, DENYING)] == outcomes


@pytest.mark.parametrize("problem", ["failed_undo", "failed_after_start"])
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ({"liveness": unserved(5)}, "unconfirmed"),
        ({"liveness": unserved(4)}, "invalid"),
        ({"liveness": unserved(5), "healed_at": None}, "invalid"),
        ({"crashes": (crash(),)}, "crashed"),
        ({"findings": (Finding(monitor="one-vote", sentence="twice", node="s1", time=6 * SECOND),)}, "invalid"),
    ],
)
def test_a_failure_after_an_incomplete_heal(problem, arguments, expected):
    made = record(runtime={problem: "it failed"}, **arguments)
    if expected == "unconfirmed":
        assert (made.reason_code, made.unconfirmed_failure) == (problem.replace("_", "-"), "liveness")
    else:
        assert (made.grade, made.reason_code) == (expected, "")


def test_an_ambiguous_response_explains_only_a_missed_recovery():
    read = Exchange(operation=1, kind="read", key="x", server="s1", request="get x", text="?", meaning="unrecognized")
    unclear = {
        "exchanges": [read],
        "finished": {"ambiguous_response": AmbiguousResponse("unrecognized-read", "?", read)},
    }
    made = record(liveness=unserved(6), **unclear)
    assert (made.reason_code, made.doubts, made.responses) == ("unrecognized-read", ("unclear-response",), (read,))
    assert outcome(liveness=unserved(7), **unclear) == "invalid 0"
    assert outcome(liveness=unserved(6), verdicts=[INVALID], **unclear) == "invalid 0"


@pytest.mark.parametrize(
    ("workload", "first_error", "expected"),
    [("tests", "exit code 1", "early-test-failure"), ("tests", None, "valid"), ("register", "exit code 1", "valid")],
)
def test_a_program_that_fails_only_at_first_is_unconfirmed(workload, first_error, expected):
    first = Completion(operation=0, process=0, outcome="fail" if first_error else "ok", error=first_error, time=2)
    events = [
        Invocation(operation=0, process=0, f="check", time=1),
        first,
        Invocation(operation=1, process=0, f="check", time=3),
        Completion(operation=1, process=0, outcome="ok", time=4),
    ]
    summary = RunnerSummary(operations=2, ended_at=5, units=(), healed_at=5, findings=(), liveness=SERVED)
    finished = FinishedRun(History.from_events(events), summary, [], RuntimeRecord(effects=()))
    run = SimpleNamespace(test=Test("raft", workload=workload), finished=finished, has_fixed_requests=False)
    decision = decide(observed_failures(run, [VALID], ()))
    assert (decision.code or decision.grade) == expected


@pytest.mark.parametrize(("fail_on", "expected"), [("all", "invalid 0"), ("linearizable", "valid 1")])
def test_an_invariant_is_ignored_only_on_request(fail_on, expected):
    broken = Finding(monitor=raft.monitors[0].name, sentence="twice", node="s1", time=SECOND)
    assert outcome(findings=(broken,), test={"fail_on": fail_on}) == expected


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ({}, "valid"),
        ({"verdicts": [VALID, RAISED]}, "checker-error"),
        ({"verdicts": [Verdict("mine", Validity.UNKNOWN, "out of time", judged=2), RAISED]}, "checker-error"),
        ({"verdicts": [Verdict("mine", Validity.UNKNOWN, "out of time", judged=2)]}, "checker-limit"),
        ({"verdicts": [Verdict("mine", Validity.UNKNOWN, "no read", judged=0)]}, "nothing-to-check"),
        ({"finished": {"interrupted": "too many messages", "is_overloaded": True}}, "overloaded"),
        ({"finished": {"interrupted": "Ctrl-C"}}, "interrupted"),
        ({"runtime": {"failed_after_start": "it failed"}}, "failed-after-start"),
        ({"runtime": {"failed_undo": "it failed"}}, "valid"),
        ({"runtime": {"inconclusive_reason": InconclusiveReason("a check did not finish")}}, "unknown"),
    ],
)
def test_a_run_without_failures(arguments, expected):
    assert outcome(**arguments) == f"{expected} 0"


def test_a_failure_does_not_hide_the_exception_of_a_checker():
    made = record(verdicts=[INVALID, RAISED])
    assert (made.grade, made.doubts, made.traceback) == ("invalid", ("checker-error",), ("model.py:3 in step",))
    assert "it raised" in made.warnings


@pytest.mark.parametrize(
    ("second", "problem"), [(3, "no recovery after the faults"), (None, "no service, even without")]
)
def test_a_missed_recovery_says_whether_a_fault_began(second, problem):
    assert record(faults=[("kill", second)], liveness=unserved(6)).sentence.startswith(problem)
