"""`splitbrain check` on transactions: it sees what they are, judges them by level, and explains what is wrong."""

import json
from pathlib import Path

import pytest

from splitbrain import check
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.checkers.verdict import Validity

SKEW = """
{:type :invoke, :process 0, :f :txn, :value [[:r x nil] [:append y 1]], :index 0, :time 1000000}
{:type :invoke, :process 1, :f :txn, :value [[:r y nil] [:append x 1]], :index 1, :time 2000000}
{:type :ok, :process 0, :f :txn, :value [[:r x nil] [:append y 1]], :index 2, :time 3000000}
{:type :ok, :process 1, :f :txn, :value [[:r y nil] [:append x 1]], :index 3, :time 4000000}
"""


@pytest.fixture
def skew(tmp_path: Path) -> str:
    (tmp_path / "skew.edn").write_text(SKEW)
    return str(tmp_path / "skew.edn")


def test_the_manual_shows_what_is_printed(skew: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["check", skew]) == 1
    printed = capsys.readouterr().out.replace(skew, "skew.edn")
    manual = (Path(__file__).parents[3] / "docs" / "how-to" / "transactions.md").read_text()
    assert f"$ splitbrain check skew.edn\n{printed}```" in manual


def test_the_manual_shows_the_output_for_its_sql_log(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    manual = (Path(__file__).parents[3] / "docs" / "how-to" / "transactions.md").read_text()
    log = tmp_path / "statements.csv"
    log.write_text(next(block for block in manual.split("```\n") if block.startswith("session,")))
    assert run(["check", str(log)]) == 1
    assert capsys.readouterr().out.replace(str(log), log.name) in manual


def test_level_option_selects_the_isolation_level(skew: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["check", skew, "--level", "snapshot-isolation"]) == 0
    assert run(["check", skew, "--level", "Serializable"]) == 1
    assert run(["check", skew, "--level", "repeatable-read"]) == BAD_INPUT
    assert "repeatable read is ambiguous" in capsys.readouterr().err
    assert run(["check", skew, "--level", "causal", "--model", "register"]) == BAD_INPUT
    assert run(["check", skew, "--model", "multi-register"]) == 1  # as before there were levels


def test_all_levels_are_in_the_json_and_the_cycle_on_the_page(
    skew: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    page = tmp_path / "page.html"
    assert run(["check", skew, "--json", "--report", str(page)]) == 1
    found = json.loads(capsys.readouterr().out)
    levels = {name: each["verdict"] for name, each in found["details"]["levels"].items()}
    assert levels["strong-snapshot-isolation"] == "valid"
    assert levels["serializable"] == levels["strict-serializable"] == "invalid"
    assert [each["why"] for each in found["evidence"][0]["cycle"]] == ["x: missed 1", "y: missed 1"]
    assert "<svg" in page.read_text()


def test_python_api_gives_the_same_verdict(skew: str) -> None:
    verdict = check(skew)
    assert verdict.validity is Validity.INVALID
    assert "T1 read x without 1" in verdict.explain()
