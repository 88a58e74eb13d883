"""Runs stores with every client type, response style and behavior. Each store's behavior is the oracle."""

import sys
from collections.abc import Callable
from itertools import product
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from styled_server import BEHAVIORS
from styled_stores import CLIENTS, declared
from traced import needs_tracer

from splitbrain import SECOND, Fault, History, RunRecord, RunResult, System, UsageError, check, load, run, verify
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.tally import Tally

pytestmark = [needs_tracer, pytest.mark.slow]

RESTART = Fault(unit=0, family="kill", on="n1", at=SECOND, lasts=SECOND // 2)
FAULT_FREE: dict[str, Any] = {"faults": "none", "operations": 60, "trials": False}
CELLS = [*enumerate(product(CLIENTS, BEHAVIORS, (False, True)))]
Name = Callable[[System], str]


@pytest.fixture
def register_system(monkeypatch: pytest.MonkeyPatch) -> Name:
    module = ModuleType("declared")
    monkeypatch.setitem(sys.modules, "declared", module)

    def name(system: System) -> str:
        module.system = system
        return "declared:system"

    return name


@pytest.mark.parametrize(
    ("seed", "style", "behavior", "is_complete"),
    # Every seventh cell covers each style, and each behavior with both declarations.
    [pytest.param(seed, *cell, marks=[pytest.mark.long] if seed % 7 else []) for seed, cell in CELLS],
)
def test_each_protocol_style_and_behavior_gets_the_expected_verdict(
    register_system: Name, seed: int, style: str, behavior: str, is_complete: bool
) -> None:
    system = register_system(declared(style, behavior, seed, is_complete=is_complete))
    is_correct = behavior in ("correct", "recovers-late")
    options = {"schedule": [RESTART], "time": "2s", "rate": 20} if behavior == "recovers-late" else FAULT_FREE
    # With one client, no concurrent write can excuse the damaged read.
    result = run(system, seed=seed, clients=3 if is_correct else 1, **options)
    if is_complete or "unclear-response" not in result.record.doubts:
        assert result.grade == ("valid" if is_correct else "invalid"), result.record.sentence
    else:
        assert result.grade == "unknown"


@pytest.mark.long
def test_a_question_is_stored_and_fails_a_test_suite(register_system: Name, tmp_path: Path) -> None:
    system = register_system(declared("go-errors", "correct", 1, ok=("created", "updated")))
    result = run(system, tmp_path / "run", seed=1, **FAULT_FREE | {"operations": 200})
    assert result.record.reason_code == "ambiguous-response"
    assert [(each.status, each.text) for each in result.record.responses] == [(503, "leader not found")]
    assert check(tmp_path / "run").grade == check(tmp_path / "run", "register").grade == "unknown"
    # The stored history has the doubtful read as it was recorded.
    stored = load(tmp_path / "run")
    assert stored.operations[result.record.responses[0].operation].outcome == "ok"
    assert check(History.from_events(stored.events()), "register").grade == "invalid"
    with pytest.raises(AssertionError, match="unknown='leader not found'"):
        verify(result.test, runs_dir=tmp_path)


@pytest.mark.long
def test_a_discarded_acknowledgement_is_a_question_only_if_the_verdict_depends_on_it(register_system: Name) -> None:
    def record_of(behavior: str) -> RunRecord:
        system = declared("envelope", behavior, 1, ok=None, unknown="page not found")
        return run(register_system(system), seed=1, clients=1, **FAULT_FREE | {"operations": 300}).record

    assert record_of("applies-declined").grade == "valid"
    assert record_of("correct").reason_code == "ambiguous-response"


def test_a_campaign_does_not_allow_for_an_unrecognized_read(register_system: Name) -> None:
    record = run(register_system(declared("consul", "empties-values", 1)), seed=1, clients=1, **FAULT_FREE).record
    assert record.reason_code == "unrecognized-read"
    assert 'missing=(404, "")' in record.sentence
    tally, test = Tally(), {"system": "store", "workload": "read_write", "faults": "none"}
    for seed in range(20):
        tally.add(ResultRow(number=seed, seed=seed, grade="valid", **test))
    tally.add(
        ResultRow(number=20, seed=20, grade=record.grade, doubts=record.doubts, reason_code=record.reason_code, **test)
    )
    assert [group.is_inconclusive for group in tally.buckets.values()] == [False]


def test_the_warm_up_waits_for_a_store_with_stale_reads(register_system: Name) -> None:
    result = run(register_system(declared("consul", "lags", 1)), workload="stale_reads", seed=1, **FAULT_FREE)
    assert result.grade == "valid"


def test_a_counterexample_has_its_raw_responses_and_no_guess(register_system: Name) -> None:
    # The phrase NOT_FOUND would also match SHARD_NOT_FOUND, and the run cannot tell which of the two is the error.
    system = declared("constants", "drops-writes", 1, ok="PUT_SUCCESS", missing="KEY_NOT_FOUND")
    result: RunResult = run(register_system(system), seed=1, clients=1, **FAULT_FREE)
    assert result.grade == "invalid"
    meanings = {(each.text.split()[0], each.meaning) for each in result.record.responses}
    # A write of unknown outcome is a row of the counterexample too, because its value would be allowed.
    assert meanings == {("PUT_SUCCESS", "ok"), ("PARTIAL_SUCCESS", "unknown"), ("KEY_NOT_FOUND", "missing")}
    assert "'KEY_NOT_FOUND'" in result.explain()


@pytest.mark.parametrize(
    ("style", "mistake", "shown"),
    [
        ("consul", {"read": "GET /get{key}"}, r"'GET /get\w+' +→ 404"),
        ("memcached", {"missing": "END"}, "both `missing` and `value`"),
    ],
)
def test_a_value_that_is_never_read_back_stops_the_warm_up(
    register_system: Name, style: str, mistake: Any, shown: str
) -> None:
    with pytest.raises(UsageError, match=shown):
        run(register_system(declared(style, "correct", 1, **mistake)), seed=1, **FAULT_FREE)
