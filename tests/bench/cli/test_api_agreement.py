"""The command line and Python say the same of every history, and of every run what the run itself said."""

import json
from pathlib import Path

import pytest
from campaign import run_finding_bug
from cli_runner import Command
from seed_search import passing

import splitbrain
from splitbrain.bench.definition.catalogue import SYSTEMS, system
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.checkers.models import NAMES

EXITS = {"valid": 0, "invalid": 1, "unknown": 2}
HISTORIES = sorted((Path(__file__).resolve().parents[2] / "findings").iterdir())


@pytest.mark.slow
@pytest.mark.parametrize("name", SYSTEMS)
def test_api_and_cli_reproduce_the_verdict_of_a_stored_run(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cli: Command
) -> None:
    """Broken invariants and liveness included, which no history shows."""
    monkeypatch.setattr("splitbrain.bench.diagnosis.trace_rerun.TraceRerun._observe", lambda *_: None)  # It takes long.
    broken = run_finding_bug(name, next(iter(system(name).bugs))).test
    for test, expected in ((broken, "invalid"), (passing(name, workload=broken.workload).test, "valid")):
        result = splitbrain.run(test, tmp_path / expected)
        assert result.record.grade == expected
        assert splitbrain.check(tmp_path / expected).validity == expected
        assert cli("check", str(tmp_path / expected)).exit_code == EXITS[expected]


@pytest.mark.parametrize("path", HISTORIES, ids=lambda path: path.name)
@pytest.mark.slow
def test_api_and_cli_agree_on_history_files(path: Path, cli: Command) -> None:
    assert cli("check", str(path), "--time", "20s").exit_code == EXITS[splitbrain.check(path, budget=20).validity]


def test_check_with_an_explicit_model_notes_other_failures_of_the_run(tmp_path: Path, cli: Command) -> None:
    splitbrain.run(splitbrain.Test(system="raft", seed=1, operations=20, faults="none"), tmp_path / "run")
    results = tmp_path / "run" / "results.json"
    data = json.loads(results.read_text())
    data["record"]["liveness"] = {"promised": True, "met": False, "sentence": "nobody was served"}
    data["record"] |= {"grade": "invalid", "sentence": "no service, even without faults: nobody was served"}
    results.write_text(json.dumps(data))
    result = cli("check", str(tmp_path / "run"))
    assert result.exit_code == 1
    assert "INVALID" in result.stdout
    assert splitbrain.check(tmp_path / "run").reason == "no service, even without faults: nobody was served"
    result = cli("check", str(tmp_path / "run"), "--model", "cas-register")
    assert result.exit_code == 0
    assert "note: the run was invalid: no service, even without faults" in result.stdout


@pytest.mark.parametrize("name", NAMES)
def test_api_and_cli_agree_on_every_model_name(name: str, tmp_path: Path, cli: Command) -> None:
    """Of checkers of collections, too."""
    records = [{"client": 0, "op": "add", "value": 1, "start": 0, "end": 1}]
    path = tmp_path / "history.json"
    path.write_text(json.dumps(records))
    try:
        found = EXITS[splitbrain.check(path, name).validity]
    except splitbrain.SplitbrainError:
        found = BAD_INPUT
    assert cli("check", str(path), "--model", name).exit_code == found


def test_duplicate_ids_are_invalid() -> None:
    ids = [{"client": n, "op": "generate", "result": 7, "start": 2 * n, "end": 2 * n + 1} for n in range(2)]
    assert splitbrain.check(ids).validity == "invalid"
    assert splitbrain.check(ids[:1]).validity == "valid"
