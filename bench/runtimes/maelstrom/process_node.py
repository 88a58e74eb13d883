"""A node that is a process in real time."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from subprocess import TimeoutExpired
from typing import Final

from splitbrain.errors import ContractError
from splitbrain.nemesis.family import Family

from ..assertions.files import AssertionFiles, Deliver, has_loaded_voidstar
from ..processes.server_processes import ServerProcesses
from ..processes.workspace import Process
from .node import Node

MAX_READ_BYTES: Final = 1 << 16
EXIT_TIMEOUT_SECONDS: Final = 1.0
"""Seconds to wait for a process to exit after it closes its standard output."""


class ProcessNode(Node):
    """Runs `command` in `directory`. `started` is called with the node and the PID of each new process."""

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        directory: Path,
        log: Path,
        started: Callable[[Node, int], None],
        deliver: Deliver,
    ) -> None:
        super().__init__(name, log)
        self.stdout_fd: int = -1
        self.stdin_fd: int = -1
        self.unwritten = bytearray()
        """Input that did not fit into the pipe. The runtime calls `flush` when there is room."""
        self.assertions = AssertionFiles(name, directory.parent, deliver)
        """The files to which the program may write assertions. `deliver` receives their data."""
        self._command = command
        self._started = started
        self._directory = directory
        self._processes = ServerProcesses(f"{directory}/", log)  # The first argument marks this node's processes.

    def processes(self) -> Sequence[Process]:
        return self._processes.all()

    def start(self) -> None:
        """Start the process. Raise ContractError if that fails."""
        self.unwritten.clear()
        try:
            process = self._processes.start_with_pipes(self._command, self.assertions.assign_file(), self._directory)
        except OSError as error:
            raise ContractError(f"{self.name} cannot be started: {error.strerror}") from None
        assert process.stdin is not None
        assert process.stdout is not None
        self._process = process
        self._pipes = process.stdin, process.stdout
        self.stdin_fd = process.stdin.fileno()
        self.stdout_fd = process.stdout.fileno()
        os.set_blocking(self.stdin_fd, False)
        os.set_blocking(self.stdout_fd, False)
        self._reset_protocol(up=True)
        self._started(self, process.pid)

    def kill(self, family: Family = "kill") -> None:
        """Kill the node's processes, collect their last assertions and close the pipes."""
        if has_loaded_voidstar(self._processes.live_pids()):
            self.assertions.report_voidstar()
        self._processes.kill()
        self.assertions.end()
        if self.up:
            for pipe in self._pipes:
                pipe.close()
        self._reset_protocol(up=False)

    def pause(self) -> None:
        self.blocked = True
        self._processes.pause()

    def resume(self) -> None:
        self._processes.resume()
        self.blocked = False

    def wait_for_exit_code(self) -> int | None:
        """Wait briefly for the exit code after the output has closed. Return None if the process keeps running."""
        try:
            return self._process.wait(EXIT_TIMEOUT_SECONDS)
        except TimeoutExpired:
            return None

    def has_failed(self) -> bool:
        """Whether its process has ended with a code other than 0. A child may still keep its output open."""
        return bool(self._process.poll())

    def write(self, line: bytes) -> None:
        self.unwritten += line
        self.flush()

    def flush(self) -> None:
        """Write as much as fits into the pipe. Data for a process that has ended is lost."""
        try:
            while self.unwritten:
                del self.unwritten[: os.write(self.stdin_fd, self.unwritten)]
        except BlockingIOError:
            pass
        except OSError:
            self.unwritten.clear()

    def read(self) -> list[bytes] | None:
        """Return the new complete lines of output, or None at end of file."""
        try:
            data = os.read(self.stdout_fd, MAX_READ_BYTES)
        except BlockingIOError:
            return []
        return self.lines(data) if data else None
