"""The work to name and confirm an anomaly grows with the number of steps, and its searches end with the time limit."""

import sys

import pytest

from splitbrain import Budget, History, Operation
from splitbrain.checkers.transactions import isolation, judge, transactions_of
from splitbrain.checkers.transactions.verification import is_confirmed


def steps_on_keys(f, keys, value):
    return tuple((f, key, value) for key in keys)


def appends(key, values):
    return tuple(("append", key, value) for value in values)


def anomalies(size):
    """By the name of its anomaly, a few transactions with this many steps; `info` marks one without an answer."""
    keys, values = range(size), tuple(range(1, size + 1))
    return {
        "fractured read": [
            steps_on_keys("w", keys, 1),
            steps_on_keys("r", keys[:-1], 1) + steps_on_keys("r", keys[-1:], None),
        ],
        "lost update": [
            steps_on_keys("w", keys, 1),
            *(steps_on_keys("r", keys, 1) + steps_on_keys("w", keys, value) for value in (2, 3)),
        ],
        "stale read": [steps_on_keys("w", keys, 1), steps_on_keys("w", keys, 2), steps_on_keys("r", keys, 1)],
        "G-single-realtime": [
            ("info", *steps_on_keys("w", keys, 1)),
            steps_on_keys("r", keys[-1:], 1),
            steps_on_keys("r", keys[-1:], None),
        ],
        "duplicate elements": [appends(0, values), steps_on_keys("r", [0], (*values, size))],
        "incompatible order": [appends(0, values), steps_on_keys("r", [0], (*values[:-2], size, size - 1))],
        "intermediate read": [appends(0, (*values, -1)), steps_on_keys("r", [0], values)],
        "internal": [appends(0, values) + steps_on_keys("r", [0], values[:-1])],
    }


def serial_history(transactions):
    operations = []
    for t, given in enumerate(transactions):
        outcome, steps = ("info", given[1:]) if given[0] == "info" else ("ok", given)
        ended = {"output": steps, "return_": 2 * t + 1, "completed": 2 * t + 1} if outcome == "ok" else {}
        operations.append(
            Operation(index=t, process=t, f="txn", input=steps, outcome=outcome, call=2 * t, invoked=2 * t, **ended)
        )
    return History(operations)


def lines_run(name, size):
    """How many lines of Python the check runs."""
    history, lines = serial_history(anomalies(size)[name]), 0

    def count(*_):
        nonlocal lines
        lines += 1
        return count

    before = sys.gettrace()
    sys.settrace(count)
    try:
        verdict = isolation().check(history, Budget(None))
    finally:
        sys.settrace(before)
    assert any(name in found.anomaly for found in verdict.evidence)
    return lines


@pytest.mark.parametrize("name", anomalies(3))
def test_four_times_the_steps_take_about_four_times_the_work(name):
    lines_run(name, 3)  # loads the modules
    assert lines_run(name, 400) < 5 * lines_run(name, 100)


def test_a_search_that_is_out_of_time_confirms_nothing(monkeypatch):
    monkeypatch.setattr("splitbrain.checkers.transactions.verdict.inferred_cycle", lambda *_, **__: ())
    given = transactions_of(serial_history(anomalies(2)["stale read"]))
    tangle = judge(given).levels["strict-serializable"].anomaly
    assert tangle.tangle
    assert is_confirmed(given, tangle, tangle.level)
    assert not is_confirmed(given, tangle, tangle.level, lambda: True)
