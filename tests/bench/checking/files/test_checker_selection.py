"""Who judges: the model that is named, the checkers of the run's workload, or what fits the operations."""

import json
import re
import sys
from pathlib import Path

import pytest
from cli_runner import Command
from stored_plans import stored

from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.run import run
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


@pytest.mark.slow
def test_checking_a_run_uses_its_workload_and_matches_its_report(cli: Command) -> None:
    result = run(stored("forgotten replies"), Path("one"))
    outcome = cli("check", "one")
    assert outcome.exit_code == 1
    out = outcome.stdout
    evidence = [
        line for verdict in result.verdicts for line in explain(verdict, result.history, result.record.started_at)
    ]
    assert evidence
    for line in evidence:
        assert line in out
    assert cli("check", "one/history.jsonl").exit_code == 1


@pytest.mark.parametrize(("system", "workload"), [("ping_pong", "ping"), ("transactions", "transactions")])
@pytest.mark.usefixtures("verbose")
def test_runs_without_a_matching_model_can_be_checked(system: str, workload: str, cli: Command) -> None:
    run(Test(system=system, workload=workload, seed=1, faults="none", operations=20), Path("one"))
    result = cli("check", "one")
    assert result.exit_code == 0
    assert not re.search("note:|warning:", result.stdout)


@pytest.mark.usefixtures("verbose")
def test_no_untrusted_module_is_imported(monkeypatch: pytest.MonkeyPatch, cli: Command) -> None:
    run(Test(system="raft", workload="register", seed=1, faults="none", operations=20), Path("one"))
    recorded = Path("one/test.json")
    recorded.write_text(recorded.read_text().replace('"workload": "register"', '"workload": "stranger:WORKLOAD"'))
    Path("stranger.py").write_text("from splitbrain.bench.workloads.register import WORKLOAD\n")
    result = cli("check", "one")
    assert result.exit_code == 0
    out = result.stdout
    assert "stranger" not in sys.modules
    assert "note: this run's workload stranger:WORKLOAD is not loaded automatically; pass --workload stranger" in out
    monkeypatch.syspath_prepend(".")
    result = cli("check", "one", "--workload", "stranger:WORKLOAD")
    assert result.exit_code == 0
    assert "stranger" in sys.modules
    assert not re.search("note:|warning:", result.stdout)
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
def test_a_model_that_makes_the_history_valid_is_suggested(
    rows: list[tuple[int, str, object, object]], without: int, instead: str, cli: Command
) -> None:
    path = paired(*rows)
    result = cli("check", path)
    assert result.exit_code == without
    assert f"it is valid with --model {instead};" in result.stdout
    assert cli("check", path, "--model", instead).exit_code == 0
    result = cli("check", path, "--json")
    assert result.exit_code == without
    assert json.loads(result.stdout)["valid_instead"] == instead


@pytest.mark.usefixtures("verbose")
def test_no_other_model_is_suggested_for_a_real_violation(cli: Command) -> None:
    for rows in (
        [(0, "write", 1, None), (0, "write", 2, None), (1, "read", None, 1)],
        [(0, "inc", None, None), (0, "read", None, 0)],
        [(0, "enqueue", 1, None), (0, "dequeue", None, 1), (0, "dequeue", None, 1)],
    ):
        result = cli("check", paired(*rows))
        assert result.exit_code == 1
        assert "valid with" not in result.stdout


def test_f_option_maps_operation_names(cli: Command) -> None:
    path = paired((0, "store", 1, 1), (0, "swap-if", (1, 2), (1, 2)), (1, "load", None, 2))
    result = cli("check", path)
    assert result.exit_code == 2
    assert "no model supports the operations read, swap-if, write" in result.stdout
    assert cli("check", path, "--f", "store=write,load=read", "--f", "swap-if=cas").exit_code == 0
    result = cli("check", path, "--f", "store")
    assert result.exit_code == BAD_INPUT
    assert "as in put=write" in result.stderr


def test_collection_checkers_are_inferred_or_selected_by_name(cli: Command) -> None:
    path = paired((0, "generate", None, 7), (1, "generate", None, 7))
    result = cli("check", path)
    assert result.exit_code == 1
    assert "duplicate ID: 7" in result.stdout
    result = cli("check", path, "--json")
    assert result.exit_code == 1
    (finding,) = json.loads(result.stdout)["details"]["findings"]
    assert (finding["anomaly"], finding["value"]) == ("given out twice", 7)
    result = cli("check", path, "--model", "total-queue")
    assert result.exit_code == BAD_INPUT
    assert "is a generate: the checker total-queue supports dequeue, drain, enqueue" in result.stderr
    path = paired((0, "acquire", None, 2), (1, "acquire", None, 3))
    assert cli("check", path, "--model", "lock").exit_code == 1
    assert cli("check", path, "--model", "lock:leases").exit_code == 0
