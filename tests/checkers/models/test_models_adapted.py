"""Histories in other words: what a model makes of them, against an oracle that tries every order."""

import random
from collections import Counter
from collections.abc import Callable
from typing import cast

import pytest
from msgspec.structs import replace
from oracles.small import UNLIMITED
from oracles.small_objects import is_linearizable

from splitbrain.checkers.linearizability import judge
from splitbrain.checkers.linearizability.counterexample.confirm import is_counterexample
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.models.model import ANY, State
from splitbrain.checkers.models.store import store
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

Draw = Callable[[random.Random], tuple[str, Value]]


def random_history(
    model: Model, draw: Draw, choose: random.Random, answer: Callable[[Operation, object], Value]
) -> History:
    """What up to seven concurrent operations of the model answer, some of unknown outcome, a few answers exchanged."""
    begun = [choose.randrange(40) for _ in range(choose.randint(2, 7))]
    spans = [(call, call + choose.randint(0, 4), call + choose.randint(4, 9)) for call in begun]
    rows = []
    state: State = model.initial
    for process, (call, _, end) in sorted(enumerate(spans), key=lambda each: each[1][1]):
        f, given = draw(choose)
        asked = Operation(index=0, process=process, f=f, input=given, call=call, invoked=0)
        steps = model.step(state, asked)
        crashed = choose.random() < 0.15
        if not steps or (crashed and choose.random() < 0.5):
            rows.append(asked)
            continue
        output, state = choose.choice(steps)
        rows.append(asked if crashed else replace(asked, outcome="ok", output=answer(asked, output), return_=end))
    answers = [(each.f, each.input, each.output) for each in rows if each.outcome == "ok" and each.output is not None]
    for place, each in enumerate(rows):
        others = [output for f, given, output in answers if (f, given) == (each.f, each.input)]
        if each.outcome == "ok" and others and choose.random() < 0.5:
            rows[place] = replace(each, output=choose.choice(others))
        elif each.f == "txn" and each.outcome == "ok" and choose.random() < 0.2:
            rows[place] = replace(each, output=with_wrong_reads(each.output, choose))
    moments = sorted({*(2 * each.call for each in rows), *(2 * (each.return_ or 0) + 1 for each in rows)})
    ranked = [
        replace(
            each,
            call=moments.index(2 * each.call),
            return_=None if each.return_ is None else moments.index(2 * each.return_ + 1),
        )
        for each in rows
    ]
    in_order = sorted(ranked, key=lambda each: each.call)
    return History(tuple(replace(each, index=place) for place, each in enumerate(in_order)))


def with_wrong_reads(answer: Value, choose: random.Random) -> Value:
    """The answer of a transaction whose reads found other values, or lists without an element."""
    steps = cast("tuple[tuple[str, str, Value], ...]", answer)
    return tuple(
        (name, key, (value[:-1] if isinstance(value, tuple) else choose.randint(1, 3)) if name == "r" else value)
        for name, key, value in steps
    )


def compare_with_oracle(model: Model, exact: Model, history: History) -> bool:
    """Whether the history is linearizable; what the model makes of it has to say the same, and show why not."""
    expected = is_linearizable(exact, list(history.operations))
    adapted = model.adapt(model, history)
    judgements = judge(adapted.model, adapted.history, UNLIMITED)
    assert all(each.validity is Validity.VALID for each in judgements) == expected, history.operations
    for each in judgements:
        if each.validity is Validity.INVALID:
            own = [one for one in adapted.history.operations if adapted.model.partition(one) == each.key]
            assert each.evidence is not None
            assert is_counterexample(adapted.model, own, each.evidence)
            assert not is_linearizable(adapted.model, list(each.evidence.constraints))
    return expected


def register_transaction(choose: random.Random) -> tuple[str, Value]:
    steps: list[Value] = []
    for key in choose.sample("xyz", choose.choice((1, 1, 2))):
        value = None if choose.random() < 0.5 else choose.randint(1, 3)
        steps.append(("r", key, None) if value is None else ("w", key, value))
    return "txn", tuple(steps)


def list_transaction(choose: random.Random) -> tuple[str, Value]:
    keys = choose.sample("xy", choose.choice((1, 1, 2)))
    return "txn", tuple(
        ("r", key, None) if choose.random() < 0.5 else ("append", key, choose.randint(1, 9)) for key in keys
    )


def transaction_output(operation: Operation, found: object) -> Value:
    """The steps of the transaction with what it read."""
    assert isinstance(operation.input, tuple)
    values = iter(found if isinstance(found, tuple) else ())
    next(values, None)  # says that this is a tuple
    answer = []
    for step in operation.input:
        assert isinstance(step, tuple)
        value = next(values) if step[0] == "r" else step[2]
        answer.append((*step[:2], value[1:] if isinstance(value, tuple) else value))
    return tuple(answer)


@pytest.mark.parametrize("draw", [register_transaction, list_transaction])
def test_adapted_transactions_agree_with_brute_force(draw: Draw) -> None:
    model = by_name("multi-register")
    seen = Counter(
        compare_with_oracle(model, model, random_history(model, draw, random.Random(seed), transaction_output))
        for seed in range(80)
    )
    assert min(seen[True], seen[False]) > 3


def kv_request(choose: random.Random) -> tuple[str, Value]:
    f = choose.choice(("put", "get", "get", "delete"))
    return f, choose.choice((1, 2, "a", "")) if f == "put" else None


def string_request(choose: random.Random) -> tuple[str, Value]:
    f = choose.choice(("put", "get", "get", "append", "delete"))
    return f, choose.choice(("a", "b", "")) if f in ("put", "append") else None


def plain_output(_: Operation, output: object) -> Value:
    return None if output is ANY else cast(Value, output)


@pytest.mark.slow
@pytest.mark.parametrize("draw", [kv_request, string_request])
@pytest.mark.parametrize(
    ("name", "nothing"), [("kv", (None, "")), ("kv:null", (None,)), ('kv:""', ("",)), ("kv:0", (0,))]
)
def test_adapted_stores_agree_with_brute_force(draw: Draw, name: str, nothing: tuple[Value, ...]) -> None:
    exact = store(nothing)
    seen = Counter(
        compare_with_oracle(by_name(name), exact, random_history(exact, draw, random.Random(seed), plain_output))
        for seed in range(200)
    )
    assert min(seen[True], seen[False]) > 3
