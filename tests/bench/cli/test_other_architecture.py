"""Runs and regression tests from another architecture: external servers need their own, and Python code runs on any."""

import json
import runpy
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import SkipTest

import pytest
from msgspec.structs import replace
from traced import needs_tracer, require

from splitbrain import Fault, Request, Test, UsageError, run, verify
from splitbrain.bench.applications.service import service_of
from splitbrain.bench.campaign.execution.code_version import changes
from splitbrain.bench.campaign.execution.inventory import Inventory, mismatches
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.regression.regression_test import regression_test_source
from splitbrain.bench.runtimes.arch.host import ARCHITECTURES, host_architecture_name
from splitbrain.bench.runtimes.provenance import host_changes, release_stamp
from splitbrain.bench.storage.run_directory import read_recorded

RELEASED = Path(__file__).parents[2] / "released"
FAILED, INCONCLUSIVE = "runs/03-source-lines-invalid", "runs/04-rejecting-inert"
REASON = "it was recorded on x86-64 and this machine is ARM64"
OTHER = next(each.name for each in ARCHITECTURES if each.name != host_architecture_name())
AS_ARM64 = """
import platform, sys
platform.machine = lambda: "aarch64"
from splitbrain.bench.cli.main import run
sys.exit(run(sys.argv[1:]))
"""
STORE = """
from splitbrain import Lines, store

client = Lines(write="set {key} {value}", read="get {key}", ok="ok", missing="null")
command = "sh -c 'test -e {here}/fixed || rm -f data; exec {here}/kvd {address} {port}'"
system = store(command, port=7000, servers=1, client=client)
"""


@pytest.fixture
def on_arm64(tmp_path):
    """A function that runs a command in a copy of a release's folder, and returns its exit code and output."""

    def command(*arguments, release="0.9"):
        shutil.copytree(RELEASED / release, tmp_path, dirs_exist_ok=True)
        done = subprocess.run(
            [sys.executable, "-c", AS_ARM64, *arguments], cwd=tmp_path, capture_output=True, text=True
        )
        return done.returncode, done.stdout + done.stderr

    return command


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "command", "stored"),
    [
        ("0.9", "replay", FAILED),
        ("0.9", "shrink", FAILED),
        ("0.9", "versions --binary old --binary new", FAILED),
        ("0.5", "replay", "runs/03-simulated-server-invalid"),
        ("0.4", "replay", "runs/04-traced-invalid"),
    ],
)
def test_a_rerun_of_external_servers_is_refused_in_one_line(on_arm64, release, command, stored):
    code, output = on_arm64(*command.split(), stored, release=release)
    assert (code, len(output.splitlines())) == (BAD_INPUT, 1), output
    assert REASON in output


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_explain_shows_the_stored_failure_and_promises_no_replay(on_arm64):
    code, output = on_arm64("explain", FAILED)
    assert code == 1
    assert "kvd.c:30" in output
    assert REASON in output
    assert "Reproduce" not in output


@pytest.mark.slow
def test_a_run_without_a_trace_lists_its_stored_events(on_arm64):
    code, output = on_arm64("explain", INCONCLUSIVE, "--all")
    assert code == 2
    assert "Showing " in output
    assert f"this run cannot be replayed exactly, because {REASON}" in output


@pytest.mark.slow
def test_python_nodes_replay(on_arm64):
    code, output = on_arm64("replay", "runs/02-caveat-valid")
    assert code == 0
    assert "Same as recorded" in output


def test_a_campaign_does_not_mix_architectures():
    legacy = read_recorded(RELEASED / "0.9" / FAILED).provenance
    legacy = replace(legacy, commits={}, inputs={})
    x86_64, arm64 = (replace(legacy, host=legacy.host | {"architecture": name}) for name in ("x86_64", "aarch64"))
    assert not host_changes(legacy, x86_64)
    assert not list(changes({"store": legacy}, {"store": x86_64}))
    assert list(changes({"store": legacy}, {"store": arm64}))
    assert list(mismatches(Inventory([arm64], [], {}), Inventory([x86_64], [], {}))) == ["ARM64, now x86-64"]


@pytest.mark.slow
@needs_tracer
def test_an_emitted_test_can_fail_but_not_pass(tmp_path, monkeypatch):
    require("cc")
    monkeypatch.chdir(tmp_path)
    subprocess.run(["cc", "-pthread", "-o", "kvd", RELEASED / "0.9" / "kvd.c"], check=True)
    Path("erasing_store.py").write_text(STORE)
    kill = Fault(family="kill", on="n1", at="1s", lasts="100ms")
    requests = [Request("write", "x", 1, at="100ms"), Request("read", "x", at="2s"), Request("read", "x", at="2.5s")]
    result = run(
        Test("erasing_store.py:system", seed=1, clients=1, schedule=[kill], requests=requests, time="3s"), "run"
    )
    assert (
        json.loads(Path("run/test.json").read_text())["provenance"]["host"]["architecture"] == host_architecture_name()
    )

    def run_emitted_test(architecture):
        Path("emitted.py").write_text(regression_test_source(result).replace(host_architecture_name(), architecture))
        (function,) = (value for name, value in runpy.run_path("emitted.py").items() if name.startswith("test_"))
        try:
            function()
        except SkipTest as skip:
            return str(skip)
        return "passed"

    with pytest.raises(AssertionError, match="lost write"):
        run_emitted_test(OTHER)
    Path("fixed").touch()
    assert "may miss its bug, because it was recorded on" in run_emitted_test(OTHER)
    assert run_emitted_test(host_architecture_name()) == "passed"


def test_a_regression_test_of_python_nodes_passes(capsys):
    test = Test("primary_backup", seed=1, faults="none", operations=20)
    try:
        assert (
            verify(test, kept_for="linearizable: stale read", recorded_by=release_stamp(), recorded_on=OTHER).grade
            == "valid"
        )
    except SkipTest as skip:
        pytest.fail(str(skip))
    assert "to confirm the fix" in capsys.readouterr().out


def test_verify_rejects_an_unknown_architecture():
    with pytest.raises(UsageError, match="recorded_on must be x86_64 or aarch64, not 'arm'"):
        verify("ping_pong", recorded_on="arm")


@pytest.mark.parametrize(
    ("machine", "native", "other"),
    [("x86_64", "linux/amd64", "linux/arm64"), ("aarch64", "linux/arm64/v8", "linux/amd64")],
)
def test_a_compose_service_needs_the_platform_of_the_host(machine, native, other, tmp_path, monkeypatch):
    monkeypatch.setattr("platform.machine", lambda: machine)

    def service(platform):
        return service_of("app", {"image": "app", "platform": platform}, {"services": {}}, tmp_path, {})

    assert not service("linux").setup_errors
    assert not service(native).setup_errors
    assert service(other).setup_errors
    assert service(native.replace("linux", "windows")).setup_errors
