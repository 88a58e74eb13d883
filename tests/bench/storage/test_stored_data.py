"""Every stored run and campaign opens from its files alone, and opening it changes none of them."""

import html
import json
import re
import shutil
import subprocess
import sys
import tempfile
import webbrowser
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest
from msgspec.structs import replace

from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.store import decode_row, read_metadata, read_rows
from splitbrain.bench.campaign.tracking.campaign_run import CampaignRun
from splitbrain.bench.campaign.tracking.failure_db import read_failure_db
from splitbrain.bench.checking.files.stored_results import read_complete_results
from splitbrain.bench.cli.main import run as splitbrain
from splitbrain.bench.definition.catalogue import without_loading
from splitbrain.bench.exit_codes import exit_code_for
from splitbrain.bench.storage.run_directory import read_results
from splitbrain.bench.storage.stored_run import read_run
from splitbrain.reports.events.files import as_json
from splitbrain.reports.formatting.labels import status_name
from splitbrain.reports.model.migration import migrated_history, migrated_record, migrated_violation
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.pass_rule import permits_pass

RELEASED = Path(__file__).parents[2] / "released"
RUNS = sorted(path.parent for path in RELEASED.glob("0.*/**/results.json"))
CAMPAIGNS = sorted(path.parent for path in RELEASED.glob("0.*/**/campaign.json"))
SYSTEM = """
import pathlib
from splitbrain.systems.primary_backup import system

pathlib.Path(__file__).with_name("imported").touch()
"""


def name(path):
    return path.relative_to(RELEASED).as_posix()


def files(directory):
    return {path: path.stat().st_mtime_ns for path in (directory, *directory.rglob("*"))}


def without_pages(directory, tmp_path):
    return shutil.copytree(directory, tmp_path / "runs" / directory.name, ignore=shutil.ignore_patterns("*.html"))


def shown_page(directory, capsys):
    assert splitbrain(["show", str(directory)]) == 0
    return Path.from_uri(re.search("Report: (.+)", capsys.readouterr().out)[1]).read_text(encoding="utf-8")


