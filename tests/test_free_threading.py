"""Free-threaded Python keeps its GIL off, and lacks two packages. `.ci/long free_threading` runs these tests on it."""

import subprocess
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor

import pytest

import splitbrain
from splitbrain.bench.runtimes.arch import x86_64
from splitbrain.systems.external.catalogue import adapter_named

free_threaded = pytest.mark.skipif(not sysconfig.get_config_var("Py_GIL_DISABLED"), reason="needs free-threaded Python")


@free_threaded
@pytest.mark.slow
@pytest.mark.parametrize("system", ["primary_backup", "raft", "paxos", "sharded"])
def test_commands_leave_the_gil_off(system, tmp_path):
    python = [sys.executable, "-W", "error::RuntimeWarning", "-m", "splitbrain"]
    for command in (["run", system, "--seed", "1", "--faults", "none"], ["check", "runs/latest"]):
        result = subprocess.run([*python, *command], cwd=tmp_path, capture_output=True, text=True, check=True)
        assert "GIL" not in result.stderr


@free_threaded
@pytest.mark.slow
def test_threads_can_check_one_history():
    history = splitbrain.run(splitbrain.Test("raft", seed=1, faults="none")).history
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(splitbrain.check, [history] * 20))
    assert not sys._is_gil_enabled()


def test_a_missing_disassembler_is_named(monkeypatch):
    monkeypatch.setattr(x86_64, "_IS_INSTALLED", False)
    with pytest.raises(splitbrain.UsageError, match="thread suspensions need iced-x86"):
        x86_64.require_installed("thread suspensions")


def test_a_missing_libpq_is_named(monkeypatch):
    for module in ("psycopg", "psycopg_binary"):
        monkeypatch.setitem(sys.modules, module, None)
    with pytest.raises(splitbrain.UsageError, match="install libpq"):
        adapter_named("postgres")
