"""A campaign on a Dask cluster gives what it would give here."""

import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack
from operator import itemgetter
from pathlib import Path

import pytest
from dask_cluster import LOOPBACK, login_variables
from installations import python_with, python_with_splitbrain
from killable import CYCLES, DIRECTORY, require_complete, start_campaign, wait_for_random_progress
from traced import needs_tracer

from splitbrain import Test
from splitbrain.bench.campaign.execution import dask_messages, dask_pool
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.pool import Limits
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.bundle import bundle_of

pytestmark = pytest.mark.real_time

distributed = pytest.importorskip("distributed")


@pytest.fixture
def address(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest, in_tmp_path: None
) -> Iterator[str]:
    """The scheduler of a cluster with one worker, all on this machine. A parameter names the one without Splitbrain."""
    here = [*LOOPBACK, "--scheduler-file", str(tmp_path / "scheduler.json")]
    with ExitStack() as stack, open("log", "w") as log:
        for role in (["scheduler", "--port", "0"], ["worker", "--nthreads", "1"]):
            home = tmp_path_factory.mktemp(role[0])
            if getattr(request, "param", "") == role[0]:
                python = python_with(home / "python", "distributed")
            else:
                python = python_with_splitbrain(home / "python", "cluster")
            command = [python, "-m", "dask", *role, *here]
            process = subprocess.Popen(command, cwd=home, stdout=log, stderr=log, env=login_variables(home))
            stack.enter_context(process)
            stack.callback(process.terminate)
        while not (Path("scheduler.json").exists() and Path("scheduler.json").stat().st_size):  # It is empty at first.
            assert process.poll() is None, Path("log").read_text()
            time.sleep(0.05)
        yield str(json.loads(Path("scheduler.json").read_text())["address"])


@pytest.mark.slow
@pytest.mark.sample
def test_remote_runs_return_their_saved_files(address: str) -> None:
    bug = ("--bug", "previous-ping", "--faults", "none")
    assert main.run(["campaign", "ping_pong", "--seeds", "3", "--keep", "1", "--cluster", address, *bug]) == 1
    rows = [json.loads(line) for line in Path("runs/ping_pong/results.jsonl").read_text().splitlines()]
    assert sorted((row["number"], row["grade"]) for row in rows) == [(number, "invalid") for number in range(3)]
    (report,) = Path("runs/ping_pong").glob("*/report.html")
    assert (report.parent / "history.jsonl").exists()

    assert main.run(["campaign", "ping_pong", "--name", "correct", "--seeds", "2", "--cluster", address]) == 0
    (report,) = Path("runs/correct").glob("*/report.html")
    assert f'href="{report.parent.name}/report.html"' in Path("runs/correct/index.html").read_text()


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
def test_crash_point_search_is_the_same_on_a_cluster_and_locally(address: str) -> None:
    store = Path(__file__).parents[3] / "helpers" / "compacting_store" / "__init__.py"
    campaign = ["campaign", str(store), "--mode", "simulated", "--seeds", "3", "--time", "5s", "--clients", "1"]

    def tried(*options: str) -> list[list[str]]:
        assert main.run([*campaign, "--seed", "1", "--name", "night", *options]) in (0, 2)
        rows = sorted(
            map(json.loads, Path("runs/night/results.jsonl").read_text().splitlines()), key=itemgetter("number")
        )
        shutil.rmtree("runs")
        return [row.get("sites", {}).get("tried", []) for row in rows]

    first, drawn, second = tried("--cluster", address)
    assert first + second
    assert not drawn
    assert tried() == [first, drawn, second]


@pytest.mark.slow
@pytest.mark.long
def test_each_campaign_has_its_own_limits(address: str) -> None:
    campaign = ["campaign", "ping_pong", "--faults", "none", "--seeds", "1", "--cluster", address]
    assert main.run([*campaign, "--operations", "1000000", "--time", "100000s", "--test-time", "1ms"]) != 0
    assert main.run([*campaign, "--operations", "10000", "--time", "1000s"]) == 0


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.filterwarnings("ignore:Mismatched versions")  # Dask warns that pandas is missing too.
@pytest.mark.parametrize("address", ["scheduler", "worker"], indirect=True)
def test_a_cluster_without_splitbrain_is_refused_at_the_start(
    address: str, request: pytest.FixtureRequest, capsys: pytest.CaptureFixture[str]
) -> None:
    with distributed.Client(address, set_as_default=False) as client:
        client.wait_for_workers(1)
    assert main.run(["campaign", "ping_pong", "--seeds", "1", "--cluster", address]) == BAD_INPUT
    [line] = capsys.readouterr().err.splitlines()
    assert line.startswith(f"splitbrain: the {request.node.callspec.params['address']} tcp://127.0.0.1:")
    assert "cannot load Splitbrain" in line
    assert not Path("runs/ping_pong").exists()


