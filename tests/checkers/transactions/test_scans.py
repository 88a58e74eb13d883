"""Deletes, scans and predicates: their verdicts against a search through every order, their names, and bad input."""

from collections import Counter
from pathlib import Path
from random import Random
from typing import Any

import pytest
from compare_scans import compare
from msgspec.structs import replace
from oracles.every_order import NEVER, Txn, history_of
from oracles.every_scan import is_serializable, shuffled

from splitbrain import check
from splitbrain.checkers.transactions import EVERY, IsolationVerdict, judge, scans, transactions_of
from splitbrain.checkers.transactions.verification import is_confirmed
from splitbrain.errors import InvalidResponseError, OperationError
from splitbrain.histories.history import History
from splitbrain.histories.store import save
from splitbrain.histories.transactions.predicates import meets, parse

EMPTY = "scan", (0, 10), ()


def concurrent(*txns: Any) -> History:
    return history_of([Txn(t, "ok", tuple(steps), t, 100 + t) for t, steps in enumerate(txns)])


def serial(*txns: Any) -> History:
    return history_of([Txn(t, "ok", tuple(steps), 2 * t, 2 * t + 1) for t, steps in enumerate(txns)])


def verdict_of(history: History) -> IsolationVerdict:
    return judge(transactions_of(history))


@pytest.mark.sample
def test_levels_agree_with_brute_force(share: float) -> None:
    count = round(4000 * share)
    found = compare(0, count)
    assert found["unknown"] <= count / 100
    assert min(found["valid"], found["invalid"]) > count / 2


@pytest.mark.slow
def test_shuffled_transactions_need_guesses_to_be_reversed(share: float) -> None:
    random, found = Random(1), Counter[str]()
    for _ in range(round(600 * share)):
        txns = shuffled(random, 8)
        verdict = judge(transactions_of(history_of(txns)), ("serializable",))
        validity = verdict.levels["serializable"].validity
        assert validity == ("valid" if is_serializable(txns, {}) else "invalid"), txns
        found[validity] += 1
        verdict.explain()
    assert min(found["valid"], found["invalid"]) > 60 * share


def test_two_inserts_into_an_empty_range_separate_repeatable_read_from_serializable() -> None:
    found = verdict_of(concurrent([EMPTY, ("w-if-empty", 1, 1)], [EMPTY, ("w-if-empty", 2, 1)]))
    assert found.headline == (
        "strong snapshot isolation and repeatable read (PL-2.99) hold; "
        "serializable is violated (write skew through a range)"
    )
    assert [*found.anomalies] == ["G2"]


def test_a_conditional_write_is_skipped_after_a_nonempty_scan() -> None:
    steps = [("w", 1, 1)], [("scan", (0, 10), ((1, 1),)), ("w-if-empty", 2, 1)]
    assert check(serial(*steps, [("r", 2, None)])).validity == "valid"
    assert check(serial(*steps, [("r", 2, 1)])).validity == "invalid"


def test_a_range_ends_before_its_upper_bound() -> None:
    assert check(serial([("w", 10, 1)], [EMPTY])).validity == "valid"
    assert check(serial([("w", 0, 1)], [EMPTY])).validity == "invalid"
    assert check(serial([("w", "ab", 1)], [("scan", "a", "b", ())])).validity == "invalid"


def test_a_delete_that_found_nothing_is_a_read() -> None:
    assert check(serial([("w", 1, 1)], [("delete", 1, False)])).validity == "invalid"
    assert check(serial([("delete", 1, False)], [("w", 1, 1)], [("delete", 1, True)], [EMPTY])).validity == "valid"


def test_a_delete_without_a_response_may_explain_an_absence() -> None:
    steps: Any = (("w", 1, 1),), (("delete", 1, None),), (EMPTY,)
    write, delete, scan = (Txn(t, "ok", each, 2 * t, 2 * t + 1) for t, each in enumerate(steps))
    assert check(history_of([write, replace(delete, outcome="info", end=NEVER), scan])).validity == "valid"
    assert check(history_of([write, replace(delete, outcome="fail"), scan])).validity == "invalid"


