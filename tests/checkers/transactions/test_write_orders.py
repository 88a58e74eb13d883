"""Registers: inferred orders of writes, versions of the database, and values that do not identify their writer."""

from pathlib import Path
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace
from oracles.every_order import Txn, history_of, is_serializable, tiny

from splitbrain import Budget, check
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.multi_register import multi_register
from splitbrain.checkers.transactions import (
    Anomaly,
    IsolationVerdict,
    isolation,
    judge,
    refutation,
    transactions_of,
)
from splitbrain.checkers.transactions.verification import is_confirmed
from splitbrain.errors import HistoryError
from splitbrain.histories.history import History
from splitbrain.histories.store import save


def concurrent(*txns: Any) -> list[Txn]:
    return [Txn(t, "ok", tuple(steps), t, 100 + t) for t, steps in enumerate(txns)]


def serial(*txns: Any) -> History:
    return history_of([Txn(t, "ok", tuple(steps), 2 * t, 2 * t + 1) for t, steps in enumerate(txns)])


def verdict_of(history: History) -> IsolationVerdict:
    return judge(transactions_of(history))


STALE = serial([("w", "x", 1)], [("w", "x", 2)], [("r", "x", 1)])


def test_a_stale_read_is_a_cycle_with_the_reason_for_the_order_of_writes() -> None:
    assert verdict_of(STALE).explain()[2:] == (
        "  T1 completed before T2 was invoked, so T1 comes before T2.",
        "  But T1 wrote 2 to x. T2 read the older value 1, which T3 wrote, so T2 comes before T1.",
        "  Why 1 is older than 2 in x: T3 completed before T1 was invoked, so T3 comes before T1.",
    )


def test_a_transaction_that_contradicts_itself_is_shown_with_its_steps_on_the_key() -> None:
    found = verdict_of(serial([("w", "x", 1), ("r", "y", None), ("r", "x", None)]))
    assert found.explain()[-1] == "  T1 wrote 1 to x, then read null from x."
    appends = [("append", "x", 1)], [("append", "x", 2)]
    lines = verdict_of(serial(*appends, [("r", "x", (1, 2)), ("r", "x", (2, 1))])).explain()
    assert lines[0] == "incompatible order: T1 read x as two lists, neither of which is a prefix of the other."


def test_long_transactions_are_shown_with_the_steps_that_matter() -> None:
    others = [("r", f"other{number}", None) for number in range(30)]
    text = check(serial([*others, ("w", "x", 1)], [("r", "x", None), *others])).explain()
    assert "other0" not in text
    assert text.count("steps on other keys omitted") == 2


def test_a_cycle_is_confirmed_only_with_its_proofs_and_for_a_level_that_forbids_it() -> None:
    found = verdict_of(STALE)
    (anomaly,) = found.anomalies.values()
    assert is_confirmed(found.transactions, anomaly, "strict-serializable")
    assert not is_confirmed(found.transactions, anomaly, "serializable")
    assert not is_confirmed(found.transactions, anomaly, "strong-read-committed")
    bare = replace(anomaly, reasons=tuple(replace(each, via=()) for each in anomaly.reasons))
    assert not is_confirmed(found.transactions, bare, "strict-serializable")


def test_a_violation_that_needs_both_orders_of_two_writes_is_found() -> None:
    writes = [("x", 1), ("x", 2), ("y", 1), ("y", 2)]
    writers = [[("w", k, v), ("w", f"{k}{v}", 1)] for k, v in writes]
    readers = [[("r", k, v), *(("r", f"{on}{w}", 1) for on, w in writes if on != k)] for k, v in writes]
    assert verdict_of(history_of(concurrent(*writers, *readers))).headline.endswith("isolation is violated (no order)")
    assert verdict_of(history_of(concurrent(*writers, *readers[1:]))).headline == "strict serializable holds"


