"""The caveat of a pass appears in every output, not only in that of a single run."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.caveats import CaveatCounts
from splitbrain.bench.cli.main import run as command
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.run_counts import RunCounts

TEST = ["exactly_once", "--faults", "faults.json", "--operations", "40"]
TEXT = "fault 1 (kill) never fired"


@pytest.fixture(autouse=True)
def schedule(in_tmp_path):
    delay = {"family": "messages.delay", "on": "all", "at": "1ms", "lasts": "10s", "rate": 1, "delay": "5ms"}
    Path("faults.json").write_text(json.dumps([delay, {"family": "kill", "on": "s1", "at": "1h", "lasts": "1s"}]))


@pytest.mark.slow
@pytest.mark.parametrize(
    "words", [["run"], ["run", "--seeds", "2", "-j", "1"], ["campaign", "--seeds", "2", "-j", "1"]]
)
def test_terminal_and_json_show_a_caveat_once(words, capsys):
    assert command([*words, *TEST, "--seed", "1"]) == 0
    assert capsys.readouterr().out.count(TEXT) == 1
    assert command([*words, *TEST, "--seed", "1", "--json"]) == 0
    (caveat,) = json.loads(capsys.readouterr().out)["caveats"]
    assert (caveat["code"], caveat.get("count")) == ("fault-never-fired", 2 if "--seeds" in words else None)


@pytest.mark.slow
def test_campaign_files_show_caveats():
    assert command(["campaign", *TEST, "--seeds", "2", "-j", "1", "--junit", "out.xml", "--markdown", "out.md"]) == 0
    (results,) = {path.resolve() for path in Path("runs").rglob("results.jsonl")}
    for path in (Path("out.xml"), Path("out.md"), results.with_name("index.html")):
        assert TEXT in path.read_text(encoding="utf-8"), path


@pytest.mark.slow
def test_pytest_shows_a_caveat_once_per_test():
    Path("test_it.py").write_text(
        "import splitbrain\n@splitbrain.seeds(3)\ndef test_it(seed):\n"
        "    splitbrain.verify('exactly_once', faults='faults.json', operations=40, seed=seed)\n"
    )
    output = subprocess.run([sys.executable, "-m", "pytest"], capture_output=True, text=True, check=True).stdout
    assert output.count(TEXT) == 1
    assert "in 3 runs of this test" in output


def test_only_passed_runs_are_counted():
    counts, caveats = CaveatCounts(), (Caveat("fault-never-fired", TEXT),)
    for seed, grade in enumerate(("unknown", "valid")):
        counts.add(
            ResultRow(number=seed, seed=seed, grade=grade, system="s", workload="kv", faults="kill", caveats=caveats)
        )
    assert [(each.count, each.passed, each.seed) for each in counts.listed()] == [(1, 1, 1)]


def passed_row(*caveats, system="s", reached=()):
    test = {"system": system, "workload": "kv", "faults": "kill,messages", "seed": 0}
    return ResultRow(number=0, grade="valid", caveats=caveats, tested=RunCounts(reached=reached), **test)


@pytest.mark.parametrize(
    ("subject", "other_run", "is_warning"),
    [
        ("a failover", passed_row(reached=("a failover",)), False),
        ("a failover", passed_row(reached=("--faults kill",)), True),
        ("a failover", passed_row(reached=("a failover",), system="another"), True),
        ("", passed_row(reached=("a failover",)), True),
    ],
)
def test_another_run_makes_up_for_a_caveat_by_reaching_its_subject(subject, other_run, is_warning):
    rows = [passed_row(Caveat("code", TEXT, subject=subject)), other_run]
    for order in (rows, rows[::-1]):
        counts = CaveatCounts()
        for row in order:
            counts.add(row)
        assert [each.code for each in counts.listed()] == ["code"]
        assert counts.warnings() == (counts.listed() if is_warning else [])
