"""Read committed: each anomaly by itself, and random interleavings of transactions that commit at once."""

import random

import pytest
from samples.handmade import Step, build

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.transactions.read_committed import read_committed
from splitbrain.checkers.verdict import Validity
from splitbrain.errors import InvalidResponseError
from splitbrain.histories.operation import Outcome, Value

BUDGET = Budget()
OUTCOMES: tuple[Outcome, ...] = ("ok", "info", "fail")
Steps = tuple[tuple[str, str | None, Value], ...]


def txn(process: int, start: int, steps: Steps, found: Steps | None = None, outcome: Outcome = "ok") -> Step:
    return (process, "txn", steps, steps if found is None else found, outcome, start, start + 1)


def w(key: str, value: int) -> tuple[str, str, Value]:
    return ("write", key, value)


def r(key: str, value: Value = None) -> tuple[str, str, Value]:
    return ("read", key, value)


def final_reads(start: int, **found: Value) -> Step:
    """The last reads of server s1."""
    keys = list(found)
    return txn(9, start, tuple(r(key, "s1") for key in keys), tuple(r(key, found[key]) for key in keys))


def verdict(*steps: Step) -> tuple[Validity, str]:
    judged = read_committed.check(build(steps), BUDGET)
    return judged.validity, judged.reason


def test_a_clean_history() -> None:
    steps = [txn(0, 0, (w("x", 1), w("y", 1))), txn(1, 2, (r("x"),), (r("x", 1),)), final_reads(4, x=1, y=1)]
    assert verdict(*steps)[0] is Validity.VALID


def test_an_aborted_read() -> None:
    aborted: Step = (0, "txn", (w("x", 1), ("abort", None, None)), None, "fail", 0, 1)
    validity, reason = verdict(aborted, txn(1, 2, (r("x"),), (r("x", 1),)), final_reads(4, x=None))
    assert validity is Validity.INVALID
    assert reason.endswith("violated (aborted read)")


def test_an_intermediate_read() -> None:
    validity, reason = verdict(
        txn(0, 0, (w("x", 1), w("x", 2))), txn(1, 2, (r("x"),), (r("x", 1),)), final_reads(4, x=2)
    )
    assert validity is Validity.INVALID
    assert reason.endswith("violated (intermediate read)")


def test_reading_a_value_before_overwriting_it_is_valid() -> None:
    own = txn(0, 0, (w("x", 1), r("x"), w("x", 2)), (w("x", 1), r("x", 1), w("x", 2)))
    assert verdict(own, final_reads(4, x=2))[0] is Validity.VALID


def test_writes_that_replace_each_other_one_on_each_key() -> None:
    both = [txn(0, 0, (w("x", 1), w("y", 1))), txn(1, 0, (w("x", 2), w("y", 2)))]
    validity, reason = verdict(*both, final_reads(4, x=1, y=2))
    assert validity is Validity.INVALID
    assert reason.startswith("G0 (dirty write)")
    assert verdict(*both, final_reads(4, x=2, y=2))[0] is Validity.VALID


def test_transactions_that_read_each_other() -> None:
    circle = [
        txn(0, 0, (w("x", 1), r("y")), (w("x", 1), r("y", 2))),
        txn(1, 0, (w("y", 2), r("x")), (w("y", 2), r("x", 1))),
    ]
    validity, reason = verdict(*circle, final_reads(4, x=1, y=2))
    assert validity is Validity.INVALID
    assert reason.endswith("violated (circular information flow)")


def test_unwritten_values_and_diverged_servers_are_reported() -> None:
    assert verdict(txn(1, 2, (r("x"),), (r("x", 7),)), final_reads(4, x=None))[1].endswith("(value never written)")
    other = txn(8, 4, (r("x", "s2"),), (r("x", None),))
    assert "differ" in verdict(txn(0, 0, (w("x", 1),)), final_reads(4, x=1), other)[1]


@pytest.mark.parametrize("outcome", ["fail", "info"])
def test_a_history_without_final_reads_is_unknown(outcome: Outcome) -> None:
    asked: Step = (9, "txn", (r("x", "s1"),), None, outcome, 4, 5)
    assert verdict(txn(0, 0, (w("x", 1),)), asked)[0] is Validity.UNKNOWN


@pytest.mark.slow
@pytest.mark.long
def test_atomic_commits_always_satisfy_read_committed() -> None:
    """Transactions that take effect one by one at their commit, over reads of any committed state on the way."""
    for seed in range(1500):
        chance = random.Random(seed)
        state: dict[str, Value] = {}
        past: list[dict[str, Value]] = [{}]
        steps: list[Step] = []
        value = 0
        for number in range(8):
            given: list[tuple[str, str | None, Value]] = []
            found: list[tuple[str, str | None, Value]] = []
            mine: dict[str, Value] = {}
            for _ in range(chance.randint(1, 4)):
                key = chance.choice("xyz")
                if chance.random() < 0.5:
                    value += 1
                    mine[key] = value
                    given.append(w(key, value))
                    found.append(w(key, value))
                else:
                    seen = mine[key] if key in mine else chance.choice(past[-3:]).get(key)
                    given.append(r(key))
                    found.append(r(key, seen))
            outcome = chance.choices(OUTCOMES, [6, 1, 1])[0]
            took_effect = outcome == "ok" or (outcome == "info" and chance.random() < 0.5)
            output = tuple(found) if outcome == "ok" else None
            steps.append((number, "txn", tuple(given), output, outcome, number, number + 20 - number))
            if took_effect:
                state = {**state, **mine}
                past.append(state)
        judged = verdict(*steps, final_reads(50, **{key: state.get(key) for key in "xyz"}))
        assert judged[0] is Validity.VALID, (seed, judged)


def test_a_final_read_that_omits_a_key_is_malformed() -> None:
    incomplete = txn(9, 2, (r("x", "s1"), r("y", "s1")), (r("x", 1),))
    with pytest.raises(InvalidResponseError, match="lacks the step"):
        verdict(txn(0, 0, (w("x", 1), w("y", 1))), incomplete)


def test_a_final_value_with_two_writers_is_inconclusive() -> None:
    writes = [txn(0, 0, (w("x", 2),)), txn(0, 2, (w("x", 1),)), txn(0, 4, (w("x", 1),))]
    validity, reason = verdict(*writes, final_reads(6, x=1))
    assert validity is Validity.UNKNOWN
    assert "values must be unique" in reason