@pytest.mark.slow
@pytest.mark.long
def test_a_result_that_is_lost_with_its_worker_is_computed_again(address: str) -> None:
    job = Job(test=Test(system="ping_pong", faults="none"))
    with (
        distributed.Client(address, set_as_default=False) as client,
        dask_pool.Cluster(address, Limits(300, 1 << 31), [job], bundle_of([job.test]), 300) as cluster,
    ):
        cluster.begin(job)
        while not any(task.batch for task in cluster._tasks.values()):
            assert not cluster.wait(0)
        (future,) = cluster._tasks
        future.result()
        for worker in client.run(os.getpid).values():
            os.kill(worker, signal.SIGKILL)  # its nanny starts another
        while future.status == "finished":
            time.sleep(0.01)
        while not (rows := cluster.wait(1)):
            pass
    assert [row.grade for row in rows] == ["valid"]


@pytest.mark.slow
@pytest.mark.long
def test_waiting_jobs_ask_an_adaptive_cluster_for_more_workers(address: str) -> None:
    job = Job(test=Test(system="ping_pong", faults="none"))
    with (
        distributed.Client(address, set_as_default=False) as client,
        dask_pool.Cluster(address, Limits(300, 1 << 31), [job], bundle_of([job.test]), 300) as cluster,
    ):

        def wanted_workers() -> int:
            return int(client.run_on_scheduler(lambda dask_scheduler: dask_scheduler.adaptive_target()))

        while wanted_workers() < 2:
            while cluster.can_start(job):
                cluster.begin(job)
            cluster.wait(0.1)
        while cluster.busy or wanted_workers() > 1:
            cluster.wait(0.1)
        assert not cluster._placeholders


@pytest.mark.slow
@pytest.mark.long
def test_a_restart_by_another_client_loses_nothing(address: str) -> None:
    campaign = start_campaign("--cluster", address)
    wait_for_random_progress(campaign, 0)
    with distributed.Client(address, set_as_default=False) as client:
        client.restart()
    assert campaign.wait() == 1
    require_complete()


@pytest.mark.slow
@pytest.mark.long
def test_a_killed_worker_loses_nothing(address: str) -> None:
    for seed in range(CYCLES):
        campaign = start_campaign("--cluster", address)
        wait_for_random_progress(campaign, seed)
        with distributed.Client(address, set_as_default=False) as client:
            client.wait_for_workers(1)
            for worker in client.run(os.getpid).values():
                os.kill(worker, signal.SIGKILL)  # its nanny starts another
        assert campaign.wait() == 1
        require_complete()
        shutil.rmtree(DIRECTORY)


def test_files_transfer_intact(tmp_path: Path) -> None:
    """The files in a server's directory may include links to any path."""
    made, data = tmp_path / "made", tmp_path / "made" / "data"
    data.mkdir(parents=True)
    (data / "log").write_text("all of it")
    (data / "latest").symlink_to(data / "log")
    dask_messages.unpack(dask_messages.packed(made), tmp_path / "run")
    assert (tmp_path / "run" / "data" / "log").read_text() == "all of it"
    assert (tmp_path / "run" / "data" / "latest").readlink() == data / "log"
    assert not made.exists()


def test_unreachable_or_malformed_cluster_address_is_rejected(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("splitbrain.bench.campaign.execution.dask_calls.CALL_TIMEOUT_SECONDS", 0.1)
    assert main.run(["campaign", "ping_pong", "--cluster", "tcp://127.0.0.1:1"]) == BAD_INPUT
    assert "tcp://127.0.0.1:1: no Dask scheduler responds" in capsys.readouterr().err
    assert main.run(["campaign", "ping_pong", "--cluster", "127.0.0.1"]) == BAD_INPUT
    assert "--cluster must be an address such as tcp://scheduler:8786, not '127.0.0.1'" in capsys.readouterr().err
    assert not Path("runs/ping_pong").exists()
