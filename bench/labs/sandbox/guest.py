"""Runs the handlers of one life of a student's node, and reports their effects. Nothing here is trusted."""

import io
import signal
import socket
import sys
import traceback
from collections.abc import Callable, Collection
from functools import partial
from typing import Any, Final

import msgspec

from ....errors import ContractError
from ....histories.event import Invocation
from ....systems.codec import check_value
from ....systems.node import Message
from ....systems.storage import Disk
from ...worlds.nodes.guard import Guard
from ...worlds.nodes.host import SEND, SET, Host
from ...worlds.nodes.links import Link
from ...worlds.simulated.changes import frozen
from ..sources import node_class
from . import confinement, wire

PATIENCE: Final = 1
"""A handler is interrupted after it has computed for this many seconds, at the latest after twice as many."""


class Guest:
    """A node, and its clock `now`. The simulator calls the public methods by name."""

    def __init__(self, name: str) -> None:
        self.now = 0
        self._name = name
        self._actions: list[tuple[str, list[Any]]] = []
        self._classes: dict[str, type[Message]] = {}
        self._signatures: dict[type[Message], str] = {}
        self._busy = False
        sys.stdout = sys.stderr = self._printed = io.StringIO()
        signal.signal(signal.SIGPROF, self._interrupt)
        signal.setitimer(signal.ITIMER_PROF, PATIENCE, PATIENCE)

    def serve(self, channel: socket.socket) -> None:
        """Answer the simulator until it closes the channel."""
        with Guard():
            while True:
                method, self.now, arguments = msgspec.msgpack.decode(wire.receive(channel.recv))
                self._busy = False
                self._actions.clear()
                try:
                    value = getattr(self, method)(*arguments)
                    wire.send(channel, self._effects(value))
                except BaseException as error:
                    wire.send(channel, wire.Effects(self._lines(), error=_sentence(error)))

    def start(
        self, kind: str, arguments: Any, names: list[str], client: bool, epoch: int, seed: int, disk: Any
    ) -> None:
        make = partial(node_class(kind, client=client), *self._unpacked(arguments))
        host = self._host = Host(self._name, make, seed, self, client)
        host.links = {name: Link(self._name, name) for name in names}
        host.epoch, host.disk = epoch - 1, _ReportingDisk(self._act)
        host.disk.visible = self._unpacked(disk)
        for part in host.boot():
            part.instance.start(part.context)

    def deliver(self, src: str, path: str, data: Any) -> None:
        message, part = self._unpacked(data), self._host.parts.get(path)
        if part is None or type(message) not in part.handlers:
            name, node = type(message).__name__, type(part.instance if part else self._host.node).__name__
            raise ContractError(f"{src} sent a {name}, but {node} has no method on_{name} for it")
        part.handlers[type(message)](part.instance, part.context, src, message)

    def fire(self, name: str) -> None:
        _, part, function, arguments = self._host.timers.pop(name)
        function(part.instance, part.context, *arguments)

    def invoke(self, fields: Any) -> None:
        client: Any = self._host.node
        client.on_invoke(self._host.parts[""].context, Invocation(**self._unpacked(fields)))

    def probe(self) -> object:
        node: Any = self._host.node
        return frozen(node.probe(), set())

    def memory(self) -> object:
        return frozen(self._host.node, set(), 20)

    def _effects(self, value: object) -> wire.Effects:
        host = self._host
        for kind, *output in host.outputs:
            if kind == SEND:
                self._act("send", output[0].dst, output[2], output[1])
            elif kind == SET:
                self._act("timer", output[0], output[2])
            else:
                self._act("complete", output[0].operation, *output[1:])
        host.outputs.clear()
        actions = self._actions + self._lines()
        return wire.Effects(actions, list(host.timers), str(host.node.role()), wire.packed(value, self._signature))

    def _lines(self) -> list[tuple[str, list[Any]]]:
        """The text that the handler has logged or printed."""
        logged = self._host.lines if hasattr(self, "_host") else []
        lines = [line.partition(" ")[2] for line in logged] + self._printed.getvalue().splitlines()
        logged.clear()
        self._printed.truncate(self._printed.seek(0))
        return [("log", [line[:1000]]) for line in lines[:100]]

    def _act(self, name: str, *arguments: object) -> None:
        _require_plain(arguments, "a value")
        self._actions.append((name, wire.packed(arguments, self._signature)))

    def _signature(self, kind: type[Message]) -> str:
        if kind not in self._signatures:
            self._signatures[kind] = " ".join((kind.__module__, kind.__qualname__, *kind.__struct_fields__))
        return self._signatures[kind]

    def _class_of(self, signature: str) -> type[Message]:
        if signature not in self._classes:
            kinds = [Message]
            for kind in kinds:
                kinds += kind.__subclasses__()
                self._classes[self._signature(kind)] = kind
        return self._classes[signature]

    def _unpacked(self, data: Any) -> Any:
        return wire.unpacked(data, self._class_of)

    def _interrupt(self, *_: object) -> None:
        if self._busy:
            raise KeyboardInterrupt  # which `except Exception` in the loop does not catch
        self._busy = True


class _ReportingDisk(Disk):
    """A copy of the visible values. The simulator has the disk itself, and decides which writes survive a kill."""

    def __init__(self, act: Callable[..., None]) -> None:
        super().__init__()
        self._act = act

    def put(self, key: str, value: object) -> None:
        self._act("put", key, value)
        self.visible[key] = value

    def delete(self, key: str) -> None:
        self._act("delete", key)
        self.visible.pop(key, None)

    def mark(self, keys: Collection[str] | None = None) -> int:
        self._act("sync")
        return 0


def _require_plain(value: object, what: str) -> None:
    if isinstance(value, Message):
        value, what = msgspec.structs.astuple(value), f"a field of {type(value).__name__}"
    if type(value) is not tuple:
        check_value(value, what)
        return
    for each in value:
        if type(each) is not str:
            _require_plain(each, what)


def _sentence(error: BaseException) -> str:
    """The error with the last line of the student's code that led to it."""
    if isinstance(error, KeyboardInterrupt):
        text = f"a handler computed for more than {PATIENCE} s without returning"
    elif isinstance(error, MemoryError):
        text = f"the node needed more than {confinement.MEMORY >> 20} MB of memory"
    elif isinstance(error, ModuleNotFoundError):
        text = f"a solution cannot import {error.name}: the handout lists the modules that it can import"
    else:
        text = str(error) if isinstance(error, ContractError) else f"{type(error).__name__}: {error}".rstrip(": ")
    frames = [each for cause in (error, error.__cause__) if cause for each in traceback.walk_tb(cause.__traceback__)]
    own = [(frame.f_code, line) for frame, line in frames if not frame.f_code.co_filename.startswith(("/", "<"))]
    return text[:300] + "".join(f" (in {code.co_qualname}, {code.co_filename}:{line})" for code, line in own[-1:])
