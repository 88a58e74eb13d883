"""A node: a process of the program, which reads messages as lines and writes them as lines."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from subprocess import TimeoutExpired
from typing import Any, Final

import msgspec

from ....errors import ContractError
from ....nemesis.family import Family
from ....systems.node import Node as Contract
from ..machine.server_processes import Processes
from ..machine.workspace import Process
from .requests import Body

LARGEST: Final = 1 << 16
"""Bytes that are read at once, at most."""
ENDING: Final = 1.0
"""Seconds that a process has to end once it has closed its standard output."""
SHOWN: Final = 100
"""How much of a line an error shows, in characters."""


class Message(msgspec.Struct, frozen=True):
    """What goes from one node to another. Whatever `id` a node gives it, it gets a number of the network's."""

    src: str
    dest: str
    body: Body
    id: Any = None


class Node:
    """One node. `up` while its process runs, `blocked` while that is paused, `greeted` once it has answered `init`,
    `ready` once it is set up.

    `leads` says whether it is the node that asks the others most, which is all that can be seen of who leads.
    `untold` are the messages of its setting up that it has not answered yet. `early` is what others have sent it before
    it was greeted: who, and what. `command` is run in `directory`, with the mark in its environment, and its standard
    error goes to `log`. `started` is called with the node and the number of each new process.
    """

    tries = 0
    node = Contract()
    role = ""

    def __init__(
        self,
        name: str,
        command: Sequence[str],
        directory: Path,
        mark: str,
        log: Path,
        started: Callable[["Node", int], None],
    ) -> None:
        self.name = name
        self.log = log
        self.up = False
        self.blocked = False
        self.greeted = False
        self.ready = False
        self.leads = False
        self.untold: list[Body] = []
        self.early: list[tuple[str, Body]] = []
        self.reads: int = -1
        """The file descriptor from which its messages are read."""
        self.writes: int = -1
        """The file descriptor to which messages for it are written."""
        self.unwritten = bytearray()
        self._unread = bytearray()
        self._command = command
        self._started = started
        self._directory = directory
        self._processes = Processes(mark, log)

    def processes(self) -> Sequence[Process]:
        """What it consists of at present."""
        return self._processes.all()

    def believes(self) -> str:
        """Its role, as it seems."""
        return "leader" if self.leads else ""

    def start(self) -> None:
        """Start its process. Raises ContractError if there is none to be started."""
        self.unwritten.clear()
        self._unread.clear()
        try:
            process = self._processes.talk(self._command, self._directory)
        except OSError as error:
            raise ContractError(f"{self.name} cannot be started: {error.strerror}") from None
        assert process.stdin is not None
        assert process.stdout is not None
        self._process = process
        self._pipes = process.stdin, process.stdout
        self.writes, self.reads = process.stdin.fileno(), process.stdout.fileno()
        os.set_blocking(self.writes, False)
        os.set_blocking(self.reads, False)
        self.up = True
        self.greeted = self.ready = False
        self.early.clear()
        self._started(self, process.pid)

    def kill(self, family: Family = "kill") -> None:
        """End its process, whatever it does."""
        self._processes.kill()
        if self.up:
            for pipe in self._pipes:
                pipe.close()
        self.up = self.blocked = self.greeted = self.ready = False

    def pause(self) -> None:
        """Stop its process."""
        self.blocked = True
        self._processes.pause()

    def resume(self) -> None:
        """Let its process go on."""
        self._processes.resume()
        self.blocked = False

    def code(self) -> int | None:
        """The exit code of its process, whose output has come to an end; None if it goes on without it."""
        try:
            return self._process.wait(ENDING)
        except TimeoutExpired:
            return None

    @property
    def missing(self) -> str:
        """What it has not answered yet, while it is not ready."""
        return str(self.untold[0]["type"]) if self.untold else "init"

    def greet(self) -> list[tuple[str, Body]]:
        """Note that the node has answered `init`, and give the messages that have waited for that."""
        self.greeted = True
        early, self.early = self.early, []
        return early

    def write(self, line: bytes) -> None:
        """Have it read a line, when it comes to that."""
        self.unwritten += line
        self.flush()

    def flush(self) -> None:
        """Write as much as fits into the pipe. What goes to a process that has ended is lost."""
        try:
            while self.unwritten:
                del self.unwritten[: os.write(self.writes, self.unwritten)]
        except BlockingIOError:
            pass
        except OSError:
            self.unwritten.clear()

    def read(self) -> list[bytes] | None:
        """The lines that it has written; None at the end of its output."""
        try:
            data = os.read(self.reads, LARGEST)
        except BlockingIOError:
            return []
        if not data:
            return None
        self._unread += data
        *lines, rest = self._unread.split(b"\n")
        self._unread = bytearray(rest)
        return [bytes(line) for line in lines if line.strip()]


def parsed(line: bytes, node: str) -> Message:
    """The message in a line that the node has written. Raises ContractError if there is none."""
    try:
        message = msgspec.json.decode(line, type=Message)
    except msgspec.DecodeError as error:
        shown = line.decode(errors="backslashreplace")
        shown = shown if len(shown) <= SHOWN else shown[:SHOWN] + "…"
        raise ContractError(
            f"{node} wrote a line to standard output that is not a message: {shown} ({error}); write logs to standard "
            "error"
        ) from None
    return message
