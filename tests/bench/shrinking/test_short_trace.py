"""A run that is about to be shrunk gets a short trace, and a full one if shrinking finds nothing."""

import json
import re
from pathlib import Path

import pytest
from seed_search import first, seeds

from splitbrain import run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.reports.trace.storage import read_trace

pytestmark = pytest.mark.slow
LATEST = Path("runs/latest")


@pytest.fixture(scope="module")
def unshrunk_run(tmp_path_factory):
    tests = seeds("primary_backup", bug="no-dedup")
    failure = first(tests, lambda result: "linearizable" in result.found_by and result.events > 1_500)
    return run(failure.test, tmp_path_factory.mktemp("full") / "run", trials=False)


@pytest.fixture
def arguments(unshrunk_run, in_tmp_path):
    return ["run", "primary_backup", "--bug=no-dedup", f"--seed={unshrunk_run.test.seed}", "--shrink", "-j1"]


@pytest.mark.long
def test_a_shrunk_run_leaves_all_files_of_the_original(unshrunk_run, arguments):
    assert command([*arguments, "--shrink-time=1h"]) == 1
    assert all((LATEST / path.name).exists() for path in unshrunk_run.directory.iterdir())
    short = read_trace(LATEST)
    assert len(short.key_events) > 0
    assert len(short.events) < len(read_trace(unshrunk_run.directory).events)
    assert not read_trace(LATEST / "smallest").is_short


def test_without_a_shrunk_run_the_trace_is_completed(unshrunk_run, arguments, capsys):
    assert command([*arguments, "--shrink-time=1ms", "--json"]) == 1
    for name in ("trace.json.gz", "results.json", "report.html"):
        is_same = (LATEST / name).read_bytes() == (unshrunk_run.directory / name).read_bytes()
        assert is_same, name
    printed = json.loads(capsys.readouterr().out)["explanation"]
    command(["explain", str(unshrunk_run.directory), "--json"])
    assert printed["events"] == json.loads(capsys.readouterr().out)["explanation"]["events"]


@pytest.mark.parametrize("options", [[], ["--until-failure"]])
def test_ctrl_c_before_the_first_attempt_leaves_a_report_with_a_trace(arguments, options, monkeypatch, capsys):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(Investigation, "attempt", interrupt)
    assert command([*arguments, *options, "--shrink-time=1h"]) == 1
    assert read_trace(LATEST).is_short
    assert read_record(LATEST).story.table
    assert (LATEST / "report.html").exists()
    capsys.readouterr()
    assert command(["explain"]) == 1
    assert re.search(r"\.on_\w+  \(\* ran at .*\n  \* +\d+ ", capsys.readouterr().out)
