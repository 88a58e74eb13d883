"""Starts server processes on this machine. remote_machines.py does the same on remote hosts."""

import os
import signal
import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Protocol
from urllib.parse import quote

from splitbrain.support.module_path import PYTHON, child_variables

from ...definition.test import Test
from ..processes.networks.channel import SocketLike
from ..processes.networks.network import Network, network_of
from ..processes.workspace import Workspace, clean

SERVER_MODULE: Final = f"{__package__}.host"
"""The module that a server's process runs."""


class Process(Protocol):
    """A server's process, and the connection to it (`line`). `lost` is why its host is unreachable, or ""."""

    pid: int | None
    line: SocketLike

    @property
    def lost(self) -> str: ...

    def wait(self) -> int | None:
        """Wait for the process to exit. Return its exit code, or None if that is unknown."""
        ...

    def kill(self) -> None:
        """Send SIGKILL, and wait for the exit. Does nothing if the process has already exited."""
        ...

    def pause(self) -> None:
        """Stop it (SIGSTOP), and wait until it has stopped."""
        ...

    def resume(self) -> None:
        """Resume it (SIGCONT)."""
        ...


class Machines(Protocol):
    """The machines on which the servers run. Methods take a server's name.

    `spawn`, and the process that it returns, may raise HostLostError if the machine is no longer reachable.
    """

    @property
    def network(self) -> Network: ...

    @property
    def is_remote(self) -> bool:
        """Whether the machines are remote. If so, their data is untrusted, and must not be unpickled."""
        ...

    def spawn(self, server: str) -> Process:
        """Start a process for a server."""
        ...

    def parent_pid(self, server: str) -> int:
        """Return the pid of the server's parent process. The server dies with it."""
        ...

    def listen_address(self, server: str) -> str:
        """The address that it accepts connections at."""
        ...

    def disk(self, server: str) -> str:
        """Return the path of the server's disk file."""
        ...

    def log(self, server: str) -> Path:
        """Return the local path that holds the server's log by the end of the run."""
        ...

    def to_server_time(self, server: str, origin: int) -> int:
        """Convert a time from this machine's monotonic clock to the server's (nanoseconds)."""
        ...

    def close(self) -> None:
        """Release all resources. The processes must have exited."""
        ...


class ThisMachine:
    """Runs servers on this machine, in the test's network. Packets are written to `capture`.

    Without `logs`, log files are deleted with the workspace. Leftovers of killed runs are removed first.
    """

    is_remote = False

    def __init__(self, nodes: Sequence[str], test: Test, logs: Path | None, capture: Path | None) -> None:
        clean()
        self._workspace = Workspace()
        self._logs = logs or self._workspace.path
        self._numbers = {name: number for number, name in enumerate(nodes)}
        try:
            self.network = network_of(test.network, nodes, self._workspace.register_process, test.seed, capture)
        except BaseException:
            self._workspace.close()
            raise

    def spawn(self, server: str) -> ChildProcess:
        parent_end, child_end = socket.socketpair()
        with child_end, self.log(server).open("ab") as log:
            process = subprocess.Popen(
                [*self.network.prefix(server), *PYTHON, "-m", SERVER_MODULE, str(child_end.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[child_end.fileno()],
                process_group=0,
                env={**os.environ, **child_variables()},
            )
        self._workspace.register_process(process.pid)
        return ChildProcess(process, parent_end)

    def parent_pid(self, server: str) -> int:
        return os.getpid()

    def listen_address(self, server: str) -> str:
        return self.network.address(server)

    def disk(self, server: str) -> str:
        return str(self._workspace.path / f"{self._numbers[server]}.disk")

    def log(self, server: str) -> Path:
        return self._logs / log_name(server)

    def to_server_time(self, server: str, origin: int) -> int:
        return origin

    def close(self) -> None:
        self.network.close()
        self._workspace.close()


class ChildProcess:
    """A process of this machine."""

    lost = ""

    def __init__(self, process: subprocess.Popen[bytes], line: socket.socket) -> None:
        self.pid: int | None = process.pid
        self.line: SocketLike = line
        self._process = process

    def wait(self) -> int | None:
        return self._process.wait()

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def pause(self) -> None:
        self._process.send_signal(signal.SIGSTOP)
        if self._process.returncode is not None:  # It had exited, and `send_signal` has reaped it.
            return
        # WNOWAIT leaves an exit status for `wait` to collect.
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        self._process.send_signal(signal.SIGCONT)


def log_name(server: str) -> str:
    """Return the file name of a server's log. It is quoted, because a node may be called dc1/s1."""
    return f"{quote(server, safe='')}.log"
