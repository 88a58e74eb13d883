"""The output of commands without `-v`: its length, its order, and the run that `latest` means."""

import json
import re
import shlex
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
from msgspec.structs import replace
from seed_search import passing

from splitbrain import Test, run
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.cli.run_output import brief as lines_of
from splitbrain.bench.cli.series import Series
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage.run_directory import find_run, read_results
from splitbrain.bench.web.index import RunIndex
from splitbrain.reports.model.violation import Violation

BUG = ("ping_pong", "--bug", "previous-ping", "--faults", "none")
STALE = ("raft", "--bug", "reads-locally", "--faults", "cut.json", "--servers", 3, "--keys", 1)
CUT = '[{"family": "partition", "shape": "isolate", "on": "leader", "at": "400ms", "lasts": "900ms"}]'


@pytest.fixture(autouse=True)
def narrow_terminal_and_schedule(monkeypatch, in_tmp_path):
    monkeypatch.setenv("COLUMNS", "80")
    Path("cut.json").write_text(CUT)


@pytest.fixture
def printed(cli):
    def run(code, *arguments):
        """The lines of standard error, then those of standard output."""
        result = cli(*arguments, expect=code)
        return (result.stderr + result.stdout).splitlines()

    return run


@pytest.fixture
def terminal(capsys, monkeypatch):
    monkeypatch.setattr(type(sys.stdout), "isatty", lambda stream: stream is sys.stdout)
    monkeypatch.setenv("TERM", "xterm")


@pytest.mark.slow
@pytest.mark.parametrize("system", ["ping_pong", "raft", "lock_service"])
def test_a_pass_takes_at_most_8_lines(printed, terminal, system):
    seed = passing(system).test.seed
    lines = printed(0, "run", system, "--seed", seed)
    assert len(lines) <= 8
    assert "VALID  " in lines[1]
    assert f"Reproduce:  splitbrain run {system} --seed {seed}" in lines[-1]
    assert not any("warning" in line for line in lines)


@pytest.mark.slow
def test_a_failure_ends_with_one_verdict_and_three_commands(printed):
    lines = printed(1, "run", *STALE, "--seed", 4)
    assert len(lines) <= 25
    assert ["ms", "node", "event", "effect"] in map(str.split, lines)
    (verdict,) = (line for line in lines if "INVALID" in line)
    assert re.match(r"INVALID  stale read.* on x: ", verdict)
    explain, inspect, reproduce = (shlex.split(line) for line in lines if "splitbrain " in line)
    assert printed(1, *reproduce[2:], "-q") == [f"{verdict} (raft, bug reads-locally, seed 4)"]
    assert explain[1:] == ["splitbrain", "explain", inspect[-1]]
    assert Path(inspect[-1], "report.html").is_file()


@pytest.mark.slow
@pytest.mark.long
def test_a_shrunk_failure_shows_only_the_smallest_run_in_25_rows(printed, terminal):
    lines = printed(1, "run", "exactly_once", "--bug", "no-table", "--until-failure", "--seed", 1, "--shrink")
    assert len(lines) <= 25
    smallest = read_results(find_run("latest", Path("runs")) / "smallest")
    assert sum("INVALID" in line for line in lines) == 1
    assert re.search(rf"Shrunk from \d+ operations to {smallest.operations}\b", "".join(lines))
    assert sum(line.startswith("\x1b[1;31m> ") for line in lines) == 1
    assert "1 failed in " in lines[-1]


def test_the_verdict_names_the_violation_that_is_shown(printed):
    printed(1, "run", *BUG, "--seed", 1, "--operations", 5)
    results = read_results(find_run("latest", Path("runs")))
    broken = Violation(kind="invariant", found_by="one-vote", sentence="s1 has voted twice")
    lines = [line.text for line in lines_of(results, replace(results, violation=broken, operations=2), [], None)]
    assert "INVALID  invariant one-vote broken: s1 has voted twice" in lines


@pytest.mark.slow
def test_long_counterexamples_are_truncated_and_all_warnings_are_kept(printed, terminal):
    printed(1, "run", *STALE, "--seed", 4)
    results = read_results(find_run("latest", Path("runs")))
    record = replace(results.record, warnings=("word " * 60,) * 9)
    violation = replace(
        results.violation, key=None, allowed=(), evidence=tuple(f"row {number}" for number in range(200))
    )
    lines = lines_of(replace(results, record=record, violation=violation), None, [], None)
    text = "\n".join(line.text for line in lines)
    assert re.search(r"… \d+ more lines in the report", text)
    wrong, contradicted = (results.violation.evidence[place] for place in reversed(violation.crux))
    assert wrong.startswith("> ")
    assert re.match(r"  c\d ", contradicted)
    assert all(f"row {place}\n" in text for place in violation.crux)
    assert (text.count("  row "), text.count("warning: word")) == (12, 9)
    assert results.record.story.sentences[-1].row.label in text
    passed = lines_of(replace(results, record=replace(record, grade="valid"), violation=None), None, [], None)
    assert sum(line.text.startswith("warning: ") for line in passed) == 9


