"""A linearization proves the weaker levels only where real time implies each client's order."""

import random
from collections import Counter

import pytest
from msgspec.structs import replace

from splitbrain import Budget, History, Operation, cas_register, check, linearizable, register
from splitbrain.checkers.consistency import checker, linearizable_first
from splitbrain.checkers.consistency.clients import rejoin_sessions
from splitbrain.checkers.consistency.levels import LINEARIZABLE, MEANINGS
from splitbrain.checkers.consistency.linearizable_first import is_proven_by_linearization

LEVELS = [level for level in MEANINGS if level != LINEARIZABLE]


def random_operations(rng):
    """Return a client's operations in order, with repeated values, unknown outcomes and rounded, overlapping times."""
    resolution, longest = rng.choice([1, 1, 10, 20, 1000]), rng.choice([4, 4, 25])
    operations, values = [], {}
    for index in range(rng.randint(3, 7)):
        f, key, new = rng.choice(["read", "read", "write", "cas"]), rng.choice("xy"), rng.randint(0, 2)
        old = values.get(key, 0) if rng.random() < 0.8 else rng.randint(0, 2)
        outcome = rng.choice(["ok"] * 5 + ["info", "fail"])
        if f != "read" and outcome != "fail":
            values[key] = new
        call = 10 * index // resolution
        end = None if outcome == "info" else (10 * index + rng.randint(0, longest)) // resolution
        arguments = {"read": (None, old), "write": (new, None), "cas": ((old, new), True)}[f]
        fields = {"input": arguments[0], "output": arguments[1] if outcome == "ok" else None}
        times = {"call": call, "invoked": call, "return_": end, "completed": end}
        operations.append(
            Operation(index=index, process=rng.randrange(2), f=f, key=key, outcome=outcome, **fields, **times)
        )
    return operations


def as_loaded(operations):
    """Read the operations as records. The reader gives a client a new process after a timeout or an overlap."""
    return History.from_records(
        {"client": each.process, "op": each.f, "key": each.key, "in": each.input, "out": each.output}
        | {"status": each.outcome, "call": each.call, "return": each.return_}
        for each in operations
    )


def has_sequential_order(remaining, values):
    """Try every order in which an operation follows the earlier `ok` ones of its process. Keys start with 0."""
    if all(operation.outcome != "ok" for operation in remaining):
        return True
    for position, operation in enumerate(remaining):
        current = values.get(operation.key, 0)
        effects = {"read": (operation.output, current), "write": (current, operation.input), "cas": operation.input}
        expected, new = effects[operation.f]
        must_wait = any(each.process == operation.process and each.outcome == "ok" for each in remaining[:position])
        is_enabled = operation.outcome != "fail" and expected == current and not must_wait
        others = remaining[:position] + remaining[position + 1 :]
        if is_enabled and has_sequential_order(others, values | {operation.key: new}):
            return True
    return False


@pytest.mark.parametrize("build", [History, as_loaded])
def test_a_proof_agrees_with_brute_force_and_with_each_level(build, share, weaker_checkers):
    model, counts = cas_register(0), Counter()
    for seed in range(int(1000 * share)):
        history = build(random_operations(random.Random(seed)))
        is_proven = is_proven_by_linearization(model, history, Budget())
        counts[is_proven, history.coarse] += 1
        if not is_proven:
            continue
        for variant in filter(None, (history, rejoin_sessions(history))):
            assert has_sequential_order(variant.operations, {}), seed
        for level in LEVELS:
            assert checker.consistency(model, level).check(history, Budget()).validity != "invalid", (seed, level)
    assert len(counts) == 4


def operation(process, f, key, value, call, end):
    values = {"input": value} if f == "write" else {"output": value}
    times = {"call": call, "invoked": call, "return_": end, "completed": end}
    return Operation(process=process, f=f, key=key, outcome="ok", **values, **times)


def numbered(*rows):
    return History([replace(operation(*row), index=index) for index, row in enumerate(rows)])


def test_a_process_that_overlaps_itself_keeps_its_order():
    history = numbered((0, "write", "x", 1, 0, 3), (0, "read", "x", None, 1, 2))
    assert linearizable(register()).check(history, Budget())
    assert check(history, level="read-your-writes").validity == "invalid"


def test_equal_timestamps_are_not_ordered_for_each_key_separately():
    rows = [(0, "write", "x", 1), (1, "write", "y", 1), (0, "read", "y", None), (1, "read", "x", None)]
    history = numbered(*[(*row, 0, 0) for row in rows])
    assert linearizable(register()).check(history, Budget())
    assert check(history, level="sequential").validity == "invalid"


@pytest.mark.parametrize("level", LEVELS)
def test_a_long_linearizable_history_is_checked_in_columns(level):
    rows = [(n % 3, ("write", "read")[n % 2], "x", n // 2, 2 * n, 2 * n + 1) for n in range(100)]
    history = History.from_columns(numbered(*rows).columns)
    verdict = checker.consistency(register(), level).check(history, Budget())
    assert verdict
    assert verdict.details == {"model": "register", "level": level}
    assert "operations" not in vars(history)


def test_unknown_clients_stay_inconclusive():
    records = [{"op": "write", "in": 1, "call": 0, "return": 1}, {"op": "read", "out": 1, "call": 2, "return": 3}]
    assert check(records)
    assert check(records, level="causal").validity == "unknown"


@pytest.mark.parametrize(("seconds", "expected"), [(None, None), (60, 6), (10, 2), (1, 0.5)])
def test_the_attempt_leaves_most_of_the_budget(seconds, expected, monkeypatch):
    budgets = []
    monkeypatch.setattr(linearizable_first, "stages", lambda _, history, budget: iter([budgets.append(budget)]))
    is_proven_by_linearization(register(), numbered((0, "write", "x", 1, 0, 1)), Budget(seconds, None))
    assert [(each.seconds, each.configurations) for each in budgets] == [(expected, 100_004)]
