"""The packets, files and core files of simulated Redis, as tshark and gdb read them."""

import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from traced import needs_tracer

from splitbrain import RunResult, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.runtimes.tracer.capture import CAPTURE_EPOCH_NS
from splitbrain.support.units import SECOND

MISSING = [name for name in ("redis-server", "tshark", "gdb") if not shutil.which(name)]
pytestmark = [needs_tracer, pytest.mark.slow, pytest.mark.skipif(bool(MISSING), reason=f"needs {MISSING}")]


@pytest.fixture(scope="module")
def recorded_run(tmp_path_factory: pytest.TempPathFactory) -> RunResult:
    folder = tmp_path_factory.mktemp("recorded") / "run"
    return run("redis", folder, mode="simulated", seed=1, servers=1, clients=2, time="1s", faults="none", keys=1)


def replay(recorded: RunResult, runs: Path, capsys: pytest.CaptureFixture[str], *options: str) -> Any:
    assert command(["replay", str(recorded.directory), "--runs-dir", str(runs), "--json", *options]) == 0
    return json.loads(capsys.readouterr().out)


def output(*words: object) -> str:
    return subprocess.run([*map(str, words)], capture_output=True, text=True, check=True, timeout=60).stdout


@pytest.mark.sample
@pytest.mark.usefixtures("verbose")
def test_tshark_decodes_each_write_within_its_times(
    recorded_run: RunResult, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    replayed = replay(recorded_run, tmp_path, capsys, "--pcap")
    assert replayed["same"] is True
    checks = ("-o", "tcp.check_checksum:TRUE", "-o", "ip.check_checksum:TRUE", "-d", "tcp.port==1-32767,resp")
    tshark = ("tshark", "-n", "-r", Path(replayed["run"]) / "network.pcap", *checks)
    assert not output(*tshark, "-Y", "tcp.analysis.flags || tcp.checksum.status != 1 || ip.checksum.status != 1")
    fields = ("-T", "fields", "-e", "frame.time_epoch", "-e", "resp.bulk_string.value")
    arrivals = {}
    for line in output(*tshark, "-Y", "resp.array", *fields).splitlines():
        time, _, strings = line.partition("\t")
        words = [bytes.fromhex(each.replace(":", "")) for each in strings.split(",")]
        if words[0].upper() == b"SET":
            arrivals[int(words[2])] = int(time.replace(".", "")) - CAPTURE_EPOCH_NS
    writes = [each for each in recorded_run.history.operations if each.f == "write"]
    assert len(writes) > 5
    assert all(each.invoked < arrivals[each.input] < each.completed for each in writes)  # type: ignore[index, operator]


@pytest.mark.usefixtures("verbose")
def test_gdb_opens_the_core_of_a_stopped_replay(
    recorded_run: RunResult, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stopped = replay(recorded_run, tmp_path, capsys, "--stop-at", "500ms")
    assert (stopped["same"], stopped["t"], stopped["warnings"]) == (True, 0.5, [])
    core, sentinel = stopped["cores"]
    assert core["node"] == sentinel["node"] == "n1"
    assert Path(core["core"]).stat().st_size < 200 << 20
    said = output("gdb", "-nx", "-batch", "-ex", "thread apply all backtrace", core["program"], core["core"])
    assert "<unavailable>" not in said, "gdb shows a thread that does not exist"
    assert " aeMain " in said
    assert " bioProcessBackgroundJobs " in said
    files = b"".join(path.read_bytes() for path in (Path(stopped["folder"]) / "data").rglob("*.aof"))
    for write in (each for each in recorded_run.history.operations if each.f == "write"):
        is_there = b"$%d\r\n%d\r\n" % (len(str(write.input)), write.input) in files.replace(b"SELECT\r\n$1\r\n0", b"")
        assert write.completed is not None
        assert is_there if write.completed < SECOND // 2 else not is_there or write.invoked < SECOND // 2


def test_a_time_after_the_end_is_refused(
    recorded_run: RunResult, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert command(["replay", str(recorded_run.directory), "--runs-dir", str(tmp_path), "--stop-at", "1h"]) > 1
    assert "pass an earlier time" in capsys.readouterr().err
    assert not list(tmp_path.glob("*/*"))
