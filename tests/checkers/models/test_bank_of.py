"""Banks of any accounts: what their hints promise to who looks for evidence."""

import random

import pytest
from oracles.programmed import KINDS, histories
from oracles.small_objects import is_linearizable
from samples.parts import parts

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.linearizability.counterexample.confirm import is_counterexample
from splitbrain.checkers.linearizability.counterexample.soundness import omissions_are_sound
from splitbrain.checkers.models import by_name
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

UNLIMITED = Budget(seconds=None, configurations=None)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["bank", "bank:3"])
def test_no_part_of_a_linearizable_history_is_a_counterexample(name: str, share: float) -> None:
    model, choose, sound = KINDS[name].model, random.Random(name), 0
    for operations in histories(name, round(1_500 * share), most=5):
        if is_linearizable(model, operations):
            for evidence in parts(model.knowing(operations), choose, operations):
                if omissions_are_sound(model, operations, evidence):
                    sound += 1
                    assert is_linearizable(model, list(evidence.constraints)), (operations, evidence)
    assert sound > 2_000 * share


@pytest.mark.slow
@pytest.mark.parametrize("name", ["bank", "bank:3"])
def test_invalid_histories_have_counterexamples(name: str) -> None:
    model, found = KINDS[name].model, 0
    for operations in histories(name, 300):
        verdict = linearizable(model).check(History(tuple(operations)), UNLIMITED)
        assert (verdict.validity is Validity.VALID) == is_linearizable(model, operations)
        if verdict.validity is Validity.INVALID:
            (evidence,) = verdict.evidence
            assert is_counterexample(model, operations, evidence)
            found += 1
    assert found > 40


@pytest.mark.parametrize(("found", "name"), [(3, "money vanished"), (5, "money appeared"), (4, "not linearizable")])
def test_anomalies_are_named(found: int, name: str) -> None:
    """Nothing was moved, and a read of both accounts finds something else than the one before."""

    def read(index: int, *held: Value) -> Operation:
        output = tuple(zip("ab", held, strict=True))
        return Operation(
            index=index, process=index, f="read", output=output, outcome="ok", call=2 * index, return_=2 * index + 1,
            invoked=0,
        )  # fmt: skip

    verdict = linearizable(by_name("bank")).check(History((read(0, 2, 2), read(1, 1, found - 1))), UNLIMITED)
    assert verdict.evidence[0].anomaly == name
