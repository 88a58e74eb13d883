"""An SDK that loads libvoidstar.so writes no assertion file. The run must not pass."""

import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from compose_files import simulated
from traced import needs_namespaces

from splitbrain import run
from splitbrain.bench.exit_codes import INVALID, NOT_A_PASS, VALID
from splitbrain.bench.runtimes.assertions import files

pytestmark = pytest.mark.slow

HELPERS = Path(__file__).resolve().parents[3] / "helpers"
LIBRARY = "void fuzz_json_data(const char* data, unsigned long size) {}\nvoid fuzz_flush(void) {}\n"
FAILS_ASSERTION = "from antithesis.assertions import always\nalways(False, 'balanced', {})\n"
LOST = (NOT_A_PASS, ("lost-assertions",))


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("voidstar") / "stub.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", path], input=LIBRARY.encode(), check=True)
    return path


@needs_namespaces
@pytest.mark.long_except("server")
@pytest.mark.parametrize(
    ("name", "server", "test", "expected"),
    [
        pytest.param("libvoidstar.so", FAILS_ASSERTION, "", LOST, id="server"),
        pytest.param("libvoidstar.so", "", FAILS_ASSERTION, LOST, id="test"),
        pytest.param("libvoidstar.so", "", "", (VALID, ()), id="unused"),
        pytest.param("libother.so", FAILS_ASSERTION, "", (INVALID, ()), id="absent"),
    ],
)
def test_a_compose_service(name, server, test, expected, library, tmp_path, monkeypatch):
    project = tmp_path / "project"
    project.mkdir()
    monkeypatch.chdir(project)
    volumes = f"['{library}:/usr/lib/{name}', './suite/tests:/opt/antithesis/test/v1/main']"
    service = f"build: ., command: {sys.executable} app.py, volumes: {volumes}"
    sources = {
        "compose.yaml": f"services: {{app: {{{service}}}}}",
        "app.py": f"{server}import time\ntime.sleep(1000)",
        "suite/tests/parallel_driver_check": f'{sys.executable} -c "{test}"',
    }
    result = simulated(project, sources, operations=1, clients=1)
    assert (result.exit_code, result.record.doubts) == expected


@pytest.mark.real_time
@pytest.mark.long_except("loaded-maelstrom")
@pytest.mark.parametrize("system", ["store", "maelstrom"])
@pytest.mark.parametrize("is_loaded", [True, False], ids=["loaded", "unused"])
def test_a_real_process(system, is_loaded, library, in_tmp_path, monkeypatch):
    """The test cannot write to /usr/lib, so it moves the library's path, and lets the dynamic linker load it."""
    monkeypatch.setattr(files, "VOIDSTAR", library)
    if is_loaded:
        monkeypatch.setenv("LD_PRELOAD", str(library))
    options = {"mode": "real", "seed": 1, "servers": 1, "clients": 1, "operations": 6, "faults": "none"}
    if system == "store":
        result = run("maintained_stores:dies_of_sigint", network="loopback", keys=1, **options)
    else:
        node = shlex.join([sys.executable, str(HELPERS / "asserting" / "echo.py"), "correct"])
        result = run("maelstrom", workload="echo", binaries={"node": node}, **options)
    assert (result.exit_code, result.record.doubts) == (LOST if is_loaded else (VALID, ()))
