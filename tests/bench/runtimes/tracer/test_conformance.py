"""CPython's tests of its system calls, as a traced program. They were written for Linux, and not for the tracer."""

import json
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from traced import Host, cpython_test_runner, needs_tracer

pytestmark = [needs_tracer, pytest.mark.slow]

KNOWN = {
    "test_posix.PosixTester.test_sched_getaffinity": "every process has both processors, even one that does not exist",
    "test_posix.PosixTester.test_sched_setaffinity": "the tracer chooses the real processor, so the call has no effect",
    **{
        f"test_socket.{way}RFC3542AncillaryUDP6Test.{name}": "a datagram does not carry the hop limit of its sender"
        for way in ("Recvmsg", "RecvmsgInto")
        for name in ("testOddCmsgSize", "testSetHopLimit", "testSetTrafficClassAndHopLimit")
    },
}
"""The tests that fail only under the tracer, and why."""


@pytest.mark.long_except("test_select test_poll test_epoll test_posix.PosixTester-80", "test_os-200")
@pytest.mark.sample
@pytest.mark.parametrize(
    ("modules", "least"),
    [("test_select test_poll test_epoll test_posix.PosixTester", 80), ("test_os", 200), ("test_socket", 250)],
)
def test_cpython_s_tests_pass_unless_they_fail_on_linux_too(modules: str, least: int, tmp_path: Path) -> None:
    runner = cpython_test_runner()
    with closing(Host(tmp_path)) as host:
        result = json.loads(host.run(*runner, *modules.split(), seconds=3600).splitlines()[-1])
    assert result["run"] >= least
    failed = {name: trace for name, trace in result["failed"].items() if name not in KNOWN}
    if failed:
        on_linux = subprocess.run([*runner, *failed], capture_output=True, text=True, check=True, cwd=tmp_path).stdout
        for name in json.loads(on_linux.splitlines()[-1])["failed"]:
            failed.pop(name, None)
    assert not failed, "\n".join(f"{name}: {trace}" for name, trace in failed.items())
