"""Only `splitbrain check` uses native threads, and only for large inputs."""

import subprocess
import sys

import pytest
from checker_suite.clients import Load, write

from splitbrain.bench.cli.checking import check_paths
from splitbrain.support import threads
from splitbrain.support.threads import checker_threads, native_threads, reader_threads

WITHOUT_ROOM_FOR_A_STACK = """
import resource, sys, threading
from splitbrain.histories._native import _reader

data = open(sys.argv[1], "rb").read()
expected = _reader.read_paired(data, 0, 1)
size = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize()
resource.setrlimit(resource.RLIMIT_AS, (size + (6 << 20),) * 2)
try:
    threading.Thread().start()
except RuntimeError:
    print(bool(expected) and _reader.read_paired(data, 0, 8) == expected)
"""


@pytest.mark.parametrize(
    ("cores", "has_memory_limit", "expected"), [(1, False, 1), (3, False, 3), (64, False, 8), (64, True, 1)]
)
def test_thread_count(monkeypatch, cores, has_memory_limit, expected):
    monkeypatch.setattr(threads, "cores", lambda: cores)
    monkeypatch.setattr(threads, "has_memory_limit", lambda: has_memory_limit)
    with native_threads():
        assert reader_threads(10**9) == checker_threads(10**7) == expected
        assert reader_threads(10**6) == checker_threads(10**4) == 1
    assert reader_threads(10**9) == checker_threads(10**7) == 1


@pytest.mark.slow
def test_check_uses_the_cores_for_reading_and_checking(tmp_path, monkeypatch):
    unused_core_counts = [2, 2, 2]  # Reading the bytes, parsing them, and checking the keys.
    monkeypatch.setattr(threads, "cores", unused_core_counts.pop)
    monkeypatch.setattr(threads, "has_memory_limit", lambda: False)
    write(Load("kv", 45_000, keys=100), 1, tmp_path / "h.jsonl")
    assert check_paths([str(tmp_path / "h.jsonl")]) == 0
    assert not unused_core_counts


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc and address space limits")
def test_the_calling_thread_works_alone_if_no_thread_can_start(tmp_path):
    write(Load("kv", 2_000, keys=100), 1, tmp_path / "h.jsonl")
    command = [sys.executable, "-c", WITHOUT_ROOM_FOR_A_STACK, tmp_path / "h.jsonl"]
    assert subprocess.check_output(["sh", "-c", 'ulimit -s 8192 && exec "$@"', "sh", *command]) == b"True\n"
