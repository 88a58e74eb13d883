"""A campaign saves one passing run of each system, and gives a command for the others."""

import shlex
from pathlib import Path

import pytest
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.store import read_rows
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.storage.run_directory import read_record

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path"), pytest.mark.real_time]

DIRECTORY = Path("runs/nightly")


def campaign(arguments):
    return command(["campaign", "--name", "nightly", "-j", "1", *arguments.split()])


def linked_runs():
    saved = [path.parent for path in DIRECTORY.glob("*/test.json")]
    page = (DIRECTORY / "index.html").read_text()
    assert page.count("#tab=metrics") == len(saved)
    assert all(f'href="{run.name}/report.html#tab=metrics"' in page for run in saved)
    return saved


@pytest.mark.long
def test_the_saved_run_and_the_commands_reproduce_their_rows():
    assert campaign("primary_backup --seeds 2 --keep 0") == 0
    assert linked_runs() == []
    assert campaign("primary_backup --seeds 3 --resume") == 0
    (saved,) = map(read_record, linked_runs())
    rows = {row.command: row for row in read_rows(DIRECTORY)}
    assert len(rows) == 3
    assert saved.tested == rows[saved.command].tested
    for line, row in rows.items():
        assert command(shlex.split(line)[1:]) == 0
        assert read_record(Path("runs/latest")).tested == row.tested


@pytest.mark.long
@pytest.mark.parametrize("keep", [0, 1])
def test_a_real_time_campaign_keeps_its_first_pass(keep):
    assert campaign(f"ping_pong --mode real --faults none --operations 5 --seeds 2 --keep {keep}") == 0
    assert len(linked_runs()) == keep


@needs_tracer
@pytest.mark.long
def test_a_search_run_is_saved_with_the_faults_that_the_search_chose(monkeypatch):
    assert command(["new", "demo", "--kind", "store"]) == 0
    monkeypatch.chdir("demo")
    assert campaign("kvstore.py --seeds 1 --shrink") == 0
    (row,) = read_rows(DIRECTORY)
    (saved,) = map(read_record, linked_runs())
    assert not row.is_from_seed
    assert saved.tested == row.tested


def test_a_failure_in_the_rerun_of_a_pass_fails_the_campaign(monkeypatch):
    begin = Pool.begin

    def begin_with_bug_in_rerun(pool, job):
        begin(pool, replace(job, test=replace(job.test, bug="previous-ping")) if job.keep_valid else job)

    monkeypatch.setattr(Pool, "begin", begin_with_bug_in_rerun)
    assert campaign("ping_pong --faults none --operations 5 --seeds 1") == 1
    assert "#tab=metrics" not in (DIRECTORY / "index.html").read_text()
    assert command(["explain"]) == 1
