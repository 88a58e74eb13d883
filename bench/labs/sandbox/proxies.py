"""The simulator's side of the sandbox: nodes that pass each event to a confined process, and check its reply."""

import os
import socket
import subprocess
import sys
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any, Final

import msgspec

from ....errors import ContractError, WorldError
from ....histories.event import Invocation
from ....support.units import SECOND
from ....systems.node import ClientNode, Context, Message, Node
from ....systems.storage import kind_of_write
from ....systems.system import Remarks
from ...worlds.nodes.host import HandlerError, NodeContext, functions_of
from . import confinement, wire

SILENCE: Final = 60
"""The seconds that the simulator waits for a process. An endless loop ends sooner, by its processor time."""
WHOLE: Final = 900
"""The seconds that a whole case may take."""
STORM: Final = 20_000
"""The maximum number of messages and timers of one node in a second of simulated time."""
TRAFFIC: Final = 256 << 20
"""The maximum number of bytes that all nodes of a case send, store and log."""
CLASSES: Final = 500
"""The maximum number of classes of messages."""

_EFFECTS: Final = msgspec.msgpack.Decoder(wire.Effects)


class Sandbox:
    """The processes of one run of these sources, as a `Platform`. They start with the first node."""

    starting = False

    def __init__(self, sources: Mapping[str, bytes]) -> None:
        self.traffic = 0
        self.deadline = 0.0
        self._sources = sources
        self._launcher: subprocess.Popen[bytes] | None = None
        self._channels: dict[str, socket.socket] = {}
        self._classes: dict[tuple[str, str], type[Message]] = {}

    def __enter__(self) -> None:
        pass

    def __exit__(self, *error: object) -> None:
        pass

    def fix_task_order(self) -> None:
        pass

    def kind_of_write(self, key: str, value: object) -> str:
        return kind_of_write(key, value)

    def unheard(self, message: Message) -> None:
        pass

    def killed(self, node: Node, context: Context, fault: str) -> None:
        self._channels.pop(context.id).close()

    def memory(self, node: Node) -> Mapping[str, object]:
        assert isinstance(node, Proxy)
        found = node.ask("memory")
        return {str(name): value for name, value in found.items()} if isinstance(found, dict) else {}

    def close(self, nodes: Iterable[Node]) -> Remarks:
        """End all processes."""
        while self._channels:
            self._channels.popitem()[1].close()
        if self._launcher is not None:
            self._launcher.wait()
            self._launcher = None
        while self._classes:
            del functions_of(Proxy)[self._classes.popitem()[1]]
        return Remarks()

    def fork(self, name: str) -> socket.socket:
        """The channel to a new confined process. Raises WorldError if there cannot be one."""
        try:
            if self._launcher is None:
                self._launch()
            with self._connect(name) as theirs:
                socket.send_fds(self._channels[""], [name.encode()], [theirs.fileno()])
            refusal = msgspec.msgpack.decode(wire.receive(self._channels[name].recv))
        except (OSError, EOFError) as error:
            refusal = str(error) or "its process has ended"
        if refusal:
            raise WorldError(f"the sandbox does not start: {refusal}")
        return self._channels[name]

    def class_of(self, path: str, signature: str) -> type[Message]:
        """A class with the name and the fields of a student's class of messages, for the nested node at `path`."""
        if (path, signature) not in self._classes:
            module, qualified, *fields = signature.split()
            name = qualified.rpartition(".")[2]
            harmless = all(each.isidentifier() and not each.startswith("__") for each in (name, *fields))
            if not harmless or len(self._classes) >= CLASSES or len(signature) > 1000:
                raise ValueError(signature)
            origin = {"__origin_of__": (path, signature)}
            made: Any = msgspec.defstruct(
                name, [(each, int) for each in fields], bases=(Message,), module=module, namespace=origin
            )
            self._classes[path, signature] = made
            functions_of(Proxy)[made] = Proxy.deliver
        return self._classes[path, signature]

    def _connect(self, name: str) -> socket.socket:
        self._channels[name], theirs = socket.socketpair()
        self._channels[name].settimeout(SILENCE)
        return theirs

    def _launch(self) -> None:
        packages = (sys.modules[__name__.partition(".")[0]], msgspec)
        folders = os.pathsep.join(str(Path(str(each.__file__)).absolute().parents[1]) for each in packages)
        loader = {name: os.environ[name] for name in ("LD_LIBRARY_PATH", "PYTHONHOME") if name in os.environ}
        self.traffic, self.deadline = 0, monotonic() + WHOLE
        with self._connect("") as theirs:
            self._launcher = subprocess.Popen(
                [sys.executable, "-P", "-S", "-m", f"{__package__}.launcher"],
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env={"PYTHONHASHSEED": "0", "PYTHONPATH": folders, **loader},
                cwd="/",
                start_new_session=True,
            )
        control = self._channels[""]
        wire.receive(control.recv)
        try:
            wire.send(control, self._sources)
            wire.receive(control.recv)
        except (OSError, EOFError):
            raise HandlerError("the Python files cannot be compiled within the limits of time and memory") from None


class _AnyTimer(type):
    def __getattr__(cls, name: str) -> Any:
        if not name.startswith("on_timer_"):
            raise AttributeError(name)
        return Proxy.fire