def test_each_delete_that_would_explain_a_missing_row_is_ruled_out() -> None:
    found = verdict_of(serial([("delete", 1, None)], [("w", 1, 5)], [EMPTY], [("delete", 1, None)]))
    assert found.weakest_violated == "strong-snapshot-isolation"
    lines = found.explain()
    assert [line.strip() for line in lines if "deleted" in line] == [
        "T3 deleted key 1, but before T1:",
        "T4 deleted key 1, but too late for T2:",
    ]
    (anomaly,) = found.anomalies.values()
    fewer = replace(anomaly, reasons=tuple(replace(each, rivals=each.rivals[1:]) for each in anomaly.reasons))
    assert is_confirmed(found.transactions, anomaly, "strict-serializable")
    assert not is_confirmed(found.transactions, fewer, "strict-serializable")


def test_a_missing_row_is_found_among_hundreds_of_deletes() -> None:
    rounds = [each for value in range(300) for each in ([("w", 1, value)], [("delete", 1, None)], [EMPTY])]
    assert check(serial(*rounds)).validity == "valid"
    verdict = check(serial(*rounds[:451], [EMPTY], *rounds[451:]))
    assert verdict.validity == "invalid"
    assert "297 more such writes are too early or too late as well" in verdict.explain()


def test_a_level_without_a_search_of_its_own_changes_the_reads_that_an_anomaly_needs() -> None:
    """Each reader has seen an insert, and so the delete that followed it, although both returned later."""
    rounds = [
        ([("w", k, 1), ("w", -k, 1)], [("delete", k, None)], [("r", -k, 1), ("r", k, None)]) for k in range(1, 12)
    ]
    history = concurrent(*(steps for each in rounds for steps in each))
    assert judge(transactions_of(history), ("causal",)).strongest == "causal"


def test_values_may_repeat_beside_deletes() -> None:
    again = [("w", 1, 5)], [("delete", 1, None)], [("w", 1, 5)]
    assert check(serial(*again, [("r", 1, 5)]), level="serializable").validity == "valid"
    assert check(serial(*again[:2], [("r", 1, 5)], again[2])).validity == "invalid"


def test_true_and_one_are_two_keys() -> None:
    assert check(serial([("w", 1, 5)], [("delete", True, None)], [("r", 1, None)])).validity == "invalid"


def test_scans_read_lists() -> None:
    appends = [("append", 1, 1)], [("append", 1, 2)]
    assert check(serial(*appends, [("scan", None, ((1, (1, 2)),))])).validity == "valid"
    assert check(serial(*appends, [("scan", None, ((1, (1,)),))])).validity == "invalid"


def test_an_aborted_delete_that_is_seen_is_allowed_only_at_read_uncommitted() -> None:
    txns = [Txn(0, "fail", (("delete", "x", None),), 0, 1), Txn(1, "ok", (("r", "x", None),), 2, 3)]
    found = judge(transactions_of(History(history_of(txns).operations, initial=7)), EVERY)
    assert (found.strongest, [*found.anomalies]) == ("read-uncommitted", ["G1a"])


@pytest.mark.parametrize(
    ("where", "value", "reason"),
    [
        ("value like 'a%'", "a", "the predicate \"value like 'a%'\" of operation 1 is not checked"),
        ("value > 1 or value < 0", 5, "is not checked"),
        ("value > 'a'", "b", 'a predicate is not checked on the value "b"'),
        ("value = 5", "5", 'a predicate is not checked on the value "5"'),
    ],
)
def test_a_predicate_that_cannot_be_evaluated_is_named_and_no_pass(where: str, value: Any, reason: str) -> None:
    verdict = check(serial([("w", 1, value)], [("scan", (None, None, where), ())]))
    assert verdict.validity == "unknown"
    assert reason in verdict.reason
    assert check(serial([("w", 1, value)], [("scan", (None, None, where), ((2, 5),))])).validity == "invalid"


