"""Each rule that confirms a transaction anomaly: a true claim, and changes that each break one rule.

In `w x 1, r y nil | fail: a z 2`, bars separate transactions, which run one after the other in separate sessions.
"""

from ast import literal_eval
from typing import Any

import pytest
from msgspec.structs import replace
from oracles.every_order import NEVER, Txn, history_of

from splitbrain.checkers.transactions import Anomaly, judge, transactions_of
from splitbrain.checkers.transactions.anomalies import Reason
from splitbrain.checkers.transactions.levels import MONOTONIC
from splitbrain.checkers.transactions.refutation import is_refuted
from splitbrain.checkers.transactions.verification import _forbids, _RecordedSteps, is_confirmed
from splitbrain.histories.transactions.columns import Transactions
from splitbrain.histories.transactions.problems import Problem


def step(text: str) -> Any:
    f, key, *values = text.split()
    return "append" if f == "a" else f, key, *(None if each == "nil" else literal_eval(each) for each in values)


def parse(text: str, sessions: int = 100) -> Transactions:
    txns = []
    for t, part in enumerate(text.split(" | ")):
        outcome, _, steps = part.rpartition(": ")
        end = NEVER if outcome == "info" else 2 * t + 1
        txns.append(Txn(t % sessions, outcome or "ok", tuple(map(step, steps.split(", "))), 2 * t, end))
    return transactions_of(history_of(txns))


def earlier(before: int, after: int) -> tuple[Reason]:
    return (Reason(before, after, "realtime"),)


@pytest.mark.parametrize(
    ("kinds", "forbidding", "allowing"),
    [
        ("wr process", "strong-session-serializable", "serializable"),
        ("wr realtime", "strict-serializable", "strong-session-serializable"),
        ("rw rw", "serializable", "snapshot-isolation"),
        ("rw rw", "serializable", "causal"),
        ("ww rw", "snapshot-isolation", "causal"),
        ("wr wr rw", "causal", "read-atomic"),
        ("wr rw", "read-atomic", "read-committed"),
    ],
)
def test_the_level_must_forbid_the_cycle(kinds: str, forbidding: str, allowing: str) -> None:
    assert _forbids(forbidding, kinds.split())
    assert not _forbids(allowing, kinds.split())


@pytest.mark.parametrize(
    ("history", "reason", "changes"),
    [
        ("w x 1 | w x 2", Reason(0, 1, "realtime"), [{"before": 1, "after": 0}, {"kind": "process"}]),
        ("w x 1 | r x 1 | w x 2", Reason(0, 1, "wr", "x", 1), [{"before": 2}, {"after": 2}]),
        ("r x () | a x 1 | r x (1,)", Reason(0, 1, "rw", "x", None, 1), [{"before": 2}, {"after": 2}]),
        ("r x nil | w x 1 | r x 1", Reason(0, 1, "rw", "x", None, 1), [{"before": 2}]),
        (
            "w x 1 | r x 1 | r x 1, w x 2 | w x 3, r x 1 | r x 2, w x 4",
            Reason(1, 2, "rw", "x", 1, 2),
            [{"after": 3, "later": 3}, {"after": 4, "later": 4}],
        ),
        (
            "w y 1 | w x 1 | w x 2 | r x 1",
            Reason(3, 2, "rw", "x", 1, 2, via=earlier(1, 2)),
            [{"via": via} for via in ((), earlier(0, 2), earlier(1, 3), earlier(1, 3) + earlier(3, 2))],
        ),
        (
            "w y 1 | w x 1 | w x 2",
            Reason(1, 2, "ww", "x", 1, 2, via=earlier(1, 2)),
            [{"value": 7}, {"via": earlier(0, 2)}],
        ),
        (
            "w x 1 | w x 2 | r x 2 | r x 1",
            Reason(0, 1, "ww", "x", 1, 2, witness=2, via=earlier(0, 2)),
            [{"value": 7}, {"via": earlier(0, 1)}, {"witness": 3, "via": earlier(0, 3)}],
        ),
        (
            "a x 1 | a x 2 | r x (2,1) | r x () | r x (1,2)",
            Reason(0, 1, "ww", "x", 1, 2, witness=4),
            [{"before": 3}, {"witness": 2}, {"witness": 3}, {"witness": -1}],
        ),
        ("w x 1 20 | w x 2 30 | w x 3", Reason(0, 1, "ww", "x", 1, 2, versions=(20, 30)), [{"before": 2, "value": 3}]),
        (
            "w x 1 20 | w x 2 30 | w x 3 10 | w x 4",
            Reason(0, 1, "ww", "x", 1, 2, versions=(20, 30)),
            [{"before": 2}, {"after": 2, "later": 3}, {"after": 3, "later": 4}, {"kind": "rw"}],
        ),
    ],
)
def test_a_dependency_must_be_recorded(history: str, reason: Reason, changes: list[dict[str, Any]]) -> None:
    steps = _RecordedSteps(parse(history))
    assert steps.proves(reason)
    assert not [change for change in changes if steps.proves(replace(reason, **change))]


def test_a_cycle_must_be_closed_and_committed() -> None:
    history = "w x 1 | r x nil | r x 1, w y 1"
    cycle = Anomaly("", reasons=(*earlier(0, 1), Reason(1, 0, "rw", "x", None, 1)))

    def confirms(text: str, level: str = "strict-serializable", **changed: Any) -> bool:
        return is_confirmed(parse(text), replace(cycle, **changed), level)

    assert confirms(history)
    assert not confirms(history, "serializable")
    assert not confirms(history.replace("nil", "1"))
    assert not confirms(history, reasons=())
    assert not confirms(history, reasons=earlier(0, 1) + earlier(1, 2))
    assert not confirms(f"fail: {history}", seen=((0, 2),))
    assert _RecordedSteps(parse(f"info: {history}")).happened(0, {0: 2})
    assert not _RecordedSteps(parse(f"info: {history}")).happened(0, {0: 1})
    assert not _RecordedSteps(parse(f"info: {history}")).happened(0, {})


