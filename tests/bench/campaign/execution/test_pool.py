"""A test that takes its process with it costs itself only."""

import os
import signal
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from stored_plans import stored

from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.loop import run_jobs
from splitbrain.bench.campaign.execution.pool import Limits, Pool
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.definition.test import Test
from splitbrain.bench.runtimes.processes.throttling import process_tree
from splitbrain.support.module_path import child_variables

pytestmark = pytest.mark.real_time


@pytest.fixture(autouse=True)
def importable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "path", [str(Path(__file__).parent), *sys.path])


def jobs(system: str, seeds: int, operations: int = 100) -> list[Job]:
    tests = [Test(system=system, seed=seed, faults="none", operations=operations) for seed in range(seeds)]
    return [Job(number=number, test=test) for number, test in enumerate(tests)]


@pytest.mark.parametrize(
    ("system", "limits", "grade", "sentence"),
    [
        ("ends", Limits(), "died", "the process ended with code 7: panic: out of ideas"),
        ("eats", Limits(bytes=500 * 1024**2), "out of memory", "the run used more than 500 MiB of memory"),
        ("hangs", Limits(seconds=3), "timed out", "the run did not finish within 3 s"),
    ],
)
@pytest.mark.slow
@pytest.mark.long_except("ends-limits0-died-the process ended with code 7: panic: out of ideas")
def test_each_test_has_one_row_whatever_it_does(system: str, limits: Limits, grade: str, sentence: str) -> None:
    rows: list[ResultRow] = []
    with Pool(1, limits) as pool:
        run_jobs(jobs(f"deadly_systems:{system}", 6, operations=5), pool, rows.append, lambda: True)
    assert sorted(row.number for row in rows) == [*range(6)]
    grades = Counter(row.grade for row in rows)
    assert grades.keys() == {"valid", grade}
    assert {row.sentence for row in rows if row.grade == grade} == {sentence}


@pytest.mark.slow
def test_a_test_whose_process_is_killed_runs_again() -> None:
    rows: list[ResultRow] = []
    asked = iter(range(1000))

    def more() -> bool:
        if next(asked) == 2:
            (worker,) = [process for process in process_tree(os.getpid()) if process.pid != os.getpid()]
            os.kill(worker.pid, signal.SIGKILL)
        return True

    with Pool(1) as pool:
        run_jobs(jobs("raft", 3), pool, rows.append, more)
    assert [(row.number, row.grade) for row in rows] == [(0, "valid"), (1, "valid"), (2, "valid")]


@pytest.mark.slow
def test_interrupt_during_worker_startup_is_not_a_crash(monkeypatch: pytest.MonkeyPatch) -> None:
    """Their processes are still starting then."""
    monkeypatch.setattr("splitbrain.bench.campaign.execution.pool.MODULE", "late_worker")
    rows: list[ResultRow] = []
    with Pool(2) as pool:
        for job in jobs("raft", 2):
            pool.begin(job)
        pool.interrupt()
        run_jobs((), pool, rows.append, lambda: True)
    assert [(row.grade, row.sentence) for row in rows] == [
        ("interrupted", "the run was interrupted during startup")
    ] * 2


def test_tests_in_real_time_run_alone() -> None:
    simulated, local = Test(system="ping_pong", seed=1), Test(system="ping_pong", seed=1, mode="real")
    with Pool(2) as pool:
        assert pool.can_start(Job(test=local))
        pool.begin(Job(test=simulated))
        assert pool.can_start(Job(test=simulated))
        assert not pool.can_start(Job(test=local))


FORKING = """
import contextlib, os, sys
from splitbrain import Test
from splitbrain.bench.campaign.execution import job, loop, pool

pool.MODULE = "no_such_module"  # a copy of this process needs none
tests = [Test(system="deadly_systems:ends", seed=seed, faults="none", operations=5) for seed in range(6)]
print("begun")
with pool.Pool(2, forking=contextlib.nullcontext) as workers:
    jobs = [job.Job(number=number, test=test) for number, test in enumerate(tests)]
    loop.run_jobs(jobs, workers, lambda row: print(row.number, row.grade, row.sentence), lambda: True)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="workers are forked on Linux only")
def test_a_forked_worker_that_ends_costs_its_own_test_only() -> None:
    variables = {**os.environ, "PYTHONHASHSEED": "0", **child_variables()}
    done = subprocess.run([sys.executable, "-c", FORKING], env=variables, capture_output=True, text=True, check=True)
    first, *lines = done.stdout.splitlines()
    rows = sorted(line.split(" ", 2) for line in lines)
    assert (first, [row[0] for row in rows]) == ("begun", [*"012345"])
    assert {grade for _, grade, _ in rows} == {"valid", "died"}
    assert {said for _, grade, said in rows if grade == "died"} == {
        "the process ended with code 7: panic: out of ideas"
    }


@pytest.mark.slow
@pytest.mark.long
def test_a_failure_stays_if_its_worker_dies_while_it_explains(monkeypatch, tmp_path) -> None:
    fatal = "import os, splitbrain.reports.html.run_page as page\npage.render = lambda *_, **__: os._exit(7)\n"
    (tmp_path / "sitecustomize.py").write_text(fatal)
    monkeypatch.syspath_prepend(tmp_path)
    job, early, rows = Job(test=stored("stale backup"), directory=str(tmp_path / "run")), [], []
    with Pool(1, early=early.append) as pool:
        run_jobs([job], pool, rows.append, lambda: True)
    assert [row.grade for row in (early[0], *rows)] == ["invalid"] * 2
    assert "the verdict stands, but the process ended with code 7" in rows[0].warnings[0]