@pytest.mark.parametrize(
    ("text", "matching"),
    [
        ("value % 3 = -1", [-4, -1]),
        ("VALUE between -1 AND 2 and value <> 0", [-1, 1, 2]),
        ("v in (1, 2.0,7)", [1, 2]),
        ("value>=3", [3, 4]),
    ],
)
def test_predicates_follow_sql_semantics(text: str, matching: list[int]) -> None:
    predicate = parse(text)
    assert predicate
    assert [each for each in range(-4, 5) if meets(predicate.of_value, each)] == matching


def test_too_many_scanned_keys_are_named_and_no_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scans, "MAX_COVERED_KEYS", 1)
    verdict = check(serial([EMPTY], [EMPTY], [("w", 1, 1)]))
    assert (verdict.validity, "absent keys are not checked" in verdict.reason) == ("unknown", True)


@pytest.mark.parametrize(
    ("steps", "error", "words"),
    [
        ([("scan", (0, 10), ((10, 1),))], InvalidResponseError, "outside its range"),
        ([("scan", (0, 10), (1, 2))], InvalidResponseError, r"\[key, value\] pairs"),
        ([("scan", 3, ())], OperationError, "a scan is"),
        ([("w-if-empty", 1, 1)], OperationError, "must follow a scan"),
        ([EMPTY, ("w-if-empty", 1, 1), ("w", 2, 1)], OperationError, "the only write"),
    ],
)
def test_bad_steps_are_refused(steps: Any, error: type[Exception], words: str) -> None:
    with pytest.raises(error, match=words):
        check(serial(steps), level="serializable")


@pytest.mark.parametrize(
    ("bounds", "rows", "words"),
    [
        ((0, 10), ((1, 1), (1, 1)), "got key 1 twice from one scan"),
        ((0, 10, "value > 5"), ((1, 1),), "got key 1 from a scan whose predicate excludes this row"),
        ((None, None, "key > 5"), ((1, 1),), "got key 1 from a scan whose predicate excludes this row"),
    ],
)
@pytest.mark.parametrize("level", ["read-uncommitted", "adya-repeatable-read", "strict-serializable"])
def test_rows_that_no_scan_can_return_are_a_violation(bounds: Any, rows: Any, words: str, level: str) -> None:
    assert words in check(serial([("w", 1, 1)], [("scan", bounds, rows)]), level=level).explain()


def test_a_row_that_exists_was_written_and_meets_its_predicate() -> None:
    writes = [("w", 1, 5)], [("w", 1, 6)]
    assert check(serial(*writes, [("exists", 1, "value > 5")])).validity == "valid"
    assert check(serial(*writes, [("exists", 1, "value < 6")])).validity == "invalid"
    assert "found a row of key 1 that no write explains" in check(serial(*writes, [("exists", 1, "v > 6")])).explain()
    assert check(serial(*writes, [("delete", 1, None)], [("exists", 1, None)])).validity == "invalid"
    assert "initial=" in check(serial([("exists", 1, None), ("w", 1, 5)])).reason


@pytest.mark.parametrize(("seen", "validity"), [(((1, 1),), "valid"), (((1, 1), (2, 1)), "invalid")])
def test_a_conditional_write_that_is_seen_has_found_its_range_empty(seen: Any, validity: str) -> None:
    first, second = ((EMPTY, ("w-if-empty", key, 1)) for key in (1, 2))
    txns = [Txn(0, "ok", first, 0, 2), Txn(1, "info", second, 1, NEVER), Txn(2, "ok", (("scan", (0, 10), seen),), 3, 4)]
    assert check(history_of(txns)).validity == validity


@pytest.mark.parametrize("name", ["history.jsonl", "history.edn"])
def test_files_keep_scans_and_deletes(name: str, tmp_path: Path) -> None:
    save(serial([("w", 1, 1)], [("delete", 1, True)], [("scan", (0, None), ((1, 1),))]), tmp_path / name)
    assert "T1 deleted key 1. T2 read the older value 1" in check(tmp_path / name).explain()
