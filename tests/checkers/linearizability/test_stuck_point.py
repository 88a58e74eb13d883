"""Counterexamples for a model without hints, from the point where the search got stuck."""

from collections.abc import Sequence
from random import Random
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from splitbrain import ANY, Budget, History, Model
from splitbrain.bench.shrinking.history import smallest
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.meter import StopReason
from splitbrain.checkers.linearizability.undecided import advice_for
from splitbrain.checkers.models import by_name
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.operation import Operation


def step(balance: int, operation: Any) -> Any:
    return ((balance, balance),) if operation.f == "balance" else ((ANY, balance + operation.input),)


ACCOUNT = Model("account", {"balance", "deposit"}, 0, step)


def account_operations(size: int, wrong: int) -> list[Operation]:
    """Each operation overlaps its neighbours, and the `wrong` one reads -1."""
    random, balance, operations = Random(size), 0, []
    for at in range(size):
        made = Operation(index=at, process=at % 2, f="balance", outcome="ok", call=2 * at, return_=2 * at + 3)
        if at % 2:
            balance += (amount := random.randint(1, 9))
            operations.append(replace(made, f="deposit", input=amount))
        else:
            operations.append(replace(made, output=-1 if at == wrong else balance))
    return operations


def verdict_of(operations: Sequence[Operation]) -> Verdict:
    return linearizable(ACCOUNT).check(History(operations), Budget(seconds=None))


@pytest.mark.parametrize(("size", "wrong"), [(30, 20), (100, 90), (400, 350)])
def test_the_wrong_operation_is_named_with_its_possible_states(size: int, wrong: int) -> None:
    operations = account_operations(size, wrong)
    verdict = verdict_of(operations)
    (evidence,) = verdict.evidence
    assert evidence.culprit == wrong
    assert len(verdict.explain(History(operations)).splitlines()) <= 15
    if size > 30:
        balances = {at: sum(each.input or 0 for each in operations[: at + 1]) for at in range(wrong - 3, wrong + 2, 2)}
        assert evidence.stuck is not None
        assert {each.produced_by: int(each.expected) for each in evidence.stuck.states} == balances
        assert msgspec.to_builtins(evidence)["stuck"].keys() == {
            "linearized",
            "states",
            "operations",
            "is_confirmed",
            "omitted",
        }
        assert smallest([verdict]) is None


def test_the_whole_history_is_searched_once(monkeypatch: pytest.MonkeyPatch) -> None:
    sizes, search = [], kernel.search

    def counting(columns: Any, *rest: Any) -> Any:
        sizes.append(len(columns.times))
        return search(columns, *rest)

    monkeypatch.setattr(kernel, "search", counting)
    assert verdict_of(account_operations(600, 550)).evidence[0].culprit == 550
    assert [size for size in sizes if size > 200] == [600]


@pytest.mark.parametrize(
    ("model", "f", "values", "advised"),
    [
        ("stack", "push", (1, 2), []),
        ("stack", "push", (1, 1), ["unique values"]),
        ("counter", "add", (1, 1), ["counter-bounds"]),
    ],
)
def test_advice_fits_the_history(model: str, f: str, values: tuple[int, ...], advised: list[str]) -> None:
    operations = [Operation(process=0, f=f, input=value, outcome="ok", call=0, return_=1) for value in values]
    advice = advice_for(by_name(model), operations, StopReason.TIME)
    assert [each for each in ("unique values", "counter-bounds", "timeouts", "clients") if each in advice] == advised
