"""Runs a student node's handlers inside the sandbox, and reports their effects. Nothing here is trusted.

proxies.py sends requests such as `("deliver", now, (src, path, message))`, and each gets one `wire.Effects` in reply.
As in the simulator, a `Host` holds the node and collects its outputs. Its *parts* are the node (path "") and the nodes
nested in it. A *probe* is the result of the student's `probe()` method, through which lab cases inspect a node.
"""

import io
import signal
import socket
import sys
import traceback
from collections.abc import Collection
from functools import partial
from typing import Any, Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation, SlowInvocation
from splitbrain.systems.storage import Disk

from ...runtimes.node_simulator.changes import snapshot_of
from ...runtimes.nodes.determinism_guard import Guard
from ...runtimes.nodes.host import SEND, SET_TIMER, Host
from ...runtimes.nodes.links import OutgoingLinks
from ..sources import node_class
from . import confinement, wire
from .packing import Packer, class_of, signature_of

HANDLER_TIMEOUT_SECONDS: Final = 1
"""A handler is interrupted after between one and two times this many CPU seconds."""
MAX_ATTACHED_PROBE_BYTES: Final = 200
"""A `probe` result of up to this many bytes is attached to each reply, which saves a round trip."""
MAX_PRINTED_CHARACTERS: Final = 100_000
"""The limit applies to each handler."""


class Guest:
    """A node, and its clock `now`. The simulator calls the public methods by name."""

    def __init__(self, name: str) -> None:
        self.now = 0
        self._name = name
        self._actions: list[wire.Action] = []
        self._packer = Packer(signature_of, class_of)
        self._last_probe: object = None
        self._encoded_probe = b""
        self._attaches_probe = False
        self._has_ticked = False
        """Whether the CPU timer has fired during this request. A second tick interrupts the handler."""
        sys.stdout = sys.stderr = self._printed = _CapturedOutput()
        signal.signal(signal.SIGPROF, self._interrupt)
        signal.setitimer(signal.ITIMER_PROF, HANDLER_TIMEOUT_SECONDS, HANDLER_TIMEOUT_SECONDS)

    def serve(self, channel: socket.socket) -> None:
        """Handle the simulator's requests until it closes the channel."""
        with Guard():  # Nondeterministic calls, such as reading the wall clock, raise ContractError.
            while True:
                method, self.now, arguments = msgspec.msgpack.decode(wire.receive(channel.recv))
                self._has_ticked = False
                self._actions.clear()
                try:
                    wire.send(channel, self._effects(getattr(self, method)(*arguments)))
                except BaseException as error:
                    wire.send(channel, wire.Effects(self._take_log_lines(), error=_describe_error(error)))

    def start(
        self, kind: str, arguments: Any, names: list[str], client: bool, epoch: int, seed: int, disk: Any
    ) -> None:
        """Create the node from the class named `kind`. `names` lists all nodes, and `disk` its stored values."""
        make = partial(node_class(kind, client=client), *self._packer.unpack(arguments))
        host = self._host = Host(self._name, make, seed, self, client)
        host.links = OutgoingLinks(self._name, names)
        host.epoch = epoch - 1  # The epoch counts the node's starts, and `boot` increments it.
        host.disk = _ReportingDisk(self._actions, self._packer)
        host.disk.visible = self._packer.unpack(disk)
        for part in host.boot():
            part.instance.start(part.context)

    def deliver(self, src: str, path: str, data: Any) -> None:
        message = self._packer.unpack(data)
        part = self._host.parts.get(path)
        if part is None or type(message) not in part.handlers:
            name = type(message).__name__
            node = type(part.instance if part else self._host.node).__name__
            raise ContractError(f"{src} sent a {name}, but {node} has no method on_{name} for it")
        part.handlers[type(message)](part.instance, part.context, src, message)

    def fire(self, name: str) -> None:
        _, part, function, arguments = self._host.timers.pop(name)
        function(part.instance, part.context, *arguments)

    def invoke(self, fields: Any) -> None:
        client: Any = self._host.node
        values = self._packer.unpack(fields)
        op = SlowInvocation(**values) if "pause" in values else Invocation(**values)
        client.on_invoke(self._host.parts[""].context, op)

    def probe(self) -> bytes:
        node: Any = self._host.node
        self._attaches_probe = False
        current = node.probe()
        if not self._encoded_probe or current != self._last_probe:
            probed = snapshot_of(current, set())
            self._last_probe, self._encoded_probe = probed, msgspec.msgpack.encode(self._packer.pack_state(probed))
        self._attaches_probe = len(self._encoded_probe) <= MAX_ATTACHED_PROBE_BYTES
        return self._encoded_probe

    def memory(self) -> bytes:
        """Encode the node's attributes, up to 20 levels deep."""
        return msgspec.msgpack.encode(self._packer.pack_state(snapshot_of(self._host.node, set(), 20)))

    def _effects(self, value: bytes | None) -> wire.Effects:
        host, actions = self._host, self._actions
        for output in host.outputs:
            if output[0] == SEND:
                link, message, path = output[1:4]
                actions.append(wire.Send(link.dst, path, self._packer.pack(message)))
            elif output[0] == SET_TIMER:
                actions.append(wire.Timer(name=output[1], delay=output[3]))
            else:
                _, op, outcome, result, error = output
                actions.append(wire.Complete(op.operation, outcome, self._packer.pack(result), error))
        host.outputs.clear()

        if value is None and self._attaches_probe:
            try:
                value = self.probe()
            except Exception:  # The error counts only if the simulator asks.
                value = None
        if host.lines or self._printed.tell():
            actions += self._take_log_lines()
        return wire.Effects(actions, list(host.timers), str(host.node.role()), value or b"")

    def _take_log_lines(self) -> list[wire.Action]:
        """The text that the handler has logged or printed."""
        logged = self._host.lines if hasattr(self, "_host") else []
        # Drop the timestamp with which each logged line begins.
        lines = [line.partition(" ")[2] for line in logged] + self._printed.getvalue().splitlines()
        logged.clear()
        self._printed.truncate(self._printed.seek(0))
        return [wire.Log(line[:1000]) for line in lines[:100]]

    def _interrupt(self, *_: object) -> None:
        if self._has_ticked:
            raise KeyboardInterrupt  # Not caught by `except Exception` in a student's loop.
        self._has_ticked = True


