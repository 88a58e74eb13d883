"""An operation whose input has the wrong shape causes neither a pass nor an internal error."""

import json
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT


@pytest.mark.parametrize(("name", "options"), [("compare-exchange", []), ("frob", ["--f", "frob=cas"])])
def test_a_comparison_needs_a_pair(
    name: str, options: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text(json.dumps({"client": 0, "op": name, "in": 3, "out": 1, "call": 3, "return": 4}) + "\n")
    assert run(["check", str(path), *options]) == BAD_INPUT
    assert f"the input of {name} is 3: it must be the list [expected, new]" in capsys.readouterr().err


def test_a_transaction_without_steps_or_an_invocation_is_inconclusive(tmp_path: Path) -> None:
    path = tmp_path / "history.edn"
    path.write_text("{:type :ok :process 0 :f :txn :value nil}\n")
    assert run(["check", str(path)]) == 2
