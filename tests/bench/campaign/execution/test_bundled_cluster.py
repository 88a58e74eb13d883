"""A campaign ships the user's server to real Dask workers that cannot see the project folder."""

import json
import os
import shutil
import signal
import subprocess
from contextlib import contextmanager

import pytest
from dask_cluster import dask_cluster, wait_until
from kv_project import build, create, needs_compiler, splitbrain
from traced import needs_tracer

pytest.importorskip("distributed")
pytestmark = [pytest.mark.slow, needs_tracer, needs_compiler, pytest.mark.real_time, pytest.mark.long]

ONE_RUN = ("--seeds", "1", "--keep", "0")


@pytest.fixture
def project(tmp_path):
    return create(tmp_path / "project")


@pytest.fixture
def cluster(tmp_path, project):
    with dask_cluster(tmp_path / "cluster", hidden=project) as started:
        yield started


@contextmanager
def campaign(project, cluster, *options, system="kv.py", name="night"):
    command = [cluster.python, "-m", "splitbrain", "campaign", system, "--name", name]
    command += ["--cluster", cluster.address, "--wait-for-workers", "5m"]
    with (
        open(project / "output", "w") as log,
        subprocess.Popen(
            [*command, *options],
            cwd=project,
            stdout=log,
            stderr=log,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # A background job would ignore it.
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def output(project):
    return (project / "output").read_text()


def rows(project, name="night"):
    file = project / "runs" / name / "results.jsonl"
    return [json.loads(line) for line in file.read_text().split("\n")[:-1]] if file.exists() else []


def workers(project):
    return {row["worker"].split()[0] for row in rows(project)}


def test_a_late_worker_tests_the_campaigns_build_and_then_the_next_one(project, cluster):
    def cached():
        return {path.name: path.stat().st_mtime_ns for path in cluster.home.rglob("splitbrain-bundles/*.zip")}

    create(cluster.home / "late", fixed=True)
    with campaign(project, cluster, "--seeds", "1", "--keep", "1", "--shrink-time", "2s") as running:
        wait_until(lambda: "no usable workers" in output(project), running)
        cluster.add_worker("late")
        assert running.wait() == 1, output(project)
    assert workers(project) == {"late"}
    reports = [*project.glob("runs/night/*/**/report.html")]
    assert reports
    for report in reports:
        assert f"splitbrain replay {report.parent.relative_to(project)}" in report.read_text()
        assert str(cluster.home) not in report.read_text()
    assert json.loads(splitbrain(project, "replay", "--json").stdout)["same"]

    build(project / "kvd", fixed=True)
    shutil.rmtree(project / "runs")  # Otherwise the search would avoid the known crash point.
    caches = []
    for name in ("rebuilt", "unchanged"):
        with campaign(project, cluster, *ONE_RUN, system=str(project / "kv.py"), name=name) as running:
            assert running.wait() == 0, output(project)
        assert [row["system"] for row in rows(project, name)] == [f"{project}/kv.py:system"]
        caches.append(cached())
    assert len(caches[0]) == 2
    assert caches[0] == caches[1]


def test_no_run_is_lost_or_counted_twice_when_workers_differ_change_or_die(project, cluster, tmp_path, monkeypatch):
    def install(machine, text=""):
        program = tmp_path / machine / "launch"
        program.parent.mkdir(exist_ok=True)
        program.write_text(f'#!/bin/sh\nexec "$@" {text}\n')
        program.chmod(0o755)
        return f"{program.parent}{os.pathsep}{os.environ['PATH']}"

    adapter = project / "kv.py"
    adapter.write_text(adapter.read_text().replace("[[str(KVD)", '[["launch", str(KVD)'))
    monkeypatch.setenv("PATH", install("here"))
    with campaign(project, cluster, "--faults", "none", "--seeds", "24") as running:
        wait_until(lambda: "no usable workers" in output(project), running)
        cluster.add_worker("other", PATH=install("other", "# another build"))
        wait_until(lambda: "the worker other" in output(project), running)
        cluster.add_worker("upgraded", PATH=install("upgraded"))
        wait_until(lambda: rows(project), running)
        install("upgraded", "; exit 1")
        wait_until(lambda: "the worker upgraded" in output(project), running)
        killed = cluster.add_worker("killed")
        wait_until(lambda: "killed" in workers(project), running)
        killed.kill()
        cluster.add_worker("last", threads=2)
        assert running.wait() == 0, output(project)
    assert sorted((row["number"], row["grade"]) for row in rows(project)) == [(each, "valid") for each in range(24)]
    assert workers(project) == {"upgraded", "killed", "last"}


def test_ctrl_c_keeps_the_run_directory_of_a_failure(project, cluster):
    cluster.add_worker("only")
    with campaign(project, cluster, "--seeds", "1000") as running:
        wait_until(lambda: "kv: " in output(project), running)
        running.send_signal(signal.SIGINT)
        assert running.wait() == 1, output(project)
    assert [row["grade"] for row in rows(project) if row["number"] == 0] == ["invalid"]
    assert "splitbrain replay runs/night/held/0" in (project / "runs/night/held/0/report.html").read_text()


def test_a_campaign_without_workers_ends(project, cluster):
    with campaign(project, cluster, "--wait-for-workers", "10ms") as running:
        assert running.wait() == 2, output(project)
    assert not rows(project)
