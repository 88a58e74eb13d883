"""The engines for containers with unique values, against brute force that uses none of the models."""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace

from splitbrain import Budget, History, check
from splitbrain.checkers.linearizability.checker import linearizable
from splitbrain.checkers.linearizability.counterexample.confirm import is_counterexample
from splitbrain.checkers.linearizability.key_checks import decide
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.checkers.models import by_name
from splitbrain.histories.operation import Operation

ENGINES = {
    "queue": "peeked-queues",
    "stack": "stacks",
    "priority-queue": "priority-queues",
    "priority-queue:max": "priority-queues",
}


def steps(name: str, state: tuple[Any, ...], f: str, given: Any) -> Iterator[tuple[Any, tuple[Any, ...]]]:
    """Each possible response with the next state. Values are pairs of a priority and a unique number."""
    if given or not state:
        yield None, (*state, given) if given else state
        return
    best = (max if name.endswith("max") else min)(state)[0]
    tops = {"stack": state[-1:], "queue": state[:1]}.get(name) or [each for each in state if each[0] == best]
    for top in tops:
        yield top, state if f == "peek" else tuple(each for each in state if each != top)


def has_linearization(name: str, operations: Sequence[Operation]) -> bool:
    @cache
    def completes(left: frozenset[Operation], state: tuple[Any, ...]) -> bool:
        due = min((each.return_ for each in left if each.return_ is not None), default=None)
        return due is None or any(
            completes(left - {each}, after)
            for each in left
            if each.call <= due
            for output, after in steps(name, state, each.f, each.input)
            if each.return_ is None or output == each.output
        )

    return completes(frozenset(operations), ())


def random_operations(
    name: str, random: Random, size: int, spread: int, timeouts: float, errors: float
) -> list[Operation]:
    """Operation n takes effect at time n, and equal times overlap. An error hides some values from one operation."""
    push, pop = ("enqueue", "dequeue") if name == "queue" else ("push", "pop")
    state: tuple[Any, ...] = ()
    operations = []
    for now in range(spread, spread + size):
        f = random.choice([push, push, pop, pop, "peek"] + [push] * (len(state) < 3))
        given = (random.randrange(size // 2), now) if f == push else None
        hidden = tuple(each for each in state if random.random() < 0.6) if random.random() < errors else ()
        output, after = random.choice([*steps(name, tuple(it for it in state if it not in hidden), f, given)])
        if not given and random.random() < errors / 8:
            output = random.choice([each.input for each in operations] or [None])
        made = Operation(process=now, f=f, input=given, call=2 * (now - random.randint(0, spread)))
        if random.random() >= timeouts:
            made = replace(made, outcome="ok", output=output, return_=2 * (now + random.randint(0, spread)) + 1)
        if made.outcome == "ok" or random.random() < 0.5:
            state = (*hidden, *after)
        operations.append(made)
    return [replace(each, index=index) for index, each in enumerate(sorted(operations, key=lambda it: it.call))]


def compare(name: str, seeds: range) -> Counter[bool]:
    model, verdicts = by_name(name), Counter[bool]()
    for seed in seeds:
        random = Random(seed)
        operations = random_operations(name, random, random.randint(4, 12), seed % 3, random.choice((0, 0.1, 0.3)), 0.7)
        expected = has_linearization(name, operations)
        result = decide(model, relevant(model, operations), Budget(seconds=None))
        assert result.engine in (ENGINES[name], "queues"), seed
        assert result.validity == ("valid" if expected else "invalid"), seed
        verdicts[expected] += 1
    return verdicts


@pytest.mark.slow_except("few-priority-queue")
@pytest.mark.parametrize("name", ENGINES)
def test_verdicts_agree_with_brute_force(name: str, share: float) -> None:
    verdicts = compare(name, range(round(2500 * share)))
    assert min(verdicts[True], verdicts[False]) > verdicts.total() / 10


@pytest.mark.parametrize("name", ENGINES)
@pytest.mark.parametrize("timeouts", [0, 0.02])
def test_long_concurrent_histories_are_decided(name: str, timeouts: float) -> None:
    model = by_name(name)
    result = decide(
        model, relevant(model, random_operations(name, Random(1), 1000, 8, timeouts, 0)), Budget(seconds=None)
    )
    assert (result.validity, result.engine) == ("valid", ENGINES[name])


@pytest.mark.parametrize("name", ENGINES)
def test_counterexamples_are_short(name: str) -> None:
    history = History(random_operations(name, Random(1), 500, 3, 0, 0.2))
    (evidence,) = linearizable(name).check(history, Budget(seconds=None)).evidence
    assert len(evidence.operations) <= 10
    assert is_counterexample(by_name(name), history.operations, evidence)
    assert not has_linearization(name, evidence.constraints)


@pytest.mark.parametrize("name", ["stack", "priority-queue"])
def test_an_empty_pop_is_not_a_refusal(name: str) -> None:
    operations = [
        Operation(index=at, process=0, f=f, input=given, outcome="ok", call=2 * at, return_=2 * at + 1)
        for at, (f, given) in enumerate([("pop", None), ("push", 1), ("pop", None)])
    ]
    assert check(History(operations), name).evidence[0].anomaly == "found empty, yet was not"