def test_a_monotonic_view_is_violated_only_after_the_writer_was_seen() -> None:
    cycle = Anomaly("", reasons=(Reason(0, 1, "wr", "x", 1), Reason(1, 0, "rw", "y", None, 1)))
    assert is_confirmed(parse("w x 1, w y 1 | r x 1, r y nil"), cycle, MONOTONIC)
    assert not is_confirmed(parse("w x 1, w y 1 | r y nil, r x 1, r z nil"), cycle, MONOTONIC)


def test_each_delete_that_explains_a_read_must_be_ruled_out() -> None:
    given = parse("delete x nil | w x 5 | r x nil | delete x nil")
    (anomaly,) = judge(given).anomalies.values()
    (reason,) = (each for each in anomaly.reasons if each.rivals)
    shows = _RecordedSteps(given).proves
    assert shows(replace(reason, rivals=(earlier(0, 1), earlier(2, 3))))
    assert not shows(replace(reason, rivals=(earlier(0, 2), earlier(2, 3))))
    assert not shows(replace(reason, rivals=(earlier(0, 1), earlier(1, 3))))
    explaining = replace(reason, after=3, later=given.steps_of(3)[0][2], rivals=(earlier(0, 3), earlier(2, 3)))
    assert not shows(explaining)


@pytest.mark.parametrize(
    ("problem", "history", "innocent"),
    [
        (Problem.UNWRITTEN, "r x 1 | w x 2", ["r x 1 | w x 1", "r x 2 | w x 2", "fail: r x 1 | w x 2"]),
        (Problem.DUPLICATE, "r x (1,1) | a x 1", ["r x (1,) | a x 1"]),
        (Problem.INCOMPATIBLE, "r x (1,2) | r x (2,) | a x 1", ["r x (1,2) | r x (1,) | a x 1"]),
        (Problem.ABORTED, "r x 1 | fail: w x 1", ["r x 2 | fail: w x 1", "r x 1 | info: w x 1", "r x 1 | fail: w x 2"]),
        (Problem.INTERMEDIATE, "r x (1,) | a x 1, a x 2", ["r x (1,) | a x 1", "r x (1,2) | a x 1, a x 2"]),
        (Problem.MISPLACED, "a x 1, a x 2 | r x (2,1)", ["a x 1, a x 2 | r x (3,1,2)"]),
        (Problem.FUTURE, "r x 1, w x 1", ["w x 1, r x 1"]),
        (Problem.INTERNAL, "a x 1, r x (2,)", ["a x 1, r x (2,1)"]),
        (Problem.INTERNAL, "r x 1, r x 2", ["r x 1, r x 1", "r x 1, w x 3, w x 2, r x 2"]),
    ],
)
def test_a_bad_read_must_be_recorded(problem: Problem, history: str, innocent: list[str]) -> None:
    anomaly = Anomaly("", problem=problem, reader=0, key="x", value=1, others=(1,))
    assert is_confirmed(parse(history), anomaly, "serializable")
    assert not [each for each in innocent if is_confirmed(parse(each), anomaly, "serializable")]


def has_no_order(history: str, level: str, sessions: int = 100) -> bool:
    given = parse(history, sessions)
    everyone = tuple(range(len(given)))
    return is_confirmed(given, Anomaly("", tangle=everyone, level=level, others=everyone), level)


@pytest.mark.parametrize(
    ("history", "violated", "satisfied"),
    [
        ("w x 1 | r x nil", "strict-serializable", "strong-session-serializable"),
        ("r x 1 | w x 1", "strict-serializable", "serializable"),
        ("w x 1 | w x 2 | r x 1", "strict-serializable", "serializable"),
        ("w x 1 20 | w x 2 10", "strict-serializable", "serializable"),
        ("a x 1 | a x 2 | r x (2,1)", "strict-serializable", "serializable"),
        ("a x 1 | a x 2 | r x (1,)", "strict-serializable", "serializable"),
        ("delete x nil | w x 5 | r x nil | delete x nil", "strict-serializable", "serializable"),
        ("r x nil, w y 1 | r y nil, w x 1", "serializable", "snapshot-isolation"),
    ],
)
def test_a_tangle_has_only_the_constraints_of_its_level(history: str, violated: str, satisfied: str) -> None:
    assert has_no_order(history, violated)
    assert not has_no_order(history, satisfied)


@pytest.mark.parametrize(
    "history", ["w x 1 | r x 1, w x 2 | r x 2", "w x 5 | delete x nil | r x nil | delete x nil", "a x 1 | r x (1,)"]
)
def test_a_serial_history_is_not_a_tangle(history: str) -> None:
    assert not has_no_order(history, "strict-serializable")


def test_a_tangle_keeps_sessions_only_if_its_level_does() -> None:
    assert has_no_order("w x 1 | r x nil", "strong-session-serializable", sessions=1)
    assert not has_no_order("w x 1 | r x nil", "serializable", sessions=1)


def test_a_refutation_rules_out_every_side_of_a_choice() -> None:
    chain = [(0, 1), (1, 2)]
    assert is_refuted(4, chain, [([(2, 0)], [(1, 0)])])
    assert not is_refuted(4, chain, [([(2, 0)], [(3, 0)])])
    assert not is_refuted(4, chain, [([(2, 0)], [(1, 0)])], spent=lambda: True)
