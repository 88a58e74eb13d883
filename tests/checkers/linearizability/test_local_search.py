"""Evidence that was found among few operations of a long history, against all of them."""

import random

import pytest
from msgspec.structs import replace
from samples.register_histories import Shape, register_history

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.linearizability.counterexample import find, local_search
from splitbrain.checkers.linearizability.counterexample.confirm import is_counterexample
from splitbrain.checkers.models import by_name
from splitbrain.checkers.verdict import Verdict
from splitbrain.histories.columns import Columns
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.reports.counterexample import explain

ODD = (None, 10**7, "5", (1, 2))
"""What reads answer that nobody wrote so."""


def corrupted_operations(seed: int) -> list[Operation]:
    """Reads and writes, of which some reads answer what was there before or after, or never."""
    choose = random.Random(seed)
    shape = Shape(
        size=600,
        processes=choose.choice((3, 6)),
        cas=False,
        unique=choose.random() < 0.8,
        crash=choose.choice((0, 0.05)),
    )
    operations = list(register_history(choose, shape).operations)
    reads = [each for each in operations if each.f == "read" and each.outcome == "ok"]
    for read in choose.sample(reads, choose.choice((1, 3))):
        output = choose.choice(reads).output if choose.random() < 0.8 else choose.choice(ODD)
        operations[read.index] = replace(read, output=output)
    return operations


def verdict_of(history: History) -> Verdict:
    return linearizable(by_name("register")).check(history, Budget(seconds=None))


@pytest.mark.slow
def test_a_local_counterexample_holds_for_the_full_history(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local_search, "NEARBY_OPERATIONS", 40)
    looked_at: list[int] = []
    evidence_for = find.evidence_for

    def counted(model, operations, *rest):  # type: ignore[no-untyped-def]
        looked_at.append(len(operations))
        return evidence_for(model, operations, *rest)

    monkeypatch.setattr(local_search, "evidence_for", counted)
    found = 0
    for seed in range(60):
        operations = corrupted_operations(seed)
        history = History.from_columns(Columns.of(operations))
        for evidence in verdict_of(history).evidence:
            assert is_counterexample(by_name("register"), operations, evidence), seed
            assert "operations" not in vars(history), "all were made"
            found += 1
    assert found > 40
    assert min(looked_at) < 100


@pytest.mark.slow
@pytest.mark.long
def test_a_local_explanation_matches_the_full_one(monkeypatch: pytest.MonkeyPatch) -> None:
    for seed in range(60):
        history = History(tuple(corrupted_operations(seed)))
        verdict = verdict_of(history)
        said = explain.explain(verdict, history)
        with monkeypatch.context() as patch:
            patch.setattr(explain, "concerning", lambda history, *_: history.operations)
            assert explain.explain(verdict, history) == said, seed


@pytest.mark.parametrize("answer", [None, "done by n3"])
def test_null_counts_as_written_regardless_of_the_response(answer: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local_search, "NEARBY_OPERATIONS", 40)
    done = [("write", None, answer), *(("write", value, None) for value in range(1, 200)), ("read", None, None)]
    events: list[Event] = []
    for number, (f, given, found) in enumerate(done):
        events.append(Invocation(operation=number, process=0, f=f, input=given, time=number))
        events.append(Completion(operation=number, process=0, outcome="ok", output=found, time=number))
    history = History.from_events(events)
    (evidence,) = linearizable("register:0").check(history, Budget()).evidence
    assert is_counterexample(by_name("register:0"), history.operations, evidence)
    assert evidence.operations[0].index == 0
