"""A series on several cores reports what it reports on one, and leaves the same runs."""

import json
import os
import re
import signal
import subprocess
import sys
from itertools import count, islice
from pathlib import Path

import pytest

from splitbrain.bench.campaign import seed_series
from splitbrain.bench.campaign.execution.job import run_job
from splitbrain.bench.cli import main
from splitbrain.bench.runtimes.processes.throttling import process_tree

pytestmark = [pytest.mark.usefixtures("in_tmp_path"), pytest.mark.real_time]

OWN_SYSTEM = """
from dataclasses import replace

from splitbrain.bench.definition.catalogue import system as bundled

PING_PONG = bundled("ping_pong")
system = replace(PING_PONG, name="own")
"""

WITH_WORKERS = """
import sys
from splitbrain.bench.cli import main
from splitbrain.bench.campaign import seed_series

seed_series.IMPORT_CPU_SECONDS = 0
sys.exit(main.run(sys.argv[1:]))
"""
"""The command, with workers from the second seed on."""

RARE_BUG = ["exactly_once", "--bug", "volatile-table", "--seed", "0"]
FAILING = ["ping_pong", "--bug", "previous-ping", "--faults", "none", "--operations", "10", "--seed", "1"]


def outcome(folder: Path, jobs: int, arguments: list[str]) -> dict[str, object]:
    """All that a series in a new process reports and leaves in the folder, without the times that it took."""
    folder.mkdir(exist_ok=True)
    (folder / "own.py").write_text(OWN_SYSTEM)
    options = ["-j", str(jobs), "--json", "--junit", "junit.xml"]
    command = [sys.executable, "-c", WITH_WORKERS, "run", *arguments, *options]
    environment = {**os.environ, "PYTHONHASHSEED": "0"}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    document = json.loads(done.stdout.replace(str(folder), ""), object_hook=without_times)
    runs = folder / "runs"
    return {
        "code": done.returncode,
        "document": document,
        "junit": re.sub(r' time(stamp)?="[^"]*"', "", (folder / "junit.xml").read_text().replace(str(folder), "")),
        "files": sorted(str(path.relative_to(runs)) for path in runs.rglob("*")),
        "latest": os.readlink(runs / "latest") if (runs / "latest").exists() else None,
    }


def without_times(fields: dict[str, object]) -> dict[str, object]:
    return {name: value for name, value in fields.items() if "seconds" not in name}


@pytest.mark.slow
@pytest.mark.long_except("until a failure")
@pytest.mark.sample
@pytest.mark.parametrize(
    "arguments",
    [
        [*RARE_BUG, "--until-failure"],
        [*FAILING, "--seeds", "4"],
        ["own.py:system", "--seed", "1", "--seeds", "6", "--operations", "10", "--coverage"],
    ],
    ids=["until a failure", "all fail", "own system with coverage"],
)
def test_parallel_and_serial_series_report_the_same(tmp_path, arguments):
    assert outcome(tmp_path / "three", 3, arguments) == outcome(tmp_path / "one", 1, arguments)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="looks for processes in /proc")
def test_a_worker_that_dies_and_ctrl_c_lose_no_seed_and_leave_no_process():
    command = [sys.executable, "-c", WITH_WORKERS, "run", *FAILING, "--seeds", "100000", "-j", "2", "-v"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        verdicts = (line for line in process.stdout if line.startswith("INVALID  seed"))
        seen = [*islice(verdicts, 4)]
        os.kill(process_tree(process.pid)[1].pid, signal.SIGKILL)
        seen += islice(verdicts, 8)
        workers = process_tree(process.pid)[1:]
        process.send_signal(signal.SIGINT)
        rest = process.stdout.read()
    assert process.returncode == 1
    assert [int(line.split()[2]) for line in seen] == [*range(1, 13)]
    assert " failed" in rest.splitlines()[-1]
    assert [each for each in workers if Path(f"/proc/{each.pid}").exists()] == []
    assert Path("runs/latest/results.json").exists()


class Backwards:
    """A pool that runs its tests in this process, and in which the last of them is over first."""

    oldest_progress = None

    def __init__(self, processes, forking, **_):
        self._processes = processes
        self._jobs = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    @property
    def busy(self):
        return bool(self._jobs)

    def can_start(self, job):
        return len(self._jobs) < self._processes

    def begin(self, job):
        self._jobs.append(job)

    def wait(self, seconds):
        return [run_job(self._jobs.pop())]

    def interrupt(self):
        pass


@pytest.mark.slow
def test_later_seeds_that_fail_sooner_leave_no_runs_and_remove_none(monkeypatch, capsys):
    def kept_seeds():
        return sorted(json.loads(path.read_text())["test"]["seed"] for path in Path("runs/default").glob("*/test.json"))

    assert main.run(["run", *FAILING, "--seed", "3", "--until-failure"]) == 1
    monkeypatch.setattr(seed_series, "Pool", Backwards)
    monkeypatch.setattr(seed_series.SeriesRunner, "run", lambda self: self._run_in_workers(self._jobs()))
    capsys.readouterr()
    assert main.run(["run", *FAILING, "--until-failure", "-j", "3", "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["tests"] == 1
    assert kept_seeds() == [1, 3]
    assert json.loads(Path("runs/latest/test.json").read_text())["test"]["seed"] == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seconds_per_seed", "seeds", "jobs", "has_workers"),
    [(0.01, 30, 8, False), (2, 2, 8, False), (2, 4, 1, False), (2, 4, 2, True)],
)
def test_workers_start_only_if_they_save_time(monkeypatch, seconds_per_seed, seeds, jobs, has_workers):
    clock, pools = count(step=seconds_per_seed), []
    monkeypatch.setattr(seed_series, "processor_time", lambda: next(clock))
    monkeypatch.setattr(seed_series, "Pool", lambda size, forking, **_: pools.append(size) or Backwards(size, forking))
    assert main.run(f"run ping_pong --faults none --operations 5 --seed 1 --seeds {seeds} -j {jobs}".split()) == 0
    assert pools == [jobs] * has_workers


@pytest.mark.parametrize("series", [[], ["--until-failure"]])
def test_a_failure_is_shown_before_it_is_shrunk(monkeypatch, capsys, series):
    shown = []
    for module in ("cli.run_output", "campaign.execution.job"):
        monkeypatch.setattr(
            f"splitbrain.bench.{module}.shrink_and_save",
            lambda *_, **__: shown.append(capsys.readouterr().err) or (None, True),
        )
    assert main.run(["run", *FAILING, *series, "--shrink"]) == 1
    assert " failed (" in shown[0].splitlines()[-1]