@pytest.fixture(autouse=True)
def isolated(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(webbrowser, "open", lambda url: True)


@pytest.mark.parametrize("stored", RUNS, ids=name)
def test_a_run_is_explained_and_shown(stored, tmp_path, capsys):
    directory = without_pages(stored, tmp_path)
    before = files(directory)
    code = exit_code_for(json.loads((stored / "results.json").read_bytes())["record"]["grade"])

    assert splitbrain(["explain", str(directory), "--json"]) == code
    assert (json.loads(capsys.readouterr().out)["violation"] is not None) == (code == 1)
    assert splitbrain(["explain", str(directory), "--all"]) == code
    assert re.search(r"^Showing [1-9]", capsys.readouterr().out, re.MULTILINE)
    assert "</html>" in shown_page(directory, capsys)
    assert files(directory) == before


@pytest.mark.parametrize("stored", RUNS, ids=name)
def test_a_migrated_run_is_current(stored):
    run, results = read_run(stored), read_results(stored)
    assert migrated_record(run.record) == run.record
    assert migrated_history(run.history) == run.history
    assert "mode" in dict(run.record.facts)
    assert not any(" | " in effect.detail for effect in run.record.effects)
    assert not any("no answer within" in (op.error or "") for op in run.history.operations)
    if results.violation:
        assert results.violation.name
        assert migrated_violation(results.violation, results.cause).title == results.violation.title


@pytest.mark.parametrize("stored", CAMPAIGNS, ids=name)
def test_a_campaign_is_shown_with_its_stored_statuses_and_examples(stored, tmp_path, capsys):
    directory = without_pages(stored, tmp_path)
    before = files(directory)
    page = shown_page(directory, capsys)
    assert files(directory) == before

    database = directory / "causes.json"
    groups = json.loads(database.read_bytes())["causes"] if database.exists() else []
    statuses = [[*group["marks"].values()][-1]["status"] for group in groups if group["failed"]]
    assert all(f">{status_name(status)}<" in page for status in statuses)
    rows = list(read_rows(directory))
    assert all(html.escape(row.name) in page for row in rows if row.found_by)
    assert all(decode_row(as_json(row), ResultRow) == row for row in rows)
    reports = set(re.findall(r'href="(file:[^"]+)"', page))
    assert len(reports) == len(list(directory.glob("*/results.json")))
    assert all(Path.from_uri(url).is_file() for url in reports)


def test_a_counterexample_of_the_first_format_needs_no_module():
    violation = read_complete_results(RELEASED / "0.1/runs/09-own-invalid").violation
    assert (violation.kind, len(violation.evidence)) == ("lost write", 3)


def test_a_stored_invariant_group_is_recognized_after_its_message_was_reworded():
    directory = RELEASED / "0.7-failures/nights/invariant"
    with without_loading():
        campaign = CampaignRun(directory, read_metadata(directory), read_failure_db(directory))
    stored = next(row for row in read_rows(directory) if row.found_by)
    today = replace(stored, origin=Origin(stored.name, "a reason"), cause=f"{stored.name}: in other words")
    # The stored invariant is broken too, but later than another one.
    other = replace(today, origin=Origin("another-invariant"), cause="another-invariant: in other words")
    # With `--fail-on`, a run whose invariant is ignored has the name of its anomaly.
    ignored = replace(other, origin=Origin("linearizable", "stale read"), fault_kinds=())
    assert [campaign.add(row).new for row in (today, ignored, other)] == [False, False, True]


@pytest.mark.parametrize(
    ("grade", "sentence", "is_tolerated"),
    [("vacuous", "", True), ("inert", "", True), ("unknown", "overloaded: busy", False), ("unknown", "other", False)],
)
def test_a_row_without_a_reason_code_gets_one(grade, sentence, is_tolerated):
    row = replace(next(read_rows(RELEASED / "0.5/campaign")), grade=grade, sentence=sentence)
    assert permits_pass(decode_row(as_json(row), ResultRow)) == is_tolerated


def test_a_passing_run_lists_its_stored_messages(capsys):
    assert splitbrain(["explain", str(RELEASED / "0.1/runs/05-paxos-valid"), "--all", "--node", "s2"]) == 0
    output = capsys.readouterr().out
    assert re.search(r"s\d → s2 +Accept ", output)
    assert "--trace" in output


def test_a_damaged_event_log_is_named(tmp_path, capsys):
    directory = without_pages(RELEASED / "0.1/runs/05-paxos-valid", tmp_path)
    (directory / "messages.jsonl").write_text("{broken\n")
    assert splitbrain(["explain", str(directory), "--all"]) == 254
    assert "messages.jsonl: damaged" in capsys.readouterr().err


def test_an_unfinished_campaign_has_no_page(tmp_path, capsys):
    directory = without_pages(RELEASED / "0.13/campaigns/nightly", tmp_path)
    (directory / "causes.json").unlink()
    assert splitbrain(["show", str(directory)]) == 254
    assert "has not finished" in capsys.readouterr().err


@pytest.mark.slow
def test_only_replay_imports_the_users_module(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("BROWSER", "true")

    def exit_code(*arguments):
        return subprocess.run([sys.executable, "-m", "splitbrain", *arguments], capture_output=True).returncode

    Path("kv.py").write_text(SYSTEM)
    assert exit_code("campaign", "kv.py", "--bug=no-backup-ack", "--max-failures=1", "--no-shrink", "-j1") == 1
    Path("imported").unlink()
    run = Path("runs/latest").resolve()
    for page in (run / "report.html", run.parent / "index.html"):
        page.unlink()

    commands = [("explain", run), ("explain", run, "--all"), ("check", run), ("show", run), ("show", run.parent)]
    assert [exit_code(*command) for command in commands] == [1, 1, 1, 0, 0]
    serve = [sys.executable, "-m", "splitbrain", "serve", "--port", "0"]
    with subprocess.Popen(serve, stdout=subprocess.PIPE, text=True) as server:
        try:
            url = re.search(r"http\S+", server.stdout.readline())[0]
            report = f"{run.parent.name}/{run.name}/report.html"
            pages = ("", f"files/{report}", f"files/{run.parent.name}/index.html", f"compare?run={report}&run={report}")
            for page in pages:
                with build_opener(ProxyHandler({})).open(url + page) as response:
                    text = response.read()
                assert b"</html>" in text
                assert b"not finished" not in text
        finally:
            server.terminate()
    assert not Path("imported").exists()

    assert exit_code("replay", run) == 1
    assert Path("imported").exists()
