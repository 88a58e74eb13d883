"""Keys are checked in parallel, with the same result on any number of threads."""

import threading
from functools import cache
from random import Random

import msgspec
import pytest
from checker_suite.clients import Load, records
from thread_counts import repeat_until_interrupted, result_for_any_thread_count, thread_count

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import key_checks
from splitbrain.checkers.linearizability.checker import linearizable
from splitbrain.checkers.linearizability.columnar_pass import check_columns
from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.engine import EngineResult
from splitbrain.checkers.linearizability.engines.meter import Limits, StopReason
from splitbrain.checkers.linearizability.engines.objects import objects
from splitbrain.checkers.linearizability.engines.registers import registers
from splitbrain.checkers.linearizability.remaining_budget import UNLIMITED, Deadline
from splitbrain.checkers.models.catalogue import model_of
from splitbrain.checkers.verdict import Validity
from splitbrain.histories import general_reader
from splitbrain.histories.history import History
from splitbrain.support import threads

pytestmark = pytest.mark.slow

KEYS = 60
MODELS = {"kv": "kv", "unique": "register", "cas": "cas-register"}


@cache
def history_of(kind: str, invalid_key: str | None = None) -> History:
    """Return a history whose last key is much longer than the others, and so needs more memory."""
    rows = [*records(Load(kind, 20_000, keys=KEYS - 1), Random(1))]
    start = max(row["return"] for row in rows)
    later = records(Load(kind, 3_000, clients=3), Random(2))
    rows += [row | {"key": "long", "call": start + row["call"], "return": start + row["return"]} for row in later]
    if invalid_key:
        reads = [row for row in rows if row["key"] == invalid_key and row["op"] in ("get", "read") and row["out"]]
        reads[-1]["out"] = 10**6 if kind == "cas" else reads[0]["out"]
    return general_reader.read("h", b"\n".join(map(msgspec.json.encode, rows)), "paired", {})


def decisions(kind: str, limits: Limits) -> list[kernel.Decision]:
    model, columns = model_of(MODELS[kind]), history_of(kind).columns
    if kind == "kv":
        strings = objects(model, columns)
        return [*kernel.decide_strings(columns, strings.rows, strings.ends, limits)]
    batch = registers(model, columns, Limits())
    return [*kernel.decide_registers(batch.columns, batch.rows, batch.ends, batch.values, [10**6] * KEYS, limits)]


@pytest.mark.parametrize("kind", MODELS)
def test_each_key_gets_a_linearization_of_its_own_operations(kind: str) -> None:
    history = history_of(kind)
    result = result_for_any_thread_count(lambda: check_columns(model_of(MODELS[kind]), history, UNLIMITED))
    for key, operations in history.by_key().items():
        assert sorted(result.valid[key].result.order) == [each.index for each in operations]


@pytest.mark.parametrize("kind", MODELS)
def test_counterexamples_are_the_same(kind: str) -> None:
    history = history_of(kind, "k41")
    verdict = result_for_any_thread_count(lambda: linearizable(MODELS[kind]).check(history, Budget(None)))
    assert verdict.validity is Validity.INVALID
    assert [each.key for each in verdict.evidence] == ["k41"]


@pytest.mark.parametrize("kind", MODELS)
def test_sharing_the_memory_limit_loses_no_decision(kind: str) -> None:
    valid_counts = set()
    for exponent in range(12, 23):
        decided = result_for_any_thread_count(lambda size=2**exponent: decisions(kind, Limits(bytes=size)))
        valid_counts.add(sum(each.valid is True for each in decided))
    assert valid_counts >= {0, KEYS - 1, KEYS}


@pytest.mark.parametrize("kind", MODELS)
def test_a_time_limit_changes_no_decision(kind: str) -> None:
    complete = decisions(kind, Limits())
    for seconds in (0, 0.002, 0.004, 0.008, 0.016):
        with thread_count(8):
            decided = decisions(kind, Limits(seconds=seconds))
        assert all(each.valid is None or each == expected for each, expected in zip(decided, complete, strict=False))
        assert seconds or not decided


def test_a_hard_key_gets_all_the_memory_if_its_share_is_too_small(monkeypatch: pytest.MonkeyPatch) -> None:
    def decide(model, operations, budget, engine, stop):
        has_room = budget.bytes > 2**29
        return EngineResult(Validity.INVALID) if has_room else EngineResult(Validity.UNKNOWN, limit=StopReason.MEMORY)

    monkeypatch.setattr(key_checks, "decide", decide)
    monkeypatch.setattr(key_checks, "search_threads", lambda keys: keys)
    results = dict.fromkeys("xyz", EngineResult(Validity.UNKNOWN))
    key_checks._search_further(
        model_of("kv"), dict.fromkeys("xyz", ()), results, Deadline(Budget(None, bytes=2**30)), None
    )
    assert {result.validity for result in results.values()} == {Validity.INVALID}


def test_only_the_command_line_searches_hard_keys_on_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    used = set()

    def decide(*_):
        used.add(threading.current_thread())
        return EngineResult(Validity.VALID)

    def search():
        results = dict.fromkeys("xy", EngineResult(Validity.UNKNOWN))
        key_checks._search_further(model_of("kv"), dict.fromkeys("xy", ()), results, UNLIMITED, None)

    monkeypatch.setattr(key_checks, "decide", decide)
    monkeypatch.setattr(threads, "cores", lambda: 2)
    search()
    assert used == {threading.current_thread()}
    with threads.native_threads():
        search()
    assert len(used) > 1


def test_an_interrupt_ends_searches_that_have_no_limit() -> None:
    rows = [*records(Load("cas", 20_000, keys=4, clients=2_000), Random(1))]
    history = general_reader.read("h", b"\n".join(map(msgspec.json.encode, rows)), "paired", {})
    batch = registers(model_of("cas-register"), history.columns, Limits())
    arguments = batch.columns, batch.rows, batch.ends, batch.values, [2**60] * 4, Limits()
    with pytest.raises(KeyboardInterrupt):
        repeat_until_interrupted(lambda: kernel.decide_registers(*arguments))
