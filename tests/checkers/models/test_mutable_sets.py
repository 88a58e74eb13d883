"""Sets with `remove` and `contains`."""

import json
from collections import Counter
from itertools import permutations
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain import History, check
from splitbrain.bench.cli.checking import check_paths


def record(at: int, op: str, value: Any, result: Any, took: int | None = 1) -> dict[str, Any]:
    return {"thread": at, "op": op, "value": value, "result": result, "start": 2 * at, "end": took and 2 * at + took}


def is_legal(order: tuple[dict[str, Any], ...]) -> bool:
    """A timeout that takes no effect can come last."""
    elements: set[int] = set()
    for place, each in enumerate(order):
        expected = sorted(elements) if each["op"] == "read" else (each["value"] in elements) != (each["op"] == "add")
        if each["end"] and (each["result"] != expected or any(it["start"] > each["end"] for it in order[:place])):
            return False
        if each["op"] in ("add", "remove"):
            (elements.add if each["op"] == "add" else elements.discard)(each["value"])
    return True


def test_verdicts_agree_with_brute_force(share: float) -> None:
    random, verdicts = Random(1), Counter[bool]()
    for _ in range(round(600 * share)):
        records = [record(0, "add", 1, True)]
        for at, op in enumerate(["contains", *random.choices(("add", "remove", "contains", "read"), k=3)], 1):
            took = random.choice((1, 2, 5, None))
            value, result = (None, [1]) if op == "read" else (random.choice((1, 1, 2)), random.random() < 0.6)
            records.append(record(at, op, value, took and result, took))
        expected = any(map(is_legal, permutations(records)))
        verdict = check(History.from_records(records, answers="true=value"))
        assert verdict.validity == ("valid" if expected else "invalid"), records
        assert expected or verdict.explain()
        verdicts[expected] += 1
    assert min(verdicts[True], verdicts[False]) > verdicts.total() / 10


@pytest.mark.parametrize("names", ["add remove contains", "insert delete contains", "SADD SREM SISMEMBER"])
@pytest.mark.parametrize("truth", [bool, int])
@pytest.mark.parametrize("found", [False, True])
def test_operation_aliases_and_numeric_booleans_are_accepted(names: str, truth: type, found: bool) -> None:
    results = map(truth, (True, True, found))
    records = [record(at, op, 5, next(results)) for at, op in enumerate(names.split())]
    assert check(History.from_records(records)).validity == ("invalid" if found else "valid")


def test_true_may_only_report_success() -> None:
    records = [record(at, op, 5, True) for at, op in enumerate(("add", "add", "contains"))]
    assert check(History.from_records(records)).validity == "unknown"
    assert check(History.from_records(records, answers="add:true=ok")).validity == "valid"


@pytest.mark.parametrize("found", [False, True])
def test_the_element_may_be_the_key(found: bool) -> None:
    steps = [("add", 5, True), ("add", 6, True), ("remove", 5, True), ("contains", 5, found)]
    records = [record(at, op, None, result) | {"key": key} for at, (op, key, result) in enumerate(steps)]
    assert check(History.from_records(records)).validity == ("invalid" if found else "valid")


@pytest.mark.usefixtures("verbose")
def test_the_responses_of_add_count_as_checked(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    steps = [("add", True), ("add", False), ("remove", None), ("add", True)]
    path = tmp_path / "set.json"
    path.write_text(json.dumps([record(at, op, 5, result) for at, (op, result) in enumerate(steps)]))
    assert check_paths([str(path)]) == 0
    assert "add:<all>=ok" not in capsys.readouterr().out


@pytest.mark.parametrize("removed_again", [False, True])
def test_a_set_that_only_shrinks(removed_again: bool, tmp_path: Path) -> None:
    steps = [("remove", 5, True), ("remove", 6, False), ("remove", 5, removed_again), ("contains", 5, False)]
    records = [record(at, *step) for at, step in enumerate(steps)]
    path = tmp_path / "set.json"
    path.write_text(json.dumps(records))
    assert check_paths([str(path)], initial="[5]") == int(removed_again)
