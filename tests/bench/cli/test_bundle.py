"""The contents of a bundle, and its way from a campaign in CI to a replay in another folder."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from kv_project import build, create, needs_compiler, splitbrain
from traced import needs_tracer

from splitbrain import RunDirectoryError, Test, UsageError
from splitbrain.bench.campaign.execution.batches import BatchQueue
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.cli import main
from splitbrain.bench.definition.paths import display_path, staged_path
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.bundle import bundle_of
from splitbrain.bench.storage.stored_bundles import store_bundle, unpack_bundle
from splitbrain.support.installation import install_command


@pytest.fixture
def project(tmp_path, monkeypatch):
    for name in ("target/release/kvd", "tests/deploy.sh", "tests/.env", "tests/server.py", "tests/conf/a/b.toml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("")
    (tmp_path / "target/release/kvd").chmod(0o755)
    monkeypatch.chdir(tmp_path / "tests")
    return tmp_path


def bundled(source, **options):
    Path("node.py").write_text(source)
    return bundle_of([Test("maelstrom", binaries={"node": "python3 node.py"}, **options)])


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ('ROOT = Path(__file__).resolve().parent.parent\nKVD = ROOT / "target" / "release" / "kvd"', {"kvd"}),
        ('Path(__file__).parents[1] / "target/release/kvd"', {"kvd"}),
        ('os.path.join(os.path.dirname(__file__), "..", "target", "release", "kvd")', {"kvd"}),
        ('store(command="../target/release/kvd --id {number}")', {"kvd"}),
        ('store(command=f"{sys.executable} {HERE}/server.py --port {{port}}")', {"server.py"}),
        ('run([sys.executable, "-m", "server"])', {"server.py"}),
        ('"""See deploy.sh and server.py for more."""\nrun(["/bin/sh"], open(".env"))', set()),
    ],
)
def test_only_the_code_that_is_used_is_bundled(project, source, expected):
    assert {Path(name).name for name in bundled(source).manifest.files} == {"node.py", *expected}


@pytest.mark.parametrize("include", ["conf", "**/*.toml", [Path("conf/a/b.toml")]])
def test_further_files_can_be_included(project, include):
    assert {*bundled("", include=include).manifest.files} == {"node.py", "conf/a/b.toml"}


def test_missing_and_oversized_files_are_refused(project):
    with pytest.raises(UsageError, match="no file matches"):
        bundled("", include="conf,typo")
    os.truncate(".env", 600 << 20)
    with pytest.raises(UsageError, match=r"512 MiB.*\.env"):
        bundled("", include=".env")


def test_the_hash_depends_only_on_the_content(project, tmp_path_factory, monkeypatch):
    source = 'KVD = "../target/release/kvd"'
    first = bundled(source)
    monkeypatch.chdir(first.unpack(tmp_path_factory.mktemp("elsewhere")))
    assert bundled(source).digest == first.digest
    Path("../target/release/kvd").write_text("rebuilt")
    assert bundled(source).digest != first.digest


def test_a_changed_bundle_is_not_unpacked(project):
    store_bundle(project, bundled(""))
    [stored] = project.glob("bundles/*")
    stored.write_bytes(bundled("changed = True").archive)
    with pytest.raises(RunDirectoryError, match="hash"):
        unpack_bundle(stored)


@pytest.mark.parametrize("destination", ["runs/night/1", "/var/runs/night/1"])
def test_a_staged_run_is_shown_at_its_destination(tmp_path, destination):
    staged = Path(staged_path(tmp_path, destination), "smallest")
    assert staged.is_relative_to(tmp_path)
    assert display_path(staged) == f"{destination}/smallest"


def test_only_jobs_that_are_known_to_be_cheap_share_a_batch():
    queue, cheap = BatchQueue(tests=2), Job(test=Test("ping_pong"))
    queue.record_duration(cheap, row_without_result(cheap, "valid", ""))
    for job in (cheap, cheap, Job(number=1, test=cheap.test), cheap, Job(test=cheap.test, directory="kept")):
        queue.add(job)
    assert [len(batch.jobs) for batch in queue.batches] == [2, 1, 1, 1]


def test_the_install_hint_reaches_a_uv_tool(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    assert install_command("splitbrain[cluster]") == "pip install 'splitbrain[cluster]'"
    (tmp_path / "uv-receipt.toml").touch()
    assert install_command("dask").startswith("uv pip install --python ")


@needs_tracer
def test_a_campaign_that_cannot_simulate_runs_nothing(project, monkeypatch):
    monkeypatch.setattr(
        "splitbrain.bench.runtimes.tracer.simulation.tracer_unavailable_reason", lambda: "it forbids namespaces"
    )
    assert main.run(["campaign", "compacting_store:system", "--mode", "simulated"]) == BAD_INPUT
    assert not Path("runs").exists()


@needs_tracer
@needs_compiler
@pytest.mark.slow
@pytest.mark.sample
def test_a_downloaded_artifact_replays_without_a_rebuild(tmp_path):
    ci, laptop = create(tmp_path / "ci"), create(tmp_path / "laptop", fixed=True)
    git = ["git", "-C", ci, "-c", "user.name=CI", "-c", "user.email=ci@example.com"]
    for arguments in (["init", "-q"], ["add", "kv.py"], ["commit", "-qm", "Add the adapter"]):
        subprocess.run([*git, *arguments], check=True)
    commit = subprocess.check_output([*git, "rev-parse", "HEAD"], text=True).strip()
    campaign = ("campaign", "kv.py", "--seeds", "1", "--keep", "1", "--no-shrink", "--keep-bundle", "-j", "1")
    assert splitbrain(ci, *campaign, "--name", "night").returncode == 1
    build(ci / "kvd", fixed=True)
    assert splitbrain(ci, *campaign, "--name", "fixed", "--faults", "none").returncode == 0
    assert len([*ci.glob("runs/bundles/*")]) == 1

    upload = shutil.copytree(ci / "runs", tmp_path / "upload")  # It follows links, as GitHub does.
    shutil.unpack_archive(shutil.make_archive(str(upload), "zip", upload), laptop / "runs")
    shutil.rmtree(ci)
    [run] = (path.parent.relative_to(laptop) for path in laptop.glob("runs/night/*/report.html"))
    assert f"splitbrain replay {run}" in (laptop / run / "report.html").read_text()
    assert f"{run.name}/report.html" in (laptop / "runs/night/index.html").read_text()

    refused = splitbrain(laptop, "replay", "night", "--exact")
    assert refused.returncode == BAD_INPUT
    assert commit[:10] in refused.stderr
    assert "--bundle" in refused.stderr
    replayed = splitbrain(laptop, "replay", "night", "--bundle", "--json")
    assert replayed.returncode == 1, replayed.stderr
    assert json.loads(replayed.stdout)["same"]
    latest = (laptop / "runs/latest").resolve()
    assert latest.parent.name == "replay"
    assert json.loads((latest / "test.json").read_text())["provenance"]["commits"]["project"] == commit
    assert (latest / "report.html").exists()
