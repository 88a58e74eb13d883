"""Levels of isolation: each anomaly at the weakest level that forbids it, and what serial transactions show."""

import random

import pytest
from msgspec.structs import replace
from samples.handmade import Step, build

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.transactions import EVERY, isolation
from splitbrain.checkers.transactions.levels import ITEM_LEVELS
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Outcome, Value


def txn(process: int, *found: tuple[str, Value, Value], outcome: Outcome = "ok") -> Step:
    """A transaction, with what it found; all of them overlap."""
    asked = tuple((name, key, None if name == "r" else value) for name, key, value in found)
    return process, "txn", asked, found if outcome == "ok" else None, outcome, 0, 9


def weakest_violated_level(*steps: Step) -> str:
    """The weakest level that forbids the history, and why."""
    history = build(steps)
    for level in (each for each in EVERY if each not in ITEM_LEVELS):
        verdict = isolation(level).check(history, Budget())
        if verdict.validity is Validity.INVALID:
            return f"{level}: {verdict.reason.rpartition('violated ')[2]}"
    return ""


WRITES = ("append", "w")


@pytest.mark.parametrize(
    ("steps", "found"),
    [
        ([txn(0, ("r", "x", 7))], "read-uncommitted: (value never written)"),
        (
            [
                txn(0, ("append", "x", 1), ("append", "y", 1)),
                txn(1, ("append", "x", 2), ("append", "y", 2)),
                txn(2, ("r", "x", (1, 2)), ("r", "y", (2, 1))),
            ],
            "read-uncommitted: (dirty write)",
        ),
        (
            [
                txn(0, ("append", "x", 1)),
                txn(1, ("append", "x", 2)),
                txn(2, ("r", "x", (1,))),
                txn(3, ("r", "x", (2,))),
            ],
            "read-committed: (incompatible order)",
        ),
        ([txn(0, ("w", "x", 1), outcome="fail"), txn(1, ("r", "x", 1))], "read-committed: (aborted read)"),
        ([txn(0, ("w", "x", 1), ("w", "x", 2)), txn(1, ("r", "x", 1))], "read-committed: (intermediate read)"),
        (
            [txn(0, ("w", "x", 1), ("r", "y", 1)), txn(1, ("w", "y", 1), ("r", "x", 1))],
            "read-committed: (circular information flow)",
        ),
        ([txn(0, ("w", "x", 1), ("r", "x", None))], "read-atomic: (internal)"),
        ([txn(0, ("w", "x", 1), outcome="info"), txn(1, ("r", "x", 1)), txn(2, ("r", "x", None))], ""),
    ],
)
def test_each_anomaly_has_its_weakest_forbidding_level(steps: list[Step], found: str) -> None:
    assert weakest_violated_level(*steps) == found


@pytest.mark.parametrize("write", WRITES)
def test_write_skew_and_lost_update(write: str) -> None:
    skew = [txn(0, ("r", "x", None), (write, "y", 1)), txn(1, ("r", "y", None), (write, "x", 1))]
    assert weakest_violated_level(*skew) == "serializable: (write skew)"
    lost = [txn(0, ("r", "x", None), (write, "x", 1)), txn(1, ("r", "x", None), (write, "x", 2))]
    assert weakest_violated_level(*lost) == "snapshot-isolation: (lost update)"


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("seed", range(30))
def test_serial_transactions_satisfy_every_level(write: str, seed: int) -> None:
    draw = random.Random(seed)
    held: dict[str, Value] = {}
    steps = []
    for number in range(40):
        found: list[tuple[str, Value, Value]] = []
        before = dict(held)
        for part in range(draw.randint(1, 4)):
            key, value = draw.choice("xyz"), number * 4 + part
            if draw.random() < 0.5:
                found.append(("r", key, held.get(key)))
                continue
            there = held.get(key)
            held[key] = value if write == "w" else (*(there if isinstance(there, tuple) else ()), value)
            found.append((write, key, value))
        outcome: Outcome = draw.choice(("ok", "ok", "ok", "fail", "info"))
        if outcome == "fail" or (outcome == "info" and draw.random() < 0.5):
            held = before
        steps.append(txn(number, *found, outcome=outcome))
    draw.shuffle(steps)
    assert isolation().check(build(steps), Budget()).validity is Validity.VALID


def test_a_history_without_successes_is_unknown() -> None:
    judged = isolation("serializable").check(build([txn(0, ("w", "x", 1), outcome="fail")]), Budget())
    assert judged.validity is Validity.UNKNOWN


def one_process(*steps: tuple[str, Value, Value], timed_out: int | None, has_output: bool) -> History:
    """One transaction per step. Unlike in a loaded history, the process continues after its timeout."""
    operations = [
        Operation(
            index=index,
            process=0,
            f="txn",
            input=((f, key, None if f == "r" else value),),
            output=((f, key, value),) if has_output or index != timed_out else None,
            outcome="info" if index == timed_out else "ok",
            call=2 * index,
            return_=None if index == timed_out else 2 * index + 1,
            invoked=2 * index,
            completed=2 * index + 1,
        )
        for index, (f, key, value) in enumerate(steps)
    ]
    return History(tuple(operations))


@pytest.mark.parametrize("has_output", [False, True])
@pytest.mark.parametrize(("write", "result"), [("append", (1,)), ("w", 1)])
@pytest.mark.parametrize(
    "level",
    ["strong-session-read-atomic", "causal", "strong-session-snapshot-isolation", "strong-session-serializable"],
)
def test_a_timed_out_transaction_may_commit_late(level: str, write: str, result: Value, has_output: bool) -> None:
    def validity(*steps: tuple[str, Value, Value], timed_out: int | None) -> Validity:
        history = one_process(*steps, timed_out=timed_out, has_output=has_output)
        # Another process's stale read rules out strict serializability, which would imply every level.
        stale = replace(history[-1], index=len(steps), process=1, output=(("r", "x", None),))
        stale = replace(stale, call=2 * len(steps), return_=2 * len(steps) + 1, invoked=20, completed=21)
        return isolation(level).check(History((*history, stale)), Budget()).validity

    update, old_read, new_read = (write, "x", 1), ("r", "x", None), ("r", "x", result)
    assert validity(update, old_read, new_read, timed_out=0) is Validity.VALID
    assert validity(update, old_read, new_read, timed_out=None) is Validity.INVALID
    assert validity(new_read, update, new_read, timed_out=1) is Validity.INVALID
    assert validity(update, (write, "y", 1), old_read, timed_out=1) is Validity.INVALID