class Proxy(ClientNode, metaclass=_AnyTimer):
    """Stands for one life of a node of the class `kind`, which is made with these arguments."""

    def __init__(self, sandbox: Sandbox, kind: str, arguments: Sequence[object], *, client: bool) -> None:
        self._sandbox = sandbox
        self._made = (kind, _packed(tuple(arguments)))
        self._client = client
        self._role = ""
        self._timers: set[str] = set()
        self._op: Invocation | None = None
        self._probed: object = None
        self._second = self._outputs = 0

    def start(self, ctx: Context) -> None:
        assert isinstance(ctx, NodeContext)
        self._line = _Line(self._sandbox, ctx.id)
        disk = _packed({key: ctx.storage.get(key) for key in ctx.storage.keys("")})
        self._handle(ctx, "start", *self._made, ctx.names, self._client, ctx.epoch, ctx.random.getrandbits(63), disk)

    def role(self) -> str:
        return self._role

    def probe(self) -> object:
        """The result of the node's `probe`."""
        if self._probed is None:
            self._probed = self.ask("probe")
        return self._probed

    def ask(self, method: str) -> object:
        """The result of a method of `Guest` that runs no handler."""
        effects, _ = self._line.call(method, 0, ())
        if effects.error:
            raise self._line.failure(effects.error)
        try:
            return wire.unpacked(effects.value, partial(self._sandbox.class_of, ""))
        except Exception:
            raise self._line.failure(f"its {method} is not plain data") from None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self._op = op
        self._handle(ctx, "invoke", _packed(msgspec.structs.asdict(op)))

    def deliver(self, ctx: Context, src: str, message: Any) -> None:
        self._handle(ctx, "deliver", src, message.__origin_of__[0], _packed(message))

    def fire(self, ctx: Context, name: str) -> None:
        self._handle(ctx, "fire", name)

    def _handle(self, ctx: Context, method: str, *arguments: object) -> None:
        effects, size = self._line.call(method, ctx.now, arguments)
        self._role, self._probed = effects.role[:40], None
        self._sandbox.traffic += size + 50 * len(effects.actions)
        if self._sandbox.traffic > TRAFFIC:
            raise self._line.failure(f"the nodes have sent, stored and printed more than {TRAFFIC >> 20} MB in all")
        try:
            for name, given in effects.actions:
                self._act(ctx, name, given)
        except Exception as error:
            raise self._line.failure(str(error) if isinstance(error, ContractError) else _GARBLED) from None
        if effects.error:
            raise self._line.failure(effects.error)
        for name in self._timers.difference(effects.timers):
            ctx.cancel_timer(name)
            self._timers.remove(name)

    def _act(self, ctx: Context, action: str, given: list[Any]) -> None:
        path = given[1] if action == "send" else ""
        match action, wire.unpacked(given, partial(self._sandbox.class_of, path)):
            case "send", (str(dst), str(), Message() as message):
                self._count(ctx, f"{type(message).__name__} to {dst}")
                ctx.send(dst, message)
            case "timer", (str(name), int(delay)):
                self._count(ctx, f"the timer {name} with a delay of {delay:,} ns")
                self._timers.add(name)
                ctx.set_timer(name, delay, name)
            case "complete", (int(number), outcome, output, error):
                if self._op is not None and self._op.operation == number:
                    ctx.complete(self._op, outcome, output, error)
            case "put", (str(key), value):
                ctx.storage.put(key, value)
            case "delete", (str(key),):
                ctx.storage.delete(key)
            case "sync", ():
                ctx.storage.sync()
            case "log", (str(text),):
                ctx.log(text)
            case _:
                raise ValueError(action)

    def _count(self, ctx: Context, last: str) -> None:
        if ctx.now // SECOND != self._second:
            self._second, self._outputs = ctx.now // SECOND, 0
        self._outputs += 1
        if self._outputs > STORM:
            raise ContractError(
                f"a storm of more than {STORM:,} messages and timers in one second, the last was {last}"
            )


_GARBLED: Final = "its process sent a reply that the simulator cannot read"


class _Line:
    """The connection to the process of a node."""

    def __init__(self, sandbox: Sandbox, name: str) -> None:
        self._name = name
        self._channel = sandbox.fork(name)
        self._deadline = sandbox.deadline

    def call(self, method: str, now: int, arguments: Sequence[object]) -> tuple[wire.Effects, int]:
        """The reply, and its size. Raises HandlerError if there is none."""
        try:
            wire.send(self._channel, (method, now, arguments))
            data = wire.receive(self._read, wire.LARGEST)
            return _EFFECTS.decode(data), len(data)
        except TimeoutError:
            reason = f"its process did not reply for {SILENCE} s"
        except (OSError, EOFError):
            reason = f"its process ended, by itself or after {confinement.SECONDS} s of processor time"
        except OverflowError:
            reason = f"one handler sent and stored more than {wire.LARGEST >> 20} MB"
        except (msgspec.MsgspecError, RecursionError, UnicodeError):
            reason = _GARBLED
        raise self.failure(reason)

    def failure(self, reason: str) -> HandlerError:
        return HandlerError(f"{self._name}: {' '.join(reason[:500].split())}")

    def _read(self, size: int) -> bytes:
        if monotonic() > self._deadline:
            raise self.failure(f"the case has taken more than {WHOLE} s")
        return self._channel.recv(size)


def _packed(value: object) -> Any:
    return wire.packed(value, lambda kind: vars(kind)["__origin_of__"][1])
