"""The rule that decides a run, with a row for each of its clauses."""

import pytest

from splitbrain.bench.checking.decision import Decision, Explanation, Observed, decide
from splitbrain.reports.model.reason_codes import InconclusiveReason

UNLUCKY = InconclusiveReason("the kill missed", "no-fault-effect", "inert")
FEW = InconclusiveReason("2 of 90 succeeded", "few-successes", "vacuous")
STOPPED = InconclusiveReason("it stopped serving", "stopped-serving", "vacuous")
INVENTED = InconclusiveReason("the moon was full", "full-moon", "vacuous")
UNCODED = InconclusiveReason("a check did not finish")


def lease(**known):
    return Explanation("skipped-time", "declare expiry", **known)


def watchdog(**known):
    return Explanation("disk-stall-exit", "declare watchdog", **known)


def violation(*explanations):
    return Observed("x is stale", "stale read", explanations=explanations)


def crash(*explanations, is_bug_signal=False):
    return Observed("n1 exited", "crash", is_crash=True, is_bug_signal=is_bug_signal, explanations=explanations)


def inconclusive(reason):
    return Decision(reason.grade, reason.sentence, reason.code)


VALID = Decision("valid")
INVALID = Decision("invalid", "x is stale")
CRASHED = Decision("crashed", "n1 exited")
UNCONFIRMED = Decision("unknown", "declare expiry", "skipped-time", "stale read")

FAILURES = {
    "nothing observed": ([], VALID),
    "a violation": ([violation()], INVALID),
    "a crash": ([crash()], CRASHED),
    "two failures": ([violation(), crash()], Decision("crashed", "x is stale (and 1 more violation)")),
    "three failures": ([violation()] * 3, Decision("invalid", "x is stale (and 2 more violations)")),
    "no declaration": ([violation(lease())], UNCONFIRMED),
    "a declared limit": ([violation(lease(is_declared=True))], VALID),
    "a denied limit": ([violation(lease(is_declared=False))], INVALID),
    "a clean refusal": ([violation(lease(is_refusal=True))], VALID),
    "a refusal of a denied limit": ([violation(lease(is_refusal=True, is_declared=False))], INVALID),
    "ruled out by a control run": ([violation(lease(is_required=False))], INVALID),
    "declared, but ruled out": ([violation(lease(is_declared=True, is_required=False))], INVALID),
    "one of two limits is left": ([violation(watchdog(is_declared=False), lease())], UNCONFIRMED),
    "the first of two limits is asked about": ([violation(lease(), watchdog())], UNCONFIRMED),
    "one of two limits is declared": ([violation(lease(), watchdog(is_declared=True))], VALID),
    "a bug signal": ([crash(lease(), is_bug_signal=True)], CRASHED),
    "a bug signal despite a declaration": ([crash(lease(is_declared=True), is_bug_signal=True)], CRASHED),
    "a bug signal after corruption": (
        [crash(Explanation(is_declared=True, covers_bug_signals=True), is_bug_signal=True)],
        VALID,
    ),
    "an ignored crash hides no violation": ([crash(watchdog(is_declared=True)), violation()], INVALID),
    "an unconfirmed crash hides no violation": ([crash(watchdog()), violation()], INVALID),
    "an ignored crash hides no unconfirmed one": ([crash(watchdog(is_declared=True)), violation(lease())], UNCONFIRMED),
    "the first unconfirmed failure is named": ([violation(lease()), crash(watchdog())], UNCONFIRMED),
}


@pytest.mark.parametrize(("observed", "decision"), FAILURES.values(), ids=FAILURES)
def test_failures(observed, decision):
    assert decide(observed) == decision


@pytest.mark.parametrize(
    ("reasons", "reported"),
    [
        ([UNLUCKY], UNLUCKY),
        ([INVENTED], INVENTED),
        ([UNLUCKY, FEW], FEW),
        ([FEW, STOPPED], FEW),
        ([STOPPED, FEW], STOPPED),
        ([UNLUCKY, STOPPED, INVENTED], INVENTED),
        ([FEW, UNCODED, INVENTED], UNCODED),
    ],
)
def test_the_least_tolerated_reason_is_reported(reasons, reported):
    assert decide([], reasons) == inconclusive(reported)


@pytest.mark.parametrize(
    ("observed", "interrupted", "decision"),
    [
        ([violation()], "Ctrl-C", INVALID),
        ([violation(lease())], "Ctrl-C", Decision("interrupted", "Ctrl-C")),
        ([violation(lease())], "", UNCONFIRMED),
        ([violation(lease(is_declared=True))], "", inconclusive(INVENTED)),
    ],
)
def test_the_order_of_the_clauses(observed, interrupted, decision):
    assert decide(observed, [INVENTED], interrupted) == decision
