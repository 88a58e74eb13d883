"""The processes of real mode come and go with the bench."""

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import pytest
from note_servers import Driver, deploy, example, system

from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.bench.runtimes.actions import Undo
from splitbrain.bench.runtimes.node_processes.runtime import LocalRuntime
from splitbrain.bench.runtimes.processes import workspace as owned
from splitbrain.bench.runtimes.processes.networks.network import missing
from splitbrain.bench.runtimes.processes.workspace import start_time_of
from splitbrain.errors import BenchError, ContractError
from splitbrain.histories.store import load
from splitbrain.reports.model.record import NO_PROMISE
from splitbrain.support.units import SECOND
from splitbrain.systems import temporary

pytestmark = pytest.mark.real_time

CYCLES = int(os.environ.get("SPLITBRAIN_CYCLES", "1"))
"""How often a runtime is opened and closed; 50 by hand."""

BENCH = [sys.executable, "-m", "splitbrain", "run", "ping_pong", "--mode", "real", "--seed", "1", "--faults", "pause"]
LONG = ["--operations", "100000", "--time", "1h"]


@pytest.fixture(autouse=True)
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return temporary.root()


def new_runtime() -> LocalRuntime:
    return LocalRuntime(example(), deploy(2, None), system.fault_model)


@pytest.mark.slow
def test_a_runtime_leaves_no_process_file_or_descriptor_behind(root: Path) -> None:
    with new_runtime():
        pass  # so that whatever is opened once has been
    before = sorted(os.listdir("/proc/self/fd"))
    pids: list[int] = []
    for _ in range(CYCLES):
        with new_runtime() as opened:
            pids += opened.pids().values()
            assert Driver(opened).told("look", "s2") == "0:"
    assert [pid for pid in pids if start_time_of(pid) is not None] == []
    assert sorted(os.listdir("/proc/self/fd")) == before
    assert list(root.iterdir()) == []


@pytest.mark.slow
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no /dev/full here")
def test_a_server_keeps_serving_when_its_log_cannot_be_written(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "splitbrain.bench.runtimes.node_processes.machines.ThisMachine.log", lambda *_: Path("/dev/full")
    )
    with new_runtime() as opened:
        driver = Driver(opened)
        assert [driver.told("look", "s2") for _ in range(3)] == ["0:", "0:", "0:"]


@pytest.mark.slow
def test_a_failed_sync_ends_the_run_without_a_response(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    disk = tmp_path / "disk"
    disk.symlink_to(os.devnull)  # It accepts writes, but fdatasync fails with EINVAL.
    monkeypatch.setattr("splitbrain.bench.runtimes.node_processes.machines.ThisMachine.disk", lambda *_: str(disk))
    with new_runtime() as opened:
        driver = Driver(opened)
        assert driver.told("note", "s1", "a") == "noted"
        with pytest.raises(BenchError, match="disk: cannot be written: Invalid argument"):
            driver.told("note-synced", "s1", "b")


@pytest.mark.slow
def test_a_server_that_ends_by_itself_ends_the_run() -> None:
    with new_runtime() as opened:
        driver = Driver(opened)
        os.kill(opened.pids()["s1"], signal.SIGKILL)
        with pytest.raises(ContractError, match="s1 exited unexpectedly, with code -9"):
            driver.silence(20 * SECOND)


@pytest.mark.slow
def test_a_system_that_cannot_be_started_is_an_error_that_says_why() -> None:
    test = example(system="no_such_module:system")
    with (
        pytest.raises(ContractError, match="no module no_such_module"),
        LocalRuntime(test, deploy(2, None), system.fault_model),
    ):
        pass


@pytest.mark.slow
def test_an_oversized_message_is_reported_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("splitbrain.bench.runtimes.node_processes.node.MESSAGE_LIMIT_BYTES", 1000)
    with new_runtime() as opened:
        driver = Driver(opened)
        driver.ask("note", "s1", "x" * 1000)
        with pytest.raises(ContractError, match=r"c0: a Note of 1,0\d\d bytes is too long"):
            driver.silence(20 * SECOND)


@pytest.mark.parametrize(
    ("strike", "code"),
    [(lambda bench: bench.send_signal(signal.SIGINT), 2), (lambda bench: bench.kill(), -9)],
    ids=["Ctrl-C", "kill -9"],
)
@pytest.mark.parametrize(("network", "processes"), [("loopback", 3), ("namespaces", 4)])
@pytest.mark.slow
@pytest.mark.long_except("namespaces-4-kill -9")
@pytest.mark.sample
def test_processes_do_not_outlive_the_bench(
    tmp_path: Path,
    root: Path,
    strike: Callable[[subprocess.Popen[str]], None],
    code: int,
    network: str,
    processes: int,
) -> None:
    if network == "namespaces" and (reason := missing()):
        pytest.skip(f"no namespaces: {reason}")
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    command = [*BENCH, *LONG, "--network", network, "--runs-dir", str(tmp_path / "runs")]
    with subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as bench:
        assert bench.stderr is not None
        while "0.0 s into the run" not in (line := bench.stderr.readline()) and "operations" not in line:
            assert line, "the bench ended too early"
        servers = [owned.Process(*map(int, line.split())) for line in recorded_processes(root)[1:]]
        strike(bench)
        bench.communicate()
    assert bench.returncode == code
    assert len(servers) == processes
    # The kernel ends them at once, but not before the bench is reported dead.
    while any(start_time_of(server.pid) == server.started for server in servers):
        os.sched_yield()
    owned.clean()
    assert list(root.iterdir()) == []
    (history,) = tmp_path.glob("runs/default/*/history.jsonl")
    load(history)


def recorded_processes(root: Path) -> list[str]:
    return [line for record in root.glob(f"*/{owned.PROCESS_LIST_FILE}") for line in record.read_text().splitlines()]


@pytest.mark.slow
def test_a_run_is_kept_and_checked_as_in_simulated_mode(tmp_path: Path) -> None:
    test = Test(
        system="primary_backup", workload="kv", seed=1, faults="partition,kill", mode="real", operations=60, rate=100
    )
    result = run(test, tmp_path / "run")
    assert all(result.verdicts), result.record.sentence
    assert result.record.grade in ("valid", "inert", "vacuous")  # In real time, a short run may test no fault.
    assert result.record.again == NO_PROMISE
    assert sorted(path.name for path in (tmp_path / "run").iterdir()) == [
        "faults.jsonl",
        "history.jsonl",
        "messages.jsonl",
        "nodes",
        "plan.json",
        "report.html",
        "results.json",
        "servers.json",
        "test.json",
    ]
    assert {"s1.log", "s2.log", "s3.log"} <= {path.name for path in (tmp_path / "run" / "nodes").iterdir()}


@pytest.mark.slow
def test_many_faults_during_a_pause_do_not_block_the_bench() -> None:
    with new_runtime() as runtime:
        driver = Driver(runtime)
        pause = driver.begin("pause", "s2")
        for _ in range(200):
            loss = driver.begin("messages.loss", "all", rate=1.0)
            runtime.perform(Undo(loss.fault.unit))
        runtime.perform(Undo(pause.fault.unit))
        assert driver.notes("s2") == (0, "")
