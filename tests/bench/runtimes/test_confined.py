"""The command line under the restrictions of a default container (tests/helpers/confine.py)."""

import os
import subprocess
import sys
from pathlib import Path

import confine
import pytest
from traced import needs_namespaces

from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.storage.run_directory import read_recorded

pytestmark = [needs_namespaces, pytest.mark.slow, pytest.mark.real_time]

STORE = "run kvstore.py --operations 20 --seed 1 --no-shrink"
UDP_ON_WRITE = """
import socket, sys
def send_metric(event, arguments):
    if event == "socket.connect":
        socket.socket(type=socket.SOCK_DGRAM).sendto(b"metric", (sys.argv[1], 8125))
sys.addaudithook(send_metric)
"""


def splitbrain(command: str, profile: str = "", **variables: str) -> tuple[int, str]:
    prefix = [sys.executable, confine.__file__, profile] if profile else []
    words = [*prefix, sys.executable, "-m", "splitbrain", *command.split()]
    done = subprocess.run(words, env=os.environ | variables, capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


@pytest.fixture(autouse=True)
def project(in_tmp_path: None) -> None:
    assert splitbrain("new . --kind store")[0] == 0


@pytest.mark.long
def test_a_run_from_a_container_replays_with_either_isolation() -> None:
    code, output = splitbrain(f"{STORE} --faults partition,kill,power", "docker")
    assert (code, output.count("note: simulating without Linux namespaces")) == (0, 1), output
    assert "Reproduce" not in output  # No rerun has shown it yet.
    assert read_recorded(Path("runs/latest")).provenance.host["isolation"] == "translation"
    assert "Same as recorded" in splitbrain("replay")[1]
    assert "Same as recorded" in splitbrain("replay", SPLITBRAIN_ISOLATION="namespaces")[1]


@pytest.mark.long
def test_udp_stops_the_run_without_a_verdict() -> None:
    server = Path("kvserver.py")
    server.write_text(UDP_ON_WRITE + server.read_text())
    code, output = splitbrain(f"{STORE} --faults none", "docker")
    assert code not in (0, 1), output
    assert "used UDP, which can be simulated only with Linux namespaces: " in output


@pytest.mark.long
def test_udp_fails_one_test_and_the_pytest_session_continues() -> None:
    server = Path("kvserver.py")
    server.write_text(UDP_ON_WRITE + server.read_text())
    Path("test_kvstore.py").write_text(
        "from splitbrain import verify\n"
        "def test_store(): verify('kvstore:system', faults='none', seed=1, operations=20)\n"
        "def test_next(): pass\n"
    )
    words = [sys.executable, confine.__file__, "docker", sys.executable, "-m", "pytest", "-q"]
    output = subprocess.run(words, capture_output=True, text=True).stdout
    assert "the run could not continue: n1 used UDP" in output
    assert "1 failed, 1 passed" in output


@pytest.mark.long
def test_compose_is_refused() -> None:
    splitbrain("new shop --kind compose")
    code, output = splitbrain("run shop/compose.yaml --mode simulated", "pod")
    assert code == BAD_INPUT
    assert "a Compose application can be simulated only with Linux namespaces: " in output


@pytest.mark.sample
def test_real_mode_falls_back_to_proxies() -> None:
    code, output = splitbrain(f"{STORE} --mode real --faults none", "pod")
    assert (code, read_recorded(Path("runs/latest")).test.network) == (0, "proxies"), output


@pytest.mark.parametrize(
    ("profile", "options", "advice"),
    [
        ("pod", "--network loopback", "use --mode real --network proxies\n"),
        ("pod", "--network namespaces", "or use --network proxies\n"),
        ("docker", "", "use --mode simulated"),
        ("docker", "--network proxies", "SYS_PTRACE"),
    ],
)
def test_a_refusal_names_a_step_that_works(profile: str, options: str, advice: str) -> None:
    code, output = splitbrain(f"{STORE} --mode real --faults partition {options}", profile)
    assert code == BAD_INPUT
    assert advice in output
