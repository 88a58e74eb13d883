"""A long invalid history is explained from its columns, without an object for each operation."""

import json
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from random import Random
from unittest.mock import Mock

import pytest
from checker_suite.clients import Load, records
from cli_runner import Command

import splitbrain
from splitbrain.checkers.consistency.grading import MAX_OPERATIONS
from splitbrain.checkers.linearizability import key_checks
from splitbrain.histories import general_reader
from splitbrain.histories.columns import Columns
from splitbrain.histories.operation import Operation

pytestmark = pytest.mark.slow

LENGTH = MAX_OPERATIONS + 1
"""In a shorter history, the search for a sequential order uses all operations."""
STALE = object()


def invalid_file(folder: Path, kind: str, result: object, position: float = 0.9) -> str:
    """Write a history in which one read, after this share of the operations, has a wrong result."""
    operations = [*records(Load(kind, LENGTH, keys=200, clients=3), Random(1))]
    reads = [op for op in operations if op["key"] == "k0" and op["op"] in ("get", "read") and op["out"]]
    *earlier, culprit = reads[: int(position * len(reads))]
    if result is STALE:
        result = next(op["out"] for op in reversed(earlier) if op["out"] != culprit["out"])
    culprit["out"] = result
    path = folder / "invalid.jsonl"
    path.write_text("".join(f"{json.dumps(op)}\n" for op in operations))
    return str(path)


@pytest.fixture
def created(monkeypatch: pytest.MonkeyPatch) -> set[int]:
    """The rows for which an `Operation` was created."""
    indexes: set[int] = set()
    create = Columns.operations

    def counting(columns: Columns, rows: Iterable[int] | None = None) -> list[Operation]:
        operations = create(columns, rows)
        indexes.update(operation.index for operation in operations)
        return operations

    monkeypatch.setattr(Columns, "operations", counting)
    return indexes


@pytest.mark.parametrize(
    ("kind", "result", "position"),
    [
        ("kv", STALE, 0.2),
        ("kv", "(v,0)", 0.9),
        ("unique", STALE, 0.9),
        ("unique", 10**9, 0.2),
        ("unique", -1, 0.9),
        ("cas", STALE, 0.4),
        ("cas", 7, 0.9),
    ],
)
def test_no_output_needs_an_object_per_operation(
    kind: str, result: object, position: float, cli: Command, created: set[int], tmp_path: Path, monkeypatch
) -> None:
    # A page has an object for each operation that it lists, so make it much smaller than the history.
    monkeypatch.setattr("splitbrain.reports.html.viewer.data.MAX_OPERATIONS", 1_000)
    monkeypatch.setattr("splitbrain.reports.html.viewer.data.NEIGHBOURS", 0)
    path = invalid_file(tmp_path, kind, result, position)
    assert "k0" in splitbrain.check(path).explain()
    assert cli("check", path).exit_code == 1
    assert 0 < len(created) < LENGTH / 50, "the invalid key, and the first few operations"

    assert cli("check", path, "--json", "--report", str(tmp_path / "report.html")).exit_code == 1
    assert len(created) < LENGTH / 10, "the report lists the operations around the violation"


def test_an_ambiguous_read_costs_one_parse_and_one_check_per_meaning(
    cli: Command, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    parse, check = Mock(wraps=general_reader.plain_history), Mock(wraps=key_checks.check_columns)
    monkeypatch.setattr(general_reader, "plain_history", parse)
    monkeypatch.setattr(key_checks, "check_columns", check)
    assert "every interpretation gives this verdict" in cli("check", invalid_file(tmp_path, "unique", -1)).stdout
    assert parse.call_count == 1
    assert [len(call.args[1]) for call in check.call_args_list].count(LENGTH) == 2


@pytest.mark.parametrize(("other_result", "model"), [(7, "register:7"), (None, None)])
def test_an_alternative_model_must_fit_the_other_keys_too(
    other_result: int | None, model: str | None, cli: Command, tmp_path: Path
) -> None:
    steps = [("read", 0, None, 7), ("read", 1, None, other_result), *(("write", 2, n, None) for n in range(10, 99))]
    operations = (
        {"client": 0, "op": f, "key": key, "in": argument, "out": result, "call": 2 * row, "return": 2 * row + 1}
        for row, (f, key, argument, result) in enumerate(steps)
    )
    path = tmp_path / "history.jsonl"
    path.write_text("\n".join(map(json.dumps, operations)))
    assert json.loads(cli("check", str(path), "--json", "--initial", "null").stdout)["valid_instead"] == model


def test_a_counterexample_loads_no_fault_types(tmp_path: Path) -> None:
    command = [sys.executable, "-X", "importtime", "-m", "splitbrain", "check", invalid_file(tmp_path, "kv", STALE)]
    loaded = subprocess.run(command, capture_output=True, text=True, check=False).stderr
    assert "splitbrain.reports.counterexample.explain" in loaded
    assert "splitbrain.nemesis.faults" not in loaded
    assert "splitbrain.systems.system" not in loaded
