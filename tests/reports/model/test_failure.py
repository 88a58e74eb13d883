"""The two relations between failures, and their names."""

import pytest
from msgspec.structs import replace

from splitbrain.reports.model.failure import Failure, inner_failures
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.record import Crash, Finding

KEY_ERROR = Origin("crash", error="KeyError", file="store.py", function="Server.load", line=4, statement="log[index]")


def anomaly(name: str, checker: str = "linearizable", operation: str = "get") -> Failure:
    return Failure("answer", Origin(checker, name), name, 0, "", anomaly=name, operation=operation)


def crash(origin: Origin | None, sentence: str = "") -> Failure:
    return next(inner_failures([Crash(node="s1", sentence=sentence, time=0, origin=origin)], []))


def finding(sentence: str, name: str = "healthy", **fields: object) -> Failure:
    return next(inner_failures([], [Finding(monitor=name, sentence=sentence, node="s1", time=0, **fields)]))


def liveness(reason: str) -> Failure:
    return Failure("liveness", Origin("liveness", reason), "liveness", 0, "")


SAME, RELATED, IN_RACE, OTHER = (True, True, True), (False, True, True), (False, False, True), (False, False, False)


@pytest.mark.parametrize(
    ("one", "other", "relations"),
    [
        (anomaly("stale read"), anomaly("stale read", operation="cas"), SAME),
        (anomaly("stale read"), anomaly("lost write"), RELATED),
        (anomaly("stale read"), anomaly("dirty read"), IN_RACE),
        (anomaly("stale read"), anomaly("stale read", "sequential"), OTHER),
        (anomaly("stale read"), crash(KEY_ERROR), OTHER),
        (crash(KEY_ERROR, "no key x"), crash(KEY_ERROR, "other words"), SAME),
        (crash(KEY_ERROR), crash(replace(KEY_ERROR, line=9)), OTHER),
        (crash(KEY_ERROR), crash(replace(KEY_ERROR, function="Server.save")), OTHER),
        (crash(KEY_ERROR), crash(replace(KEY_ERROR, error="IndexError")), OTHER),
        (crash(Origin("crash", error="SIGSEGV")), crash(Origin("crash", error="SIGABRT")), OTHER),
        (crash(Origin("crash", error="SIGSEGV")), crash(None, "s1 ended by itself, with code -11: get x"), SAME),
        (finding("s1 lost entry 3"), finding("s2 lost entry 14"), SAME),
        (finding("s1 lost an entry"), finding("s1 voted twice"), OTHER),
        (finding("s1 lost an entry"), finding("s1 lost an entry", "durable"), OTHER),
        (finding("x is gone", reason="lost"), finding("y has vanished", reason="lost"), SAME),
        (finding("it is wrong", reason="lost"), finding("it is wrong", reason="doubled"), OTHER),
        (finding("with x", is_assertion=True), finding("with y", is_assertion=True), SAME),
        (finding("order 3 is unpaid", is_check=True), finding("order 7 is unpaid", is_check=True), SAME),
        (finding("order 3 is unpaid", is_check=True), finding("nothing was found", is_check=True), RELATED),
        (liveness("get"), liveness("get"), SAME),
        (liveness("get"), liveness("put"), RELATED),
    ],
)
def test_same_and_related_failures_are_recognized_symmetrically(
    one: Failure, other: Failure, relations: tuple[bool, bool, bool]
) -> None:
    for first, second in ((one, other), (other, one)):
        assert (first.is_same(second), first.is_related(second), first.is_related(second, in_race=True)) == relations
    assert not one.is_same(None)
    assert not one.is_related(None)


def test_a_moved_line_is_the_same_bug_in_the_next_campaign_and_another_statement_is_not() -> None:
    assert replace(KEY_ERROR, line=40).across_versions == KEY_ERROR.across_versions
    assert replace(KEY_ERROR, statement="votes[term]").across_versions != KEY_ERROR.across_versions


def test_failure_names() -> None:
    assert crash(KEY_ERROR).name == "crash: KeyError in Server.load"
    assert crash(Origin("crash", "panic: bad entry …", "exit code 2")).name == "crash: exit code 2: panic: bad entry"
    assert finding("too early").name == "healthy"
