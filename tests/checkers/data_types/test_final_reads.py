"""The convergence rules, on examples and against a search over all orders of a register's updates."""

from collections import Counter
from itertools import combinations, permutations
from random import Random

import pytest
from msgspec.structs import replace
from samples.sequences import in_sequence, op, result_of

from splitbrain.checkers.data_types.convergence import (
    converged_causal_register,
    converged_counter,
    converged_register,
    converged_set,
)
from splitbrain.checkers.transactions.read_committed import read_committed

WRITE = op("write", 1)
TIMED_OUT_WRITE = op("write", 2, outcome="info", process=1)


def finals(*outputs, key="x"):
    return [op("read", f"s{n}", output, key=key, process=10 + n) for n, output in enumerate(outputs, 1)]


def as_transaction(operation):
    f, key = operation.f, operation.key
    response = ((f, key, operation.output if f == "read" else operation.input),) if operation.outcome == "ok" else None
    return replace(operation, f="txn", key=None, input=((f, key, operation.input),), output=response)


@pytest.mark.parametrize(
    ("operations", "expected"),
    [
        pytest.param([WRITE, *finals(None, None)], "invalid", id="all lost"),
        pytest.param([TIMED_OUT_WRITE, op("read", None, 2), *finals(None, None)], "invalid", id="read, then lost"),
        pytest.param([WRITE, op("write", 2, process=1), *finals(1, 1)], "valid", id="skewed clocks"),
        pytest.param([WRITE, TIMED_OUT_WRITE, *finals(1, 2)], "unknown", id="late write"),
        pytest.param([WRITE, TIMED_OUT_WRITE, *finals(2, 1)], "invalid", id="write at one server"),
        pytest.param([WRITE, TIMED_OUT_WRITE, op("read", None, 2), *finals(1, 2)], "invalid", id="confirmed write"),
        pytest.param([WRITE, op("write", 2, process=1), *finals(1, 2), op("write", 3)], "invalid", id="later write"),
        pytest.param([WRITE, op("write", 2, key="y"), *finals(1, 1)], "unknown", id="unread key"),
        pytest.param([WRITE, op("write", 2, key="y"), *finals(1, 1), *finals(2, key="y")], "unknown", id="no s2"),
    ],
)
def test_registers_and_transactions_converge_alike(operations, expected):
    assert result_of(converged_register, in_sequence(*operations)) == expected
    assert result_of(read_committed, in_sequence(*map(as_transaction, operations))) == expected


@pytest.mark.parametrize(("outputs", "expected"), [((1, 2), "invalid"), ((2, 3), "caveat"), ((3, 2), "caveat")])
def test_a_concurrent_write_explains_only_its_own_value(outputs, expected):
    writes = [WRITE, op("write", 2, process=1), op("write", 3, process=2)]
    history = in_sequence(*writes, *finals(*outputs))
    operations = [replace(each, return_=100) if each.input == 3 else each for each in history]
    assert result_of(converged_register, history.with_operations(operations)) == expected


def test_the_guarantee_decides_whether_an_overwritten_value_may_win():
    same_client = [WRITE, op("write", 2), *finals(1, 1)]
    assert result_of(converged_register, in_sequence(*same_client)) == "invalid"
    assert result_of(read_committed, in_sequence(*map(as_transaction, same_client))) == "valid"

    message = [op("write", 5, key="y"), op("read", None, 5, key="y", process=1)]
    across_keys = in_sequence(WRITE, *message, op("write", 2, process=1), *finals(1), *finals(5, key="y"))
    assert result_of(converged_register, across_keys) == "valid"
    assert result_of(converged_causal_register, across_keys) == "invalid"


@pytest.mark.parametrize(
    ("checker", "reads", "expected"),
    [
        (converged_set, finals((1, 2), (2, 1)), "valid"),
        (converged_set, finals((1,), (1, 2)), "unknown"),
        (converged_set, finals((1, 2), (1,)), "invalid"),
        (converged_set, [op("read", None, (2,)), *finals((1,), (1,))], "invalid"),
        (converged_counter, finals(3, 3), "valid"),
        (converged_counter, finals(1, 3), "unknown"),
    ],
)
def test_final_reads_must_agree_on_a_timed_out_update(checker, reads, expected):
    history = in_sequence(op("add", 1), op("add", 2, outcome="info", process=1), *reads)
    assert result_of(checker, history) == expected


def possible_final_values(operations):
    """Yield the last update's value for each order that keeps process order, and each read after its write."""
    constraints = [
        (i, j)
        for (i, first), (j, second) in combinations(enumerate(operations), 2)
        if (first.process == second.process and first.outcome == "ok")
        or (first.f == "write" and first.input == second.output)
    ]
    observed = {each.output for each in operations} - {None}
    required = {i for i, each in enumerate(operations) if each.outcome == "ok" or each.input in observed}
    for order in permutations(range(len(operations))):
        if all(order.index(i) < order.index(j) for i, j in constraints):
            for length in range(len(order) + 1):  # The remaining operations never take effect.
                if required <= set(order[:length]):
                    values = [operations[i].input for i in order[:length] if operations[i].f != "read"]
                    yield values[-1] if values else None


def test_final_values_agree_with_brute_force(share):
    random, seen = Random(1), Counter()
    for _ in range(round(2000 * share)):
        operations, values = [], []
        for value in range(5):
            f, process = random.choice(("write", "write", "delete", "read")), random.randrange(3)
            outcome = random.choice(("ok", "ok", "info"))
            if f == "write":
                values.append(value)
                operations.append(op(f, value, outcome=outcome, process=process))
            elif f == "delete":
                operations.append(op(f, outcome=outcome, process=process))
            elif values:
                operations.append(op(f, None, random.choice(values), process=process))
        final = random.choice([None, *values])
        expected = "valid" if final in possible_final_values(operations) else "invalid"
        assert result_of(converged_register, in_sequence(*operations, *finals(final, final))) == expected, operations
        seen[expected] += 1
    assert min(seen["valid"], seen["invalid"]) > seen.total() / 5
