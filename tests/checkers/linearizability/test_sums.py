"""Counters in unequal steps, against every order of small histories, and some that other searches give up."""

import random
from collections import Counter
from heapq import heapify, heappop, heappush

import pytest
from msgspec.structs import replace
from oracles.small_objects import histories, is_linearizable

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.engines.choose import decide
from splitbrain.checkers.linearizability.engines.engine import InapplicableError
from splitbrain.checkers.linearizability.engines.meter import NO_LIMITS, LimitReachedError, Limits
from splitbrain.checkers.linearizability.engines.specialized.unequal_step_counters import search
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.checkers.linearizability.verify import is_linearization
from splitbrain.checkers.models import counter
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Operation


def test_verdicts_agree_with_the_oracle(share: float) -> None:
    model = counter()
    seen: Counter[bool] = Counter()
    for operations in histories(model, round(20_000 * share)):
        try:
            order, _ = search(model, relevant(model, operations), NO_LIMITS)
        except InapplicableError:
            continue
        assert (order is not None) == is_linearizable(model, operations), operations
        if order is not None:
            assert is_linearization(model, operations, tuple(operation.index for operation in order)), operations
        seen[order is not None] += 1
    assert min(seen.values()) > 1_000 * share


def contended_counter(seed: int, size: int = 300, *, sign: int = 1) -> list[Operation]:
    """Fifty clients at a counter, each operation taking effect at some moment while it is open."""
    choose = random.Random(seed)
    free = [(choose.random(), client) for client in range(50)]
    heapify(free)
    times = []
    for _ in range(size):
        call, client = heappop(free)
        end = call + 0.1 + choose.expovariate(1)
        heappush(free, (end, client))
        times.append((call, choose.uniform(call, end), end, client))
    places = {time: place for place, time in enumerate(sorted(each for row in times for each in (row[0], row[2])))}
    total = 0
    operations = []
    for call, _, end, client in sorted(times, key=lambda row: row[1]):
        amount = choose.choice((None, sign * choose.randint(1, 5)))
        total += amount or 0
        f, output = ("read", total) if amount is None else ("add", None)
        operation = Operation(process=client, f=f, input=amount, output=output, outcome="ok", call=places[call])
        operations.append(replace(operation, return_=places[end]))
    operations.sort(key=lambda each: each.call)
    return [replace(each, index=index) for index, each in enumerate(operations)]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("sign", [1, -1])
def test_many_clients_are_decided(sign: int) -> None:
    """The search for all models follows every sum that the open steps allow."""
    model = counter()
    given_up = 0
    for seed in range(6):
        operations = contended_counter(seed, sign=sign)
        budget = Budget(seconds=None, configurations=200_000)
        result = decide(model, operations, budget)
        assert (result.engine, result.validity) == ("sums", Validity.VALID)
        assert is_linearization(model, operations, result.order)
        given_up += decide(model, operations, budget, "search").validity is Validity.UNKNOWN
    assert given_up > 3


def test_limits_are_respected() -> None:
    operations = contended_counter(0)
    with pytest.raises(LimitReachedError):
        search(counter(), operations, Limits(configurations=10))
    with pytest.raises(LimitReachedError):
        search(counter(), operations, Limits(seconds=0))


def test_a_non_numeric_response_is_invalid() -> None:
    first, *others = contended_counter(0, 10)
    read = replace(first, f="read", input=None, output="x")
    result = decide(counter(), [read, *others], Budget(), "sums")
    assert (result.engine, result.validity) == ("sums", Validity.INVALID)
