"""After the verdict people wait for evidence only so long, and it is small: in every bundled model."""

from itertools import count

import pytest
from samples import busy_clients

from splitbrain.checkers.checker import Budget, stages
from splitbrain.checkers.linearizability import key_checks, linearizable, remaining_budget
from splitbrain.checkers.linearizability.counterexample.confirm import is_counterexample
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.history import History


@pytest.mark.parametrize("kind", busy_clients.KINDS, ids=lambda kind: kind.name)
def test_counterexample_search_takes_few_steps_and_operations(
    kind: busy_clients.Kind, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Steps are how often a model is asked what may happen: they do not depend on how busy the machine is."""
    operations = busy_clients.with_wrong_response(kind, busy_clients.linearizable_operations(kind, 1_000))
    judged = stages(linearizable(kind.model), History(tuple(operations)), Budget(seconds=None))
    assert next(judged).validity is Validity.INVALID
    asked = 0
    after = type(kind.model).after

    def counted(*arguments):  # type: ignore[no-untyped-def]
        nonlocal asked
        asked += 1
        return after(*arguments)

    monkeypatch.setattr(type(kind.model), "after", counted)
    (evidence,) = next(judged).evidence
    assert is_counterexample(kind.model, operations, evidence)
    assert len(evidence.operations) <= 40
    assert asked < 50_000


def test_counterexample_search_stops_at_its_deadline(monkeypatch: pytest.MonkeyPatch) -> None:
    kind = next(kind for kind in busy_clients.KINDS if kind.name == "bank")
    history = History(tuple(busy_clients.with_wrong_response(kind, busy_clients.linearizable_operations(kind, 1_000))))
    judged = stages(linearizable(kind.model), history, Budget(seconds=60))
    assert next(judged).validity is Validity.INVALID
    monkeypatch.setattr(remaining_budget, "thread_time", count(0, 10).__next__)
    verdict = next(judged)
    (evidence,) = verdict.evidence
    assert (verdict.validity, evidence.is_proof, evidence.stuck.is_confirmed) == (Validity.INVALID, False, False)


def test_explanation_time_grows_with_the_budget() -> None:
    assert key_checks._explain_seconds(Budget(seconds=5), 1_000) == 2
    assert key_checks._explain_seconds(Budget(seconds=600), 1_000) == 20
    assert key_checks._explain_seconds(Budget(seconds=60), 1_000_000) == 100
    assert Deadline(Budget(seconds=1)).share(100).left().seconds <= 1  # type: ignore[operator]
