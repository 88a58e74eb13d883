"""An option that names an output file replaces only what Splitbrain wrote, and refuses before the work starts."""

import os
from pathlib import Path
from xml.etree import ElementTree

import pytest

from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage import own_files
from splitbrain.errors import UsageError
from splitbrain.support import output_file

pytestmark = pytest.mark.usefixtures("in_tmp_path")

HISTORY = '{"client": 0, "op": "write", "in": 3, "call": 1, "return": 2}\n'
HISTORY += '{"client": 0, "op": "read", "out": 3, "call": 3, "return": 4}\n'
CAMPAIGN = "campaign ping_pong --seed 1 --seeds 1 -j 1 --faults none --operations 20"


@pytest.mark.parametrize(
    "command",
    [
        "check b.jsonl --report",
        "run ping_pong --junit",
        "campaign ping_pong --junit",
        "campaign ping_pong --markdown",
        "explore ping_pong --emit-test",
        "show --redacted",
    ],
)
def test_a_users_file_is_kept(cli, command):
    for name in ("a.jsonl", "b.jsonl"):
        Path(name).write_text(HISTORY)
    result = cli(f"{command} a.jsonl")
    assert (result.exit_code, result.stdout) == (BAD_INPUT, "")
    assert result.stderr.startswith("splitbrain: a.jsonl already exists")
    assert Path("a.jsonl").read_text() == HISTORY
    assert not Path("runs").exists()


def test_a_page_with_the_name_of_the_campaign_is_kept(cli):
    Path("index.html").write_text("<!doctype html><title>Mine</title>")
    assert cli(f"{CAMPAIGN} --runs-dir . --name index").exit_code == BAD_INPUT
    assert "Mine" in Path("index.html").read_text()


def test_a_report_replaces_an_empty_file_and_itself(cli):
    Path("h.jsonl").write_text(HISTORY)
    Path("report.html").touch()
    assert [cli("check h.jsonl --report report.html").exit_code for _ in range(2)] == [0, 0]


@pytest.mark.slow
def test_a_campaign_replaces_its_files_and_appends_to_the_job_summary(cli, monkeypatch):
    command = f"{CAMPAIGN} --junit junit.xml --markdown summary.md"
    assert [cli(command).exit_code for _ in range(2)] == [0, 0]
    assert Path("summary.md").read_text().count("## ") == 1
    assert ElementTree.parse("junit.xml").find("testsuite").get("errors") == "0"

    monkeypatch.setenv("GITHUB_STEP_SUMMARY", os.path.abspath("summary.md"))
    Path("summary.md").write_text("Built.\n")
    assert cli(command).exit_code == 0
    assert Path("summary.md").read_text().startswith("Built.\n## ")


@pytest.mark.parametrize(
    ("kind", "released", "foreign"),
    [
        (
            own_files.JUNIT_XML,
            '<testsuites name="n" tests="1" failures="0" time="0.1">\n  <testsuite name="n" skipped="0" tests="1" ',
            '<testsuites name="n" tests="1" failures="0" time="0.1">\n  <testsuite name="n" errors="0" tests="1" ',
        ),
        (
            own_files.MARKDOWN_SUMMARY,
            "## nightly: 1 new failure group\n\n9 valid.\n\n| system | workload | faults | valid |\n",
            "## Notes: results\n\n| system | owner |\n",
        ),
        (own_files.GRADE_TABLE, "submission,points,possible,reason\r\n", "student,grade\n"),
    ],
)
def test_a_released_file_is_told_from_a_similar_one(kind, released, foreign):
    Path("released").write_text(released)
    Path("foreign").write_text(foreign)
    own_files.require_replaceable("released", kind)
    with pytest.raises(UsageError, match="foreign already exists"):
        own_files.require_replaceable("foreign", kind)


@pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="needs /dev/fd")
def test_a_redirected_descriptor_keeps_its_earlier_and_later_output():
    with open("log", "wb", buffering=0) as log:
        path = f"/dev/fd/{log.fileno()}"
        log.write(b"before\n")
        own_files.require_replaceable(path, own_files.JUNIT_XML)
        output_file.write(path, [b"report\n"])
        log.write(b"after\n")
    assert Path("log").read_text() == "before\nreport\nafter\n"


def test_git_ignores_a_run_from_its_start(cli, monkeypatch):
    seen = []

    def interrupt(path):
        seen.append(Path("runs/.gitignore").read_text())
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.storage.run_directory.FileJournal", interrupt)
    cli("run ping_pong")
    assert seen == ["*\n"]


def test_git_ignores_the_runs_of_a_campaign_from_its_start(cli, monkeypatch):
    seen = []

    def interrupt(directory):
        seen.append(Path("runs/.gitignore").read_text())
        raise KeyboardInterrupt

    monkeypatch.setattr("splitbrain.bench.campaign.orchestration.RowWriter", interrupt)
    cli(CAMPAIGN)
    assert seen == ["*\n"]