class _CapturedOutput(io.StringIO):
    """Captures a handler's output up to a limit, so that a printing loop times out instead of exhausting memory."""

    def write(self, text: str, /) -> int:
        super().write(text[: max(0, MAX_PRINTED_CHARACTERS - self.tell())])
        return len(text)


class _ReportingDisk(Disk):
    """A copy of the visible values. The simulator has the disk itself, and decides which writes survive a kill."""

    def __init__(self, actions: list[wire.Action], packer: Packer) -> None:
        super().__init__()
        self._actions = actions
        self._packer = packer

    def put(self, key: str, value: object) -> None:
        self._actions.append(wire.Put(key, self._packer.pack(value)))
        self.visible[key] = value

    def delete(self, key: str) -> None:
        self._actions.append(wire.Delete(key))
        self.visible.pop(key, None)

    def mark(self, keys: Collection[str] | None = None) -> int:
        """Called when the node syncs. The simulator performs the sync, so the result is a placeholder."""
        self._actions.append(wire.Sync())
        return 0


def _describe_error(error: BaseException) -> str:
    """Format the error with the innermost line of student code in its traceback."""
    if isinstance(error, KeyboardInterrupt):
        text = f"a handler computed for more than {HANDLER_TIMEOUT_SECONDS} s without returning"
    elif isinstance(error, MemoryError):
        text = f"the node needed more than {confinement.MAX_MEMORY_BYTES >> 20} MB of memory"
    elif isinstance(error, ModuleNotFoundError):
        text = f"a solution cannot import {error.name}: the handout lists the modules that it can import"
    else:
        text = str(error) if isinstance(error, ContractError) else f"{type(error).__name__}: {error}".rstrip(": ")
    frames = [entry for cause in (error, error.__cause__) if cause for entry in traceback.walk_tb(cause.__traceback__)]
    # Only student files are compiled under a relative name, such as `solution.py`.
    student_frames = [
        (frame.f_code, line) for frame, line in frames if not frame.f_code.co_filename.startswith(("/", "<"))
    ]
    return text[:300] + "".join(
        f" (in {code.co_qualname}, {code.co_filename}:{line})" for code, line in student_frames[-1:]
    )
