"""Intercepted system calls: a power failure keeps exactly the synced writes, and connections go to a proxy."""

import os
import select
import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.processes.networks.proxy_probe import proxy_obstacle
from splitbrain.bench.runtimes.processes.shims.interceptor import Interceptor
from splitbrain.bench.runtimes.processes.shims.power import Outage, synchronously_written_file

WRITER = """
import os, sys
log = os.open("log", os.O_WRONLY | os.O_CREAT)
for line in sys.stdin:
    exec(line)
    os.write(1, b".")
"""


@pytest.mark.parametrize("sync", ["os.fsync(log)", "os.fdatasync(log)", "os.open('log', os.O_WRONLY | os.O_SYNC)"])
def test_no_sync_returns_for_a_write_that_is_lost(tmp_path: Path, sync: str) -> None:
    data = tmp_path / "data"
    data.mkdir()
    with closing(Interceptor(tmp_path / "calls", syncs=True)) as interceptor:
        command = [*interceptor.prefix, sys.executable, "-S", "-c", WRITER]
        with subprocess.Popen(command, cwd=data, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as writer:

            def returns(code: str, seconds: float = 30) -> bool:
                assert writer.stdin is not None
                assert writer.stdout is not None
                writer.stdin.write(f"{code}\n".encode())
                return bool(select.select([writer.stdout], [], [], seconds)[0] and writer.stdout.read(1))

            try:
                assert returns(f"os.write(log, b'kept'); {sync}")
                outage = Outage(data, interceptor)
                assert returns("os.write(log, b' lost'); open('new', 'w').close()")
                assert not returns(sync, 0.2)
            finally:
                writer.kill()
        assert len(outage.end()) == 2
    assert {file.name: file.read_text() for file in data.iterdir()} == {"log": "kept"}


def test_a_file_that_needs_no_sync_is_noticed(tmp_path: Path) -> None:
    for flag, expected in ((0, None), (os.O_DSYNC, tmp_path / "log")):
        with open(os.open(tmp_path / "log", os.O_WRONLY | os.O_CREAT | flag), "wb"):
            assert synchronously_written_file(tmp_path, [os.getpid()]) == expected


@pytest.mark.parametrize("timeout", [None, 30])
@pytest.mark.skipif(bool(proxy_obstacle()), reason=proxy_obstacle())
def test_a_connection_goes_to_the_proxy(tmp_path: Path, timeout: int | None) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_server(("127.0.0.1", 0)) as proxy:
        routes = {server.getsockname(): proxy.getsockname()}
        code = f"import socket; socket.create_connection({server.getsockname()}, {timeout}).send(b'hello')"
        with closing(Interceptor(tmp_path / "calls", route=routes.__getitem__)) as interceptor:
            subprocess.run([*interceptor.prefix, sys.executable, "-S", "-c", code], check=True, timeout=30)
        assert select.select([server, proxy], [], [], 30)[0] == [proxy]
        with proxy.accept()[0] as end:
            assert end.recv(9) == b"hello"