def test_shuffled_transactions_agree_with_brute_force(share: float, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(refutation, "MAX_STEPS", 200)  # where there is an order, it uses all its steps
    random, verdicts = Random(1), set[str]()
    for _ in range(round(600 * share)):
        values: dict[str, list[int | None]] = {key: [None] for key in "abcd"}
        steps = []
        for t in range(1, 10):
            reads = [("r", key, random.choice(values[key][-2:])) for key in random.sample("abcd", random.randint(1, 2))]
            written = random.sample("abcd", random.randint(1, 2))
            steps.append([*(reads if t > 3 else ()), *(("w", key, t) for key in written)])
            for key in written:
                values[key].append(t)
        txns = concurrent(*random.sample(steps, len(steps)))
        found = {name: each.validity for name, each in verdict_of(history_of(txns)).levels.items()}
        assert found["serializable"] == ("valid" if is_serializable(txns) else "invalid"), txns
        given = transactions_of(history_of(txns))
        for level in ("snapshot-isolation", "serializable"):
            tangle = Anomaly("no order", tangle=tuple(range(6)), level=level)
            assert found[level] == "invalid" or not is_confirmed(given, tangle, level), txns
        verdicts.update(found.values())
    assert verdicts == {"valid", "invalid"}


@pytest.mark.parametrize(
    ("old", "new"),
    [(9, 10), ("9", "10"), (0.5, 1), ((1, 9), (2, 0)), ("2024-01-01T10:00:00+02:00", "2024-01-01T09:00:00Z")],
)
def test_versions_order_the_writes(old: Any, new: Any) -> None:
    def headline(first: Any, second: Any) -> str:
        reader = [("r", "x", 1, first), ("r", "y", 1)]
        return verdict_of(
            history_of(concurrent([("w", "x", 1)], [("w", "x", 2, second), ("w", "y", 1)], reader))
        ).headline

    assert headline(old, new).endswith("read atomic is violated (fractured read)")
    assert headline(new, old) == "strict serializable holds"
    with pytest.raises(HistoryError, match="cannot be ordered"):
        headline("0/16B3", new)


@pytest.mark.slow
@pytest.mark.parametrize("lists", [True, False])
def test_repeated_values_never_give_a_wrong_verdict(lists: bool, share: float) -> None:
    def folded(value: Any) -> Any:
        return tuple(map(folded, value)) if isinstance(value, tuple) else value and value % 2 + 1

    random = Random(2)
    for _ in range(round(1000 * share)):
        txns = [replace(t, steps=tuple((f, k, folded(v)) for f, k, v in t.steps)) for t in tiny(random, lists=lists)]
        if any(txn.outcome == "ok" for txn in txns):
            strict, plain = (isolation(each).check(history_of(txns), Budget()) for each in ("strict", "serializable"))
            assert strict.validity == ("valid" if is_serializable(txns, "strong-") else "invalid"), txns
            assert plain.validity != ("invalid" if is_serializable(txns) else "valid"), txns
            assert lists or plain.validity != "unknown", txns


@pytest.mark.parametrize(
    ("values", "read", "validity"),
    [
        ((1, 2), 2, "valid"),
        ((1, 1, 2), 1, "invalid"),
        ((1, 2, 1), 1, "valid"),
        ((1, None), None, "valid"),
        ((1, None), 1, "invalid"),
        (((1, 2), (3, 4)), (1, 2), "invalid"),
    ],
)
def test_files_with_unusual_values(values: Any, read: Any, validity: str, tmp_path: Path) -> None:
    save(serial(*([("w", "x", value)] for value in values), [("r", "x", read)]), tmp_path / "history.jsonl")
    assert check(tmp_path / "history.jsonl").validity == validity


def test_an_initial_value_needs_no_writer_but_does_not_come_back() -> None:
    steps = [("r", "x", 0)], [("w", "x", 1)]
    assert verdict_of(History(serial(*steps).operations, initial=0)).weakest_violated is None
    assert "stale read" in verdict_of(History(serial(*steps[::-1]).operations, initial=0)).headline


def test_equal_times_of_a_coarse_clock_order_only_within_a_process() -> None:
    tied = [replace(each, invoked=0, completed=0) for each in STALE.operations]
    assert verdict_of(History(tied, coarse=True)).weakest_violated is None
    assert "stale read" in verdict_of(History([replace(each, process=0) for each in tied], coarse=True)).headline


def test_a_spent_budget_ends_the_search() -> None:
    verdict = isolation().check(STALE, Budget(seconds=0))
    assert verdict.validity == "unknown"
    assert "ran out of time" in verdict.reason


@pytest.mark.slow
@pytest.mark.parametrize("initial", [None, 0])
def test_strict_verdicts_equal_those_of_the_multi_register_model(initial: int | None, share: float) -> None:
    """Values are deletes, repetitions, lists and the initial value. The model gets that from a first transaction."""
    random, model = Random(3), multi_register()
    first = Txn(99, "ok", tuple(("w", key, initial) for key in "xyz"), -2, -1)
    for _ in range(round(1500 * share)):
        values: dict[Any, Any] = {n: random.choice((n, n, n, None, 0, 1, (1, n), "", True)) for n in range(20)}
        values[None] = initial
        txns = [replace(t, steps=tuple((f, k, values[v]) for f, k, v in t.steps)) for t in tiny(random, lists=False)]
        if any(txn.outcome == "ok" for txn in txns):
            expected = linearizable(model).check(history_of([first, *txns]), Budget())
            assert check(History(history_of(txns).operations, initial=initial)).validity == expected.validity, txns


def test_a_response_may_have_only_the_reads(tmp_path: Path) -> None:
    first, second = serial([("r", "x", None), ("append", "x", 1)], [("r", "x", (1,))]).operations
    for output, validity in (((("r", "x", None),), "valid"), (None, "unknown")):
        save(History([replace(first, output=output), second]), tmp_path / "history.jsonl")
        assert check(tmp_path / "history.jsonl").validity == validity


@pytest.mark.parametrize(("outcome", "validity"), [("fail", "valid"), ("info", "valid"), ("ok", "invalid")])
def test_read_uncommitted_allows_an_append_that_is_rolled_back(outcome: Any, validity: str) -> None:
    appends = ([("append", "x", element), ("append", "y", element)] for element in (1, 2))
    first, *rest = concurrent(*appends, [("r", "x", (1, 2))], [("r", "y", (2, 1))])
    history = history_of([replace(first, outcome=outcome), *rest])
    assert isolation("read-uncommitted").check(history, Budget()).validity == validity
    assert isolation("read-committed").check(history, Budget()).validity == "invalid"


@pytest.mark.parametrize(("longest", "validity"), [((1, 2), "valid"), ((2, 1), "invalid")])
def test_read_uncommitted_takes_the_order_of_writes_from_the_longest_read(longest: Any, validity: str) -> None:
    appends = ([("append", "x", element), ("append", "y", element)] for element in (1, 2))
    reads = [("r", "x", longest[1:])], [("r", "x", longest), ("r", "y", (1, 2))]
    assert isolation("read-uncommitted").check(history_of(concurrent(*appends, *reads)), Budget()).validity == validity


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize(
    ("result", "anomalies"),
    [
        ((99,), ["value nobody wrote"]),
        (99, ["value nobody wrote"]),
        ((1, 2, 99), ["value nobody wrote"]),
        ((1, 1), ["duplicate elements"]),
        ((4, 4), ["duplicate elements"]),
        ((4,), []),
    ],
)
def test_read_uncommitted_checks_the_elements_of_every_read(result: Any, anomalies: list[str], is_first: bool) -> None:
    reads = [[("r", "x", result)], [("r", "x", (1, 2, 3))]]
    appends = [("append", "x", element) for element in (1, 2, 3)]
    aborted, *rest = concurrent([("append", "x", 4)], appends, *(reads if is_first else reads[::-1]))
    verdict = isolation("read-uncommitted").check(history_of([replace(aborted, outcome="fail"), *rest]), Budget())
    assert verdict.validity == ("invalid" if anomalies else "valid")
    assert {*anomalies} <= {finding["anomaly"] for finding in verdict.details["findings"]}


def test_a_long_dirty_read_does_not_hide_a_dirty_write() -> None:
    aborted, *rest = concurrent(
        [("append", "x", element) for element in (7, 8, 9)],
        [("r", "x", (7, 8, 9))],
        *([("append", "x", element), ("append", "y", element)] for element in (1, 2)),
        [("r", "x", (1, 2)), ("r", "y", (2, 1))],
    )
    history = history_of([replace(aborted, outcome="fail"), *rest])
    assert isolation("read-uncommitted").check(history, Budget()).validity == "invalid"
