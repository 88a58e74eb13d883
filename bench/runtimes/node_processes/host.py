"""The server process: runs one node, which Splitbrain controls over a channel.

    python -m splitbrain.bench.runtimes.node_processes.host FILE_DESCRIPTOR

The first frame is a `Boot`. The process replies with its port, receives its peers' addresses, and starts the node on
`Start`. It is suspended from a `Freeze` or a watched trigger event until a `Thaw`. It dies with its parent.

A `Host` holds the node's state, and a `LocalNode` runs its handlers. The frames are defined in frames.py.
"""

import asyncio
import os
import socket
import sys
import zlib
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NoReturn

from splitbrain.errors import BenchError, ContractError, SplitbrainError
from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.nemesis.injection.disk_after_kill import after_kill
from splitbrain.reports.formatting.text import printable
from splitbrain.support.standard_output import ignore_output_errors
from splitbrain.systems.system import deployment_of

from ...definition.catalogue import system as system_called
from ..crashes.crash import message_with_line, origin_of
from ..nodes.clock import MonotonicClock
from ..nodes.host import Host
from ..nodes.links import chance
from ..processes.networks.channel import Channel, ClosedError
from ..processes.networks.framing import new_socket
from ..processes.workspace import die_with
from .boot import Boot, codec_of
from .disk import FileDisk, read, save
from .frames import Command, Failed, Freeze, Port, Reached, RoleChanged, Start, State, Thaw, apply_command
from .memory import memory_excerpt
from .node import LocalNode


class LoggingHost(Host):
    """A node whose log goes to the standard output of its process."""

    def write(self, text: str) -> None:
        for line in text.split("\n"):
            sys.stdout.write(f"{self._reference_clock.now / 1e9:.6f} {printable(line)}\n")
        sys.stdout.flush()


class NodeProcess:
    """The node, and the channel to the bench."""

    def __init__(self, channel: Channel[Command], boot: Boot, loop: asyncio.AbstractEventLoop) -> None:
        self._channel = channel
        self._loop = loop
        self._freeze_depth = 0  # A `Freeze` can arrive during a trigger event, and each needs its own `Thaw`.
        self._reported_role = ""
        system = system_called(boot.system)
        self._model = system.fault_model
        deployment = deployment_of(system, boot.servers, boot.bug, boot.options)
        clock = self._clock = MonotonicClock(0)  # `Start` sets the origin.
        host = LoggingHost(boot.name, deployment.servers[boot.name], boot.seed, clock, is_client=False)
        host.epoch = boot.epoch - 1  # Starting the node increments it.
        if boot.killed_by is not None:  # A real kill loses no writes, so apply the fault's data loss now.
            # Random numbers that depend only on the node, the epoch that was killed, and the seed.
            draw = partial(chance, zlib.crc32(boot.name.encode()), boot.epoch - 1, boot.links.root)
            surviving_disk = after_kill(read(Path(boot.disk)), boot.killed_by, draw)
            save(Path(boot.disk), surviving_disk)

        host.disk = FileDisk(Path(boot.disk))
        self._node = LocalNode(
            host,
            codec_of(deployment),
            boot.links,
            clock,
            loop,
            on_trigger=self._on_trigger,
            on_error=self._exit_with_error,
            after_handler=self._report_role,
        )
        loop.set_exception_handler(self._on_loop_exception)
        listening = self._node.listen(boot.address, new_socket, boot.secret)
        channel.send(Port(loop.run_until_complete(listening)))

    def on_readable(self) -> None:
        """Execute the pending commands. Exit if the channel is closed."""
        try:
            self._process_commands()
        except ClosedError:
            os._exit(0)

    def _process_commands(self) -> None:
        """Execute commands, blocking while frozen. Drain the channel, because the loop cannot see its buffer."""
        while self._freeze_depth > 0 or self._channel.poll():
            self._execute(self._channel.receive())

    def _execute(self, command: Command) -> None:
        match command:
            case Start(origin):
                self._clock.origin = origin
                self._node.start()
            case Freeze(memory):
                self._freeze_depth += 1
                self._send_state(memory)
            case Thaw():
                self._freeze_depth -= 1
            case Boot():
                raise ContractError("a server's process received a second Boot frame")
            case _:
                apply_command(command, self._node)

    def _send_state(self, with_memory: bool) -> None:
        """Send the role, the fault counts and, if requested, the memory that the fault model reads."""
        host = self._node.host
        try:
            role = self._role()
            memory = memory_excerpt(host.node, self._model) if with_memory and host.up else None
        except ContractError as error:
            self._exit_with_error(error)
        except Exception as error:
            self._exit_with_error(
                ContractError(f"{host.name}: its state cannot be sent: {type(error).__name__}: {error}")
            )
        else:
            self._channel.send(State(role, self._node.take_counts(), memory))

    def _role(self) -> str:
        return str(self._node.host.believes()) if self._node.host.up else ""

    def _report_role(self) -> None:
        """Send the role if a handler has changed it. Errors are raised later, when the bench asks for the state."""
        with suppress(ClosedError, ContractError):
            if (role := self._role()) != self._reported_role:
                self._reported_role = role
                self._channel.send(RoleChanged(role))

    def _on_trigger(self, moment: TriggerEvent, type_: str) -> None:
        try:
            self._channel.send(Reached(moment, type_, self._role()))
            self._freeze_depth += 1
            self._process_commands()
        except ClosedError:
            os._exit(0)

    def _on_loop_exception(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        if isinstance(error := context.get("exception"), BenchError):
            self._channel.send(Failed(str(error), is_machine_failure=True))
            os._exit(1)
        loop.default_exception_handler(context)

    def _exit_with_error(self, error: ContractError) -> NoReturn:
        self._channel.send(Failed(message_with_line(error), origin=origin_of(error)))
        sys.stdout.flush()
        os._exit(1)


def main() -> None:
    """Run the server whose channel is the file descriptor given as the argument."""
    ignore_output_errors()  # its log may be on a disk that is full, which is no failure of the system
    channel: Channel[Command] = Channel(socket.socket(fileno=int(sys.argv[1])), Command)
    loop = asyncio.new_event_loop()
    try:
        boot = channel.receive()
        assert isinstance(boot, Boot)
        die_with(boot.parent)
        server = NodeProcess(channel, boot, loop)
    except ClosedError:
        return
    except SplitbrainError as error:
        channel.send(Failed(str(error), is_machine_failure=isinstance(error, BenchError)))
        return
    loop.add_reader(channel.fileno(), server.on_readable)
    loop.run_forever()


if __name__ == "__main__":
    main()
