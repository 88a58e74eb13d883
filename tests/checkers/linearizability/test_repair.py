"""The search by repair finds linearizations, and never one that is none."""

import random

import pytest
from oracles.agreement import is_linearization
from oracles.random_columns import Shape, histories, is_linearizable, medium, random_columns

from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.columns import RegisterColumns
from splitbrain.checkers.linearizability.engines.meter import Limits
from splitbrain.checkers.linearizability.engines.search_result import SearchMethod


def state_limit(configurations: int) -> Limits:
    return Limits(None, configurations, None, bytearray(1))


@pytest.mark.slow
def test_repair_linearizes_almost_all_small_valid_histories() -> None:
    found = possible = 0
    for columns in histories("repair", 400):
        answer = kernel.search(columns, state_limit(500), method=SearchMethod.REPAIR)
        assert answer.valid in (True, None)
        if answer.valid:
            assert is_linearization(columns, answer.order)
        found += answer.valid is True
        possible += is_linearizable(columns)
    assert found > 0.99 * possible > 100


def contended_register(seed: int, size: int) -> RegisterColumns:
    """Fifty clients at a register that holds one of five values."""
    shape = Shape(size, values=5, clients=50, crash=0, wrong=0, unique=False, cas=True, ties=False)
    return random_columns(random.Random(seed), shape)


@pytest.mark.parametrize("seed", range(6))
def test_many_clients_and_few_values(seed: int) -> None:
    columns = contended_register(seed, 5_000)
    answer = kernel.search(columns, state_limit(1_000_000))
    assert answer.valid
    assert kernel.is_linearization(columns, answer.order)


def test_crashed_operations_are_taken_where_they_help() -> None:
    shape = Shape(300, values=4, clients=20, crash=0.2, wrong=0, unique=False, cas=True, ties=True)
    for seed in range(20):
        columns = random_columns(random.Random(seed), shape)
        answer = kernel.search(columns, state_limit(1_000_000), method=SearchMethod.REPAIR)
        assert answer.valid
        assert is_linearization(columns, answer.order)


def test_an_impossible_history_uses_up_its_limit() -> None:
    wrong = next(each for each in histories("impossible", 100, medium) if kernel.search(each).valid is False)
    answer = kernel.search(wrong, state_limit(1_000), method=SearchMethod.REPAIR)
    assert answer.valid is None
    assert answer.configurations >= 1_000


def test_segment_method_cannot_run_alone() -> None:
    with pytest.raises(ValueError, match="SEGMENT alone"):
        kernel.search(contended_register(0, 10), method=SearchMethod.SEGMENT)
