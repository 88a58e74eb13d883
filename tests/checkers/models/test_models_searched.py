"""Models without an engine of their own: verdicts and evidence against an oracle that tries every order."""

import random
from collections import Counter
from collections.abc import Iterator

import pytest
from oracles.small import UNLIMITED
from oracles.small_objects import histories, is_linearizable
from samples.handmade import build

from splitbrain.checkers.linearizability import judge
from splitbrain.checkers.linearizability.counterexample.confirm import is_counterexample
from splitbrain.checkers.linearizability.engines.porcupine_engine import search
from splitbrain.checkers.models import Model, by_name
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Outcome, Value

LOCKS = ("mutex:anybody", "reentrant-mutex", "semaphore:2", "semaphore:1,anybody", "fenced-mutex")


def compare_with_oracle(model: Model, operations: list[Operation]) -> bool:
    """Whether the operations, as the model understands them, are linearizable, of which all are to be of one mind."""
    adapted = model.adapt(model, History(tuple(operations)))
    operations = list(adapted.history.operations)
    judgements = judge(adapted.model, adapted.history, UNLIMITED)
    expected = is_linearizable(model, operations)
    assert all(each.validity is Validity.VALID for each in judgements) == expected, operations
    present = [each for each in operations if each.outcome != "fail"]
    assert (search(model, present, UNLIMITED).validity is Validity.VALID) == expected
    for each in judgements:
        if each.validity is Validity.INVALID:
            assert each.evidence is not None
            assert is_counterexample(adapted.model, operations, each.evidence)
            assert not is_linearizable(model, list(each.evidence.constraints))
    return expected


@pytest.mark.slow
@pytest.mark.parametrize("name", LOCKS)
def test_locks_agree_with_brute_force(name: str) -> None:
    model = by_name(name)
    seen = Counter(compare_with_oracle(model, operations) for operations in histories(model, 250))
    assert min(seen[True], seen[False]) > 20


ACCOUNTS = ("a", "b", "c")


def transfers(count: int) -> Iterator[list[Operation]]:
    """Small histories of a bank whose accounts hold 0 to 4 at first, a few of the answers wrong."""
    for number in range(count):
        choose = random.Random(f"bank {number}")
        held = {name: choose.randint(0, 4) for name in ACCOUNTS}
        rows: list[tuple[int, str, Value, Value, Outcome, int, int | None]] = []
        position = 0
        for process in range(choose.randint(2, 7)):
            source, target = choose.sample(ACCOUNTS, 2)
            amount = choose.randint(1, 3)
            lasts, outcome = choose.choice((1, 1, 3, 6)), choose.choice(("ok", "ok", "ok", "info"))
            if choose.random() < 0.5:
                answer = tuple((name, value + (choose.random() < 0.05)) for name, value in held.items())
                rows.append((process, "read", None, answer, "ok", position, position + lasts))
            elif held[source] >= amount:
                held[source] -= amount
                held[target] += amount
                end = position + lasts if outcome == "ok" else None
                rows.append((process, "transfer", (source, target, amount), None, outcome, position, end))  # type: ignore[arg-type]
            position += 2
        yield list(build(rows).operations)


@pytest.mark.slow
def test_banks_with_unknown_initial_balances_agree_with_brute_force() -> None:
    """Some first balances explain the history exactly if the model says so."""
    unknown = by_name("bank")
    seen: Counter[bool] = Counter()
    for operations in transfers(60):
        if operations:
            found = is_linearizable(unknown, operations)
            tried = any(
                is_linearizable(unknown, [*_initial_read(held), *operations])
                for held in ((a, b, c) for a in range(6) for b in range(6) for c in range(6))
            )
            assert found == tried, operations
            assert compare_with_oracle(unknown, operations) == found
            seen[found] += 1
    assert min(seen.values()) > 4


def _initial_read(held: tuple[int, int, int]) -> list[Operation]:
    """A read of all accounts before everything."""
    answer = tuple(zip(ACCOUNTS, held, strict=True))
    return [Operation(index=99, process=99, f="read", output=answer, outcome="ok", call=-2, return_=-1, invoked=0)]