def test_verbose_has_the_tables_and_a_flag_wins_over_the_environment(printed, monkeypatch):
    assert any(
        line.split()[:2] == ["operations", "count"] for line in printed(0, "run", "ping_pong", "--seed", 1, "-v")
    )
    monkeypatch.setenv("SPLITBRAIN_VERBOSE", "1")
    (line,) = printed(0, "run", "ping_pong", "--seed", 1, "-q")
    assert line.startswith("VALID  ")


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "explain", "replay", "shrink"])
def test_latest_works_in_every_command_and_quiet_is_one_line(printed, command):
    printed(1, "run", *BUG, "--seed", 1, "--operations", 5)
    lines = [line for line in printed(1, command, "latest", "-q") if "recorded with different code" not in line]
    assert [line.split()[0] for line in lines] == ["INVALID"]


@pytest.mark.parametrize(("earlier", "heading"), [("inert", ["", "Seed 1 failed:"]), ("valid", [])])
def test_the_line_of_another_seed_is_not_the_heading_of_a_failure(capsys, earlier, heading):
    series = Series("ping_pong", Path("runs"), 2, until_failure=True)
    for seed, grade in enumerate((earlier, "invalid")):
        row = row_without_result(Job(test=Test("ping_pong", seed=seed)), grade, "the reason")
        series.on_result(replace(row, number=seed, directory="runs/saved"))
    series.close()
    series.introduce(series.failure)
    assert capsys.readouterr().out.splitlines()[-2:] == heading


@pytest.mark.slow
@pytest.mark.parametrize("columns", ["80", "120"])
def test_an_invariant_is_printed_in_full_once(printed, monkeypatch, columns):
    monkeypatch.setenv("COLUMNS", columns)
    bug = ("primary_backup", "--bug", "no-backup-ack", "--fail-on", "linearizable")
    lines = printed(1, "run", *bug, "--until-failure", "--seed", 2)
    finding = read_results(find_run("latest", Path("runs"))).record.findings[0]
    assert " ".join(" ".join(lines).split()).count(finding.sentence) == 1


@pytest.mark.slow
def test_a_series_ends_with_its_counts(printed):
    lines = printed(0, "run", "ping_pong", "--seed", 1, "--seeds", 10, "--faults", "none")
    assert len(lines) <= 6
    table = dict(zip(lines[1].split(), lines[2].split(), strict=True))
    operations = sum(len(run("ping_pong", seed=seed, faults="none").history) for seed in range(1, 11))
    assert (table["runs"], table["failed"], table["operations"], table["faults"]) == ("10", "0", f"{operations:,}", "0")
    assert re.fullmatch(r"10 passed in [\d.]+ s", lines[-1])


@pytest.mark.slow
def test_a_series_lists_a_few_failures_and_writes_junit(printed):
    lines = printed(1, "run", *BUG, "--seed", 1, "--seeds", 15, "--operations", 5, "--junit", "results.xml")
    assert len(lines) <= 30
    assert "… and 7 more: see `splitbrain list runs`, or run with -v" in lines
    assert lines[-1].startswith("15 failed in ")
    assert ElementTree.parse("results.xml").find(".//failure").get("message").startswith("15 × invalid")
    assert json.loads((find_run("latest", Path("runs")) / "test.json").read_text())["test"]["seed"] == 15
    assert "there is no directory nowhere" in printed(BAD_INPUT, "run", *BUG, "--junit", "nowhere/results.xml")[0]


@pytest.mark.slow
@pytest.mark.sample
def test_a_campaign_ends_with_its_counts_and_latest_is_its_failure(printed):
    printed(0, "run", "ping_pong", "--seed", 1)
    lines = printed(1, "campaign", *STALE, "--seed", 3, "--seeds", 2, "--jobs", 1)
    assert any(line.startswith("1 × raft: stale read") for line in lines)
    assert lines[-2].startswith("1 new failure group: 1 passed, 1 failed in ")
    assert printed(1, "explain", "-q")[0].endswith("seed 4)")
    assert len(printed(0, "campaign", "ping_pong", "--seeds", 2, "--jobs", 1, "--faults", "none")) <= 6
    too_short = ("raft", "--name", "short", "--seeds", 1, "--jobs", 1, "--faults", "none", "--time", "1ms")
    assert printed(2, "campaign", *too_short)[-2].startswith("1 inconclusive in ")


@pytest.mark.slow
def test_git_ignores_only_a_folder_of_runs_that_the_command_created(printed):
    printed(0, "run", "ping_pong", "--seed", 1)
    assert Path("runs/.gitignore").read_text() == "*\n"
    printed(0, "run", "ping_pong", "--seed", 1, "--runs-dir", ".")
    assert not Path(".gitignore").exists()


def test_the_list_of_runs_fits_80_columns(printed):
    printed(1, "run", *BUG, "--seed", 1, "--operations", 5)
    head, *reason = printed(0, "list", "runs")
    assert head.endswith("invalid")
    assert reason
    assert all(re.match(r"    \S", line) and len(line) <= 80 for line in reason)


def test_a_system_has_one_name_whichever_module_has_it(printed):
    for system in ("ping_pong", "splitbrain.systems.ping_pong:system"):
        printed(0, "run", system, "--seed", 1, "--faults", "none", "--operations", 5)
    assert sum(line.startswith("    ping_pong, seed 1") for line in printed(0, "list", "runs")) == 2
    assert list(RunIndex(Path("runs")).listing("", "")["systems"].values()) == ["ping_pong"]
