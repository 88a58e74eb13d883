"""Names of anomalies are true: a write that is gone is lost, one that others still find made a stale read."""

import pytest

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import by_name
from splitbrain.checkers.models.bank import bank
from splitbrain.checkers.models.versioned import versioned
from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.reports.counterexample.explain import explain

ALL = tuple(range(2))
MODELS = {"versioned": versioned(), "bank": bank(2, 10)}
UNDECIDED = "stale read or lost write"
ROWS = {
    "seen, then never again": ("register", UNDECIDED, "w1 w2 r2 r1 r1"),
    "found again": ("register", "stale read", "w1 w2 r1 r2"),
    "nobody looked again": ("register", UNDECIDED, "w1 w2 r2 r1 w3 r3"),
    "nobody looked again, and the value is written anew": ("register", UNDECIDED, "w1 w2 r2 r1 w2 r2"),
    "overwritten before anybody looked again": ("register", UNDECIDED, "w1 w2 r1 w3 r3"),
    "nobody ever found the only one": ("register", UNDECIDED, "w1 r0"),
}


def explain_violation(model: str, *rows: tuple[int, str, object, object]) -> tuple[Evidence, str]:
    """The evidence, and its sentence, for operations one after the other: process, f, input, answer ("!": refused)."""
    operations = tuple(
        Operation(
            index=place,
            process=process,
            f=f,
            key=None,
            input=given,  # type: ignore[arg-type]
            output=None if answer == "!" else answer,  # type: ignore[arg-type]
            outcome="fail" if answer == "!" else "ok",
            call=2 * place,
            return_=2 * place + 1,
            invoked=2 * place,
            completed=2 * place + 1,
        )
        for place, (process, f, given, answer) in enumerate(rows)
    )
    history = History(operations)
    verdict = linearizable(MODELS.get(model) or by_name(model)).check(history, Budget(seconds=None))
    return verdict.evidence[0], explain(verdict, history)[0]


@pytest.mark.parametrize("case", ROWS)
def test_lost_writes_and_stale_reads_are_distinguished(case: str) -> None:
    model, name, steps = ROWS[case]
    rows = [
        (place, "write", int(step[1]), None) if step[0] == "w" else (place, "read", None, int(step[1]) or None)
        for place, step in enumerate(steps.split())
    ]
    assert explain_violation(model, *rows)[0].anomaly == name


def test_an_append_after_a_lost_write_shows_the_expected_response() -> None:
    evidence, sentence = explain_violation("kv", (0, "append", "2 ", "2 "), (1, "append", "12 ", "12 "))
    assert evidence.anomaly == "lost write"
    assert evidence.answers == ('"2 12 "',)
    assert 'expected "2 12 " (already acknowledged: append of "2 "' in sentence


def test_an_old_version_is_a_stale_read_only_if_the_new_one_is_seen_later() -> None:
    late = (0, "put", (7, 0), True), (1, "get", None, (None, 0))
    assert explain_violation("versioned", *late, (1, "get", None, (7, 1)))[0].anomaly == "stale read"
    assert explain_violation("versioned", *late, (1, "get", None, (None, 0)))[0].anomaly == UNDECIDED


def test_a_gap_in_appends_is_a_loss_even_if_it_is_overwritten() -> None:
    writes = (0, "put", "1 ", None), (0, "append", "2 ", None), (0, "append", "3 ", None)
    later = (1, "get", None, "1 3 "), (0, "put", "5 ", None), (1, "get", None, "5 ")
    assert explain_violation("kv", *writes, *later)[0].anomaly == "lost write"


def test_a_witnessed_loss_outranks_an_earlier_stale_read() -> None:
    stale = (0, "write", 1, None), (1, "read", None, None), (1, "read", None, 1)
    assert explain_violation("cas-register", *stale)[0].anomaly == "stale read"
    evidence, _ = explain_violation("cas-register", *stale, (0, "write", 2, None), (1, "cas", (1, 3), True))
    assert (evidence.anomaly, evidence.culprit) == ("lost write", 4)


def test_a_failed_write_is_named_only_if_its_value_is_returned() -> None:
    assert explain_violation("stack", (0, "push", 7, "!"), (1, "pop", None, 7))[0].anomaly == "refused, yet visible"
    twice = (0, "push", 7, "!"), (0, "push", 7, None), (1, "pop", None, 7), (1, "pop", None, 7)
    assert explain_violation("stack", *twice)[0].anomaly != "refused, yet visible"
    evidence, _ = explain_violation("counter", (0, "inc", None, "!"), (0, "inc", None, 1), (1, "read", None, 2))
    assert (evidence.anomaly, evidence.suspects_failed_write, evidence.context) == ("not linearizable", True, {0})


def test_a_null_result_is_not_shown_as_ok() -> None:
    assert "returned null" in explain_violation("stack", (0, "push", 7, None), (1, "peek", None, None))[1]


def test_bank_anomalies_say_whether_money_vanished_or_appeared() -> None:
    assert (
        explain_violation("bank", (0, "transfer", (0, 1, 3), None), (1, "read", ALL, (7, 10)))[0].anomaly
        == "money vanished"
    )
    assert (
        explain_violation("bank", (0, "transfer", (0, 1, 3), None), (1, "read", ALL, (10, 13)))[0].anomaly
        == "money appeared"
    )


def test_both_owners_of_a_lock_are_shown() -> None:
    evidence, _ = explain_violation(
        "mutex", (0, "acquire", None, None), (1, "acquire", None, None), (0, "release", None, None)
    )
    assert (evidence.anomaly, {0, 1} <= {each.index for each in evidence.operations}) == ("two owners", True)


def test_a_failed_operation_is_not_blamed_for_a_lost_increment() -> None:
    evidence, _ = explain_violation("counter", (0, "add", -1, "!"), (1, "add", 1, None), (2, "read", None, 0))
    assert (evidence.anomaly, [each.index for each in evidence.operations]) == ("lost increment", [1, 2])


def test_a_type_mismatch_is_explained() -> None:
    _, sentence = explain_violation("register", (0, "write", 1, None), (1, "read", None, 1.0))
    assert sentence.endswith("but 1 was written: 1.0 has a different type")


def test_a_lock_that_was_acquired_twice_is_shown_where_that_first_happened() -> None:
    steps = [(0, "acquire", "!"), (1, "acquire", None), (1, "acquire", None), (1, "release", None)]
    later = [(2, "acquire", None), (2, "acquire", None)]
    evidence, _ = explain_violation("mutex", *((process, f, None, answer) for process, f, answer in (*steps, *later)))
    assert (evidence.anomaly, evidence.culprit) == ("acquired twice", 2)
    assert [each.index for each in evidence.operations] == [1, 2]
