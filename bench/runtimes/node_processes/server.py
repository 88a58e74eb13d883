"""A server as the bench sees it: its process, and the last known state of its node."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from splitbrain.errors import BenchError, ContractError
from splitbrain.nemesis.family import Family
from splitbrain.reports.formatting.crash_text import quoted_log

from ..crashes.crash import CrashError, describe_exit_code, origin_of_exit, tail_lines
from ..processes.launch import RESPONSE_TIMEOUT_SECONDS
from ..processes.networks.channel import Channel, ClosedError, HostLostError, InvalidFrameError
from ..processes.throttling import process_tree
from ..processes.workspace import Process as Known
from .boot import Boot
from .frames import Command, Failed, FromServer, Port, Reached, RoleChanged, State
from .machines import Process
from .memory import Reader

MAX_UNREAD_COMMANDS: Final = 100
"""The number of commands that are sent to a paused process, so that it finds them as soon as it resumes.

Later ones are kept until then. A full socket would block the bench, which then could never resume the process.
"""


class ServerExitedError(CrashError):
    """A server's process has exited unexpectedly."""


class Server:
    """The handle of one server process.

    `read` decodes the server's memory, and is None if that is not needed. `spawn` starts a process, and returns it with
    its `Boot` frame.

    Attributes:
        up: True from the start of its node until it is killed.
        blocked: Whether it is paused.
        role: Its last known role.
        lost: Whether its host has become unreachable.
        killed_by: The fault family that last killed it.
    """

    start_attempts = 0  # For the injector: the starts since it last served. A node serves as soon as it starts.

    def __init__(
        self, name: str, address: str, log: Path, read: Reader | None, spawn: Callable[[Server], tuple[Process, Boot]]
    ) -> None:
        self.name = name
        self.epoch = -1  # Each start increments it, so the first process has epoch 0.
        self.up = False
        self.blocked = False
        self.lost = False
        self.killed_by: Family | None = None
        self.role = ""
        self.address = address
        self.port = 0
        self._log = log
        self._decode_memory = read
        self._spawn = spawn
        self._memory: Any = None
        self._process: Process | None = None
        self._channel: Channel[FromServer] | None = None
        self._commands_since_pause: list[Command] = []

    @property
    def node(self) -> Any:
        """The last fetched copy of the node, or of its excerpt, for the fault model's callbacks."""
        return self._memory

    @property
    def channel(self) -> Channel[FromServer]:
        """The line to its process, while there is one."""
        assert self._channel is not None
        return self._channel

    @property
    def running(self) -> bool:
        """Whether it has a process. Unlike `up`, this is already true while the process starts."""
        return self._process is not None

    @property
    def pid(self) -> int | None:
        """Its pid, or None if it has no process or the pid is unknown."""
        process = self._process
        return None if process is None else process.pid

    def processes(self) -> list[Known]:
        """Return its process and all descendants, if the pid is known."""
        pid = self.pid
        return [] if pid is None else process_tree(pid)

    def believes(self) -> str:
        """The role that it was last seen in."""
        return self.role

    def start(self) -> None:
        """Start a process for the next epoch. The process will send its port."""
        self.epoch += 1
        self._process, boot = self._spawn(self)
        self._channel = Channel(self._process.line, FromServer)
        self.send(boot)

    def send(self, command: Command) -> None:
        """Send a command. A closed channel is ignored here, because `receive` reports it."""
        if self.blocked:
            self._commands_since_pause.append(command)
            if len(self._commands_since_pause) > MAX_UNREAD_COMMANDS:
                return
        if self._channel is not None:
            with suppress(ClosedError):
                self._channel.send(command)

    def receive(self) -> Port | Reached | RoleChanged | State:
        """Wait for the server's next frame.

        Raises ContractError if the node failed, or the process sent an invalid frame, exited or hangs. Raises
        BenchError if it reports a machine failure, and HostLostError if its host is unreachable.
        """
        if not self.channel.poll(RESPONSE_TIMEOUT_SECONDS):
            raise ContractError(f"{self.name} has not answered for {RESPONSE_TIMEOUT_SECONDS:g} s: see {self._log}")
        try:
            frame = self.channel.receive()
        except InvalidFrameError as error:
            raise self._invalid_frame_error(error) from None
        except ClosedError:
            assert self._process is not None
            code = self._process.wait()
            if self._process.lost:
                raise HostLostError(self._process.lost) from None
            log = tail_lines(self._log)
            sentence = f"{self.name} exited unexpectedly, {describe_exit_code(code)}: {quoted_log(log)}"
            raise ServerExitedError(sentence, origin_of_exit(code, self._log), self.name, log) from None
        if isinstance(frame, Failed):
            raise BenchError(frame.reason) if frame.is_machine_failure else CrashError(frame.reason, frame.origin)
        return frame

    def update_state(self, state: State) -> None:
        """Store the role and the memory from a `State` frame."""
        self.role = state.role
        if self._decode_memory is not None and state.memory is not None:
            try:
                self._memory = self._decode_memory(state.memory)
            except msgspec.MsgspecError as error:
                raise self._invalid_frame_error(error) from None

    def _invalid_frame_error(self, error: Exception) -> ContractError:
        return ContractError(f"{self.name} sent an invalid frame ({error}): see {self._log}")

    def kill(self, family: Family = "kill") -> None:
        """Kill the process, if there is one, and wait for its exit."""
        if self._process is not None:
            self._process.kill()
            self.channel.close()
        self._process = self._channel = None
        self.up = self.blocked = False
        self._commands_since_pause.clear()
        self.role = ""
        self.killed_by = family

    def pause(self) -> None:
        """Stop the process (SIGSTOP), and wait until it has stopped. HostLostError if its machine was lost."""
        assert self._process is not None
        self._process.pause()
        self.blocked = True

    def resume(self) -> None:
        """Resume the process (SIGCONT). Raises HostLostError if its host is unreachable."""
        assert self._process is not None
        self._process.resume()
        self.blocked = False
        for command in self._commands_since_pause[MAX_UNREAD_COMMANDS:]:
            self.send(command)
        self._commands_since_pause.clear()
