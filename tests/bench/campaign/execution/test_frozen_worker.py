"""A campaign finishes although a real Dask worker is frozen."""

import json
import signal
import subprocess
from concurrent.futures import Future
from unittest.mock import Mock

import pytest
from dask_cluster import dask_cluster, wait_until
from kv_project import COMMAND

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


def test_a_tls_address_without_certificates_is_bad_input():
    with pytest.raises(UsageError, match="TLS"):
        connect("tls://127.0.0.1:0")


def test_the_last_batch_of_an_excluded_worker_is_rescheduled_if_it_freezes(monkeypatch):
    monkeypatch.setattr(dask_pool, "connect", lambda _: Mock(status="running", nthreads=lambda **_: {}))
    monkeypatch.setattr(dask_pool, "setup_of", lambda *_: None)
    monkeypatch.setattr(dask_pool, "start_call", lambda *_: Future())
    monkeypatch.setattr(dask_pool, "WORKER_TIMEOUT_SECONDS", -1)
    job = Job(test=Test("ping_pong", seed=1))
    cluster = dask_pool.Cluster("scheduler", Mock(), [job], bundle_of([job.test]), 0)
    worker = dask_pool._Worker("worker", threads=2, state="ready", refusal="kv.py has changed")
    cluster._submit_batch(worker, Batch([job]))

    cluster._monitor(worker)  # This sends a ping,
    cluster._monitor(worker)  # which times out.
    assert [batch.jobs for batch in cluster._queue.batches] == [[job]]
