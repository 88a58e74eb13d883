"""Counts, and what makes a history vacuous."""

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.stats import MIN_INVOCATIONS, count, errors_suffix, inconclusive_reason, stats
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Outcome


def history(*operations: tuple[str, Outcome]) -> History:
    return History(
        tuple(
            Operation(
                index=index, process=index, f=f, outcome=outcome, call=2 * index, return_=2 * index + 1, invoked=0
            )
            for index, (f, outcome) in enumerate(operations)
        )
    )


def test_counts_by_function_and_outcome() -> None:
    counts = count(history(("write", "ok"), ("read", "info"), ("write", "fail"), ("write", "ok")))
    assert counts == {
        "read": {"invoked": 1, "ok": 0, "fail": 0, "info": 1},
        "write": {"invoked": 3, "ok": 2, "fail": 1, "info": 0},
    }
    assert list(counts) == ["read", "write"]


def test_a_history_without_successes_is_inconclusive() -> None:
    assert inconclusive_reason(history()) == "none of the 0 operations was ok"
    assert inconclusive_reason(history(("read", "info"), ("write", "fail"))) == "none of the 2 operations was ok"


def test_inconclusive_reason_quotes_the_most_common_errors() -> None:
    """Clients that ask at a wrong port should not have to be looked for."""
    told = ["no answer", *["no connection: port 7001"] * 2, None]
    operations = history(("read", "fail"), ("read", "fail"), ("read", "info"), ("read", "info")).operations
    refused = History(replace(op, error=error) for op, error in zip(operations, told, strict=True))
    errors = 'errors: 2 × "no connection: port 7001", 1 × "no answer"'
    assert inconclusive_reason(refused) == f"none of the 4 operations was ok; {errors}"


def test_the_three_commonest_errors_are_named_if_a_tenth_of_the_operations_failed() -> None:
    told = [*(f"no response within 1.00{n} s" for n in range(5)), *["HTTP 503"] * 3, *["HTTP 429"] * 2, "rare"]
    failed = [replace(history(("read", "fail")).operations[0], error=error) for error in told]
    ok = history(("read", "ok")).operations
    errors = '; errors: 5 × "no response within … s", 3 × "HTTP 503", 2 × "HTTP 429"'
    assert errors_suffix([*failed, *ok * 99]) == errors
    assert errors_suffix([*failed, *ok * 100]) == ""


def test_a_function_that_never_succeeds_is_inconclusive_once_it_was_tried_often() -> None:
    often: list[tuple[str, Outcome]] = [("cas", "fail")] * MIN_INVOCATIONS
    assert (
        inconclusive_reason(history(("read", "ok"), *often)) == f"none of the {MIN_INVOCATIONS} operations cas was ok"
    )
    assert inconclusive_reason(history(("read", "ok"), *often[1:])) is None
    assert inconclusive_reason(history(("read", "ok"), ("cas", "ok"), *often)) is None


def test_stats_checker_is_unknown_without_successes() -> None:
    assert stats.check(history(("read", "ok")), Budget()).validity is Validity.VALID
    verdict = stats.check(history(("read", "info")), Budget())
    assert verdict.validity is Validity.UNKNOWN
    assert verdict.reason == "none of the 1 operations was ok"
