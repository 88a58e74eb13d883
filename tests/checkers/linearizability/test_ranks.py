"""Queues in which values come again, against every order of small histories, and some that other searches give up."""

import random
from collections import Counter

import pytest
from oracles.small_objects import Shape, histories, is_linearizable

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.engines.choose import decide
from splitbrain.checkers.linearizability.engines.meter import NO_LIMITS, LimitReachedError, Limits
from splitbrain.checkers.linearizability.engines.specialized.repeated_value_queues import search
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.checkers.linearizability.verify import is_linearization
from splitbrain.checkers.models import queue
from splitbrain.checkers.verdict import Validity


def test_verdicts_agree_with_the_oracle(share: float) -> None:
    model = queue()
    seen: Counter[bool] = Counter()
    for operations in histories(model, round(10_000 * share)):
        order, _ = search(model, relevant(model, operations), NO_LIMITS)
        assert (order is not None) == is_linearizable(model, operations), operations
        if order is not None:
            assert is_linearization(model, operations, tuple(operation.index for operation in order)), operations
        seen[order is not None] += 1
    assert min(seen.values()) > 1_000 * share


def hard_shape(choose: random.Random) -> Shape:
    return Shape(size=300, processes=8, crash=0, refuse=0, wrong=choose.choice((0, 0.01)), twice=0.95)


@pytest.mark.slow
def test_few_values_and_many_clients_are_decided() -> None:
    """The search for all models follows every order in which the values may have come."""
    model = queue()
    seen: Counter[Validity] = Counter()
    for operations in histories(model, 12, hard_shape):
        result = decide(model, relevant(model, operations), Budget(seconds=None, configurations=100_000), "search")
        if result.validity is Validity.UNKNOWN:
            found = decide(model, relevant(model, operations), Budget(seconds=None, configurations=100_000))
            assert found.engine == "ranks"
            seen[found.validity] += 1
    assert seen[Validity.VALID] > 3
    assert seen[Validity.INVALID] > 1
    assert not seen[Validity.UNKNOWN]


def test_limits_are_respected() -> None:
    (operations,) = histories(queue(), 1, hard_shape)
    with pytest.raises(LimitReachedError):
        search(queue(), relevant(queue(), operations), Limits(configurations=10))
    with pytest.raises(LimitReachedError):
        search(queue(), relevant(queue(), operations), Limits(seconds=0))
