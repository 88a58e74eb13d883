"""Signals to a server's process."""

import os
import socket
import subprocess

from splitbrain.bench.runtimes.node_processes.machines import ChildProcess


def test_pausing_a_crashed_server_keeps_its_exit_code() -> None:
    with subprocess.Popen(["sh", "-c", "exit 3"]) as process, socket.socket() as line:
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        child = ChildProcess(process, line)
        child.pause()
        assert child.wait() == 3
