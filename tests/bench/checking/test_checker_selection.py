"""Who judges: the model that is named, the checkers of the run's workload, or what fits the operations."""

import json
import re
import sys
from pathlib import Path

import pytest
from stored_plans import stored

from splitbrain.bench.cli import main
from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.run import run
from splitbrain.reports.counterexample.explain import explain

pytestmark = pytest.mark.usefixtures("in_tmp_path")


def paired(*rows: tuple[int, str, object, object], key: str | None = None) -> str:
    """A file with operations (client, name, input, output) one after another."""
    lines = [
        {
            "client": client,
            "op": f,
            "key": key,
            "in": given,
            "out": answer,
            "call": 10 * place,
            "return": 10 * place + 5,
        }
        for place, (client, f, given, answer) in enumerate(rows)
    ]
    Path("h.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    return "h.jsonl"


def check(*arguments: str) -> int:
    return main.run(["check", *arguments])


@pytest.mark.slow
def test_a_run_is_judged_by_its_workload_and_told_as_in_its_report(capsys: pytest.CaptureFixture[str]) -> None:
    result = run(stored("forgotten replies"), Path("one"))
    assert check("one") == 1
    out = capsys.readouterr().out
    evidence = [
        line for verdict in result.verdicts for line in explain(verdict, result.history, result.record.started_at)
    ]
    assert evidence
    for line in evidence:
        assert line in out
    assert check("one/history.jsonl") == 1


@pytest.mark.parametrize(("system", "workload"), [("ping_pong", "ping"), ("transactions", "transactions")])
def test_runs_that_no_model_would_fit(system: str, workload: str, capsys: pytest.CaptureFixture[str]) -> None:
    run(Test(system=system, workload=workload, seed=1, faults="none", operations=20), Path("one"))
    assert check("one") == 0
    assert not re.search("note:|warning:", capsys.readouterr().out)


def test_no_module_of_a_stranger_is_imported(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    run(Test(system="raft", workload="register", seed=1, faults="none", operations=20), Path("one"))
    recorded = Path("one/test.json")
    recorded.write_text(recorded.read_text().replace('"workload": "register"', '"workload": "stranger:WORKLOAD"'))
    Path("stranger.py").write_text("from splitbrain.bench.workloads.register import WORKLOAD\n")
    assert check("one") == 0
    out = capsys.readouterr().out
    assert "stranger" not in sys.modules
    assert "note: this run's workload stranger:WORKLOAD is not loaded automatically; pass --workload stranger" in out
    monkeypatch.syspath_prepend(".")
    assert check("one", "--workload", "stranger:WORKLOAD") == 0
    assert "stranger" in sys.modules
    assert not re.search("note:|warning:", capsys.readouterr().out)
    sys.modules.pop("stranger")


@pytest.mark.parametrize(
    ("rows", "without", "instead"),
    [
        ([(0, "read", None, 0), (0, "write", 3, None)], 1, "register:0"),
        ([(0, "put", 7, None), (1, "get", None, 7), (2, "delete", None, None), (1, "get", None, 0)], 1, "kv:0"),
        ([(0, "read", None, 5), (0, "inc", None, None), (0, "read", None, 6)], 1, "counter:5"),
        ([(0, "acquire", None, None), (1, "release", None, None)], 1, "mutex:anybody"),
        ([(0, "acquire", None, None), (0, "acquire", None, None)], 1, "reentrant-mutex"),
        ([(0, "enqueue", 1, None), (0, "enqueue", 2, None), (1, "dequeue", None, 2)], 1, "unordered-queue"),
    ],
)
def test_what_nobody_recorded_is_named(
    rows: list[tuple[int, str, object, object]], without: int, instead: str, capsys: pytest.CaptureFixture[str]
) -> None:
    path = paired(*rows)
    assert check(path) == without
    assert f"it is valid with --model {instead};" in capsys.readouterr().out
    assert check(path, "--model", instead) == 0
    capsys.readouterr()
    assert check(path, "--json") == without
    assert json.loads(capsys.readouterr().out)["valid_instead"] == instead


def test_a_violation_is_not_explained_away(capsys: pytest.CaptureFixture[str]) -> None:
    for rows in (
        [(0, "write", 1, None), (0, "write", 2, None), (1, "read", None, 1)],
        [(0, "inc", None, None), (0, "read", None, 0)],
        [(0, "enqueue", 1, None), (0, "dequeue", None, 1), (0, "dequeue", None, 1)],
    ):
        assert check(paired(*rows)) == 1
        assert "valid with" not in capsys.readouterr().out


def test_operations_by_other_names(capsys: pytest.CaptureFixture[str]) -> None:
    path = paired((0, "store", 1, 1), (0, "swap-if", (1, 2), (1, 2)), (1, "load", None, 2))
    assert check(path) == 2
    assert "no model supports the operations read, swap-if, write" in capsys.readouterr().out
    assert check(path, "--f", "store=write,load=read", "--f", "swap-if=cas") == 0
    assert check(path, "--f", "store") == BAD_INPUT
    assert "as in put=write" in capsys.readouterr().err


def test_collections_by_name(capsys: pytest.CaptureFixture[str]) -> None:
    path = paired((0, "generate", None, 7), (1, "generate", None, 7))
    assert check(path) == 1
    assert "duplicate ID: 7" in capsys.readouterr().out
    assert check(path, "--json") == 1
    (finding,) = json.loads(capsys.readouterr().out)["details"]["findings"]
    assert (finding["anomaly"], finding["value"]) == ("given out twice", 7)
    assert check(path, "--model", "total-queue") == BAD_INPUT
    assert "is a generate: the checker total-queue supports dequeue, drain, enqueue" in capsys.readouterr().err
    path = paired((0, "acquire", None, 2), (1, "acquire", None, 3))
    assert check(path, "--model", "lock") == 1
    assert check(path, "--model", "lock:leases") == 0
