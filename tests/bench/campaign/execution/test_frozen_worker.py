"""A campaign finishes although a real Dask worker is frozen or paused."""

import json
import signal
import subprocess
from concurrent.futures import Future
from unittest.mock import Mock

import pytest
from dask_cluster import dask_cluster, wait_until
from kv_project import COMMAND
from msgspec.structs import replace

from splitbrain import Test, UsageError
from splitbrain.bench.campaign.execution import dask_pool
from splitbrain.bench.campaign.execution.batches import Batch
from splitbrain.bench.campaign.execution.dask_calls import connect
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.runtimes.bundle import bundle_of

pytest.importorskip("distributed")
pytestmark = pytest.mark.slow

SYSTEM = """
import dataclasses, os, pathlib, signal
from splitbrain.systems import ping_pong

def deploy(*arguments):
    if "MARK_JOB" in os.environ:
        pathlib.Path(os.environ["MARK_JOB"]).touch()
        signal.pause()
    return ping_pong.system.deploy(*arguments)

system = dataclasses.replace(ping_pong.system, deploy=deploy)
"""


@pytest.mark.long
def test_the_healthy_worker_runs_every_seed_once(tmp_path):
    (tmp_path / "pings.py").write_text(SYSTEM)
    mark = tmp_path / "job-started"
    with dask_cluster(tmp_path / "cluster") as cluster:
        cluster.add_worker("frozen-before").send_signal(signal.SIGSTOP)
        busy = cluster.add_worker("frozen-in-a-job", MARK_JOB=str(mark))
        options = ["--name=night", "--seeds=6", "--faults=none", "--wait-for-workers=5m", "--cluster", cluster.address]
        command = [*COMMAND, "campaign", "pings.py", *options]
        with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as campaign:
            try:
                wait_until(mark.exists, campaign)
                busy.send_signal(signal.SIGSTOP)
                cluster.add_worker("healthy")
                _, errors = campaign.communicate()
            finally:
                campaign.kill()

    assert campaign.returncode == 0, errors
    assert errors.count("does not respond") == 2
    rows = [json.loads(line) for line in (tmp_path / "runs/night/results.jsonl").read_text().splitlines()]
    assert sorted(row["seed"] for row in rows) == list(range(6))
    assert {row["worker"].split()[0] for row in rows} == {"healthy"}


def set_status(client, name):
    """Pause or resume the workers as Dask's memory monitor does, which must be turned off."""

    def on_worker(dask_worker):  # A worker cannot import this module, so Dask must pickle the function by value.
        dask_worker.status = type(dask_worker.status)[name]

    client.run(on_worker)


def run_campaign(folder, cluster, *options):
    command = [*COMMAND, "campaign", "ping_pong", "--name=night", "--cluster", cluster.address, *options]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True)


@pytest.mark.long
def test_a_campaign_with_only_paused_workers_stops_and_can_be_resumed(tmp_path):
    with dask_cluster(tmp_path / "cluster") as cluster, connect(cluster.address) as client:
        cluster.add_worker("full", DASK_DISTRIBUTED__WORKER__MEMORY__PAUSE="False")
        set_status(client, "paused")
        stopped = run_campaign(tmp_path, cluster, "--seeds=3", "--faults=none", "--wait-for-workers=1s")
        set_status(client, "running")
        resumed = run_campaign(tmp_path, cluster, "--seeds=3", "--faults=none", "--resume")

    assert stopped.returncode not in (0, 1)
    assert "--memory-limit" in stopped.stderr
    assert resumed.returncode == 0, resumed.stderr
    assert len((tmp_path / "runs/night/results.jsonl").read_text().splitlines()) == 3


def test_a_tls_address_without_certificates_is_bad_input():
    with pytest.raises(UsageError, match="TLS"):
        connect("tls://127.0.0.1:0")


@pytest.fixture
def job():
    return Job(test=Test("ping_pong", seed=1))


@pytest.fixture
def cluster(job, monkeypatch):
    """A `Cluster` without Dask. Its pings stay pending until the test completes them."""
    client = Mock(status="running", nthreads=lambda **_: {}, submit=lambda *_, **__: Mock())
    monkeypatch.setattr(dask_pool, "connect", lambda _: client)
    monkeypatch.setattr(dask_pool, "worker_setup", lambda *_: None)
    monkeypatch.setattr(dask_pool, "start_call", lambda *_: Future())
    monkeypatch.setattr(dask_pool, "PING_INTERVAL_SECONDS", -1)
    return dask_pool.Cluster("scheduler", Mock(), [job], bundle_of([job.test]), 0)


def respond_to_ping(cluster, worker, response):
    cluster._monitor(worker)
    worker.ping.set_result(response)
    cluster._monitor(worker)


def test_the_last_batch_of_an_excluded_worker_is_rescheduled_if_it_freezes(cluster, job, monkeypatch):
    monkeypatch.setattr(dask_pool, "WORKER_TIMEOUT_SECONDS", -1)
    worker = dask_pool._Worker("worker", threads=2, state="ready", refusal="kv.py has changed")
    cluster._submit_batch(worker, Batch([job]))

    cluster._monitor(worker)  # This sends a ping,
    cluster._monitor(worker)  # which times out.
    assert [batch.jobs for batch in cluster._queue.batches] == [[job]]


def test_a_paused_worker_keeps_only_the_batches_that_it_has_started(cluster, job):
    worker = cluster._workers["worker"] = dask_pool._Worker("worker", threads=2, state="ready")
    started, waiting = Batch([job]), Batch([replace(job, number=1)])
    cluster._submit_batch(worker, started)
    cluster._submit_batch(worker, waiting)
    _, waiting_future = cluster._tasks

    respond_to_ping(cluster, worker, [waiting_future.key])
    respond_to_ping(cluster, worker, [])
    assert [task.batch for task in cluster._tasks.values()] == [started]
    assert [*cluster._queue.batches] == [Batch(waiting.jobs, lost_workers=0)]
    assert (cluster.threads, cluster._free_threads(), len(cluster._warnings)) == (0, [], 1)

    respond_to_ping(cluster, worker, None)
    assert cluster._free_threads() == [worker]


def test_a_setup_that_a_pause_interrupts_is_repeated_afterward(cluster):
    worker = dask_pool._Worker("worker", threads=1)
    respond_to_ping(cluster, worker, None)
    respond_to_ping(cluster, worker, [future.key for future in cluster._tasks])
    assert not cluster._tasks
    respond_to_ping(cluster, worker, None)
    assert [task.is_setup for task in cluster._tasks.values()] == [True]
