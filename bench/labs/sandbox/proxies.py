"""The simulator's side of the sandbox: nodes that pass each event to a confined process, and check its reply."""

import socket
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from time import monotonic
from typing import Any, Final

import msgspec

from splitbrain.errors import ContractError, WorldError
from splitbrain.histories.event import Invocation
from splitbrain.support.units import SECOND
from splitbrain.systems.node import ClientNode, Context, Message, Node
from splitbrain.systems.storage import kind_of_write
from splitbrain.systems.system import Remarks

from ...runtimes.nodes.host import HandlerError, NodeContext, functions_of
from . import confinement, wire
from .launching import SILENCE, Launcher
from .packing import Packer

WHOLE: Final = 900
STORM: Final = 20_000
"""The maximum number of messages and timers of one node in a second of simulated time."""
TRAFFIC: Final = 256 << 20
"""The maximum number of bytes that all nodes of a case send, store and log."""
CLASSES: Final = 500

_EFFECTS: Final = msgspec.msgpack.Decoder(wire.Effects)


class Sandbox:
    """The processes of one run of these sources, as a `Platform`. They start with the first node."""

    starting = False

    def __init__(self, sources: Mapping[str, bytes]) -> None:
        self.traffic = 0
        self.deadline = 0.0
        self._sources = sources
        self._launcher: Launcher | None = None
        self._channels: dict[str, socket.socket] = {}
        self._classes: dict[tuple[str, str], type[Message]] = {}
        self.packer = Packer(_signature_of, partial(self.class_of, ""))

    def __enter__(self) -> None:
        pass

    def __exit__(self, *error: object) -> None:
        pass

    def fix_task_order(self) -> None:
        pass

    def know_reads(self, is_read: Callable[[Invocation], bool]) -> None:
        pass

    def kind_of_write(self, key: str, value: object) -> str:
        return kind_of_write(key, value)

    def unheard(self, message: Message) -> None:
        pass

    def killed(self, node: Node, context: Context, fault: str) -> None:
        self._channels.pop(context.id).close()

    def memory(self, node: Node) -> Mapping[str, object]:
        assert isinstance(node, Proxy)
        attributes = node.memory()
        return {str(name): value for name, value in attributes.items()} if isinstance(attributes, dict) else {}

    def close(self, nodes: Iterable[Node]) -> Remarks:
        """End all processes."""
        if self._launcher is not None:
            self._launcher.release()
            self._launcher = None
        while self._channels:
            self._channels.popitem()[1].close()
        self.packer = Packer(_signature_of, partial(self.class_of, ""))
        while self._classes:
            del functions_of(Proxy)[self._classes.popitem()[1]]
        return Remarks()

    def fork(self, name: str) -> socket.socket:
        """The channel to a new confined process. Raises WorldError if there cannot be one."""
        try:
            if self._launcher is None:
                self.traffic = 0
                self.deadline = monotonic() + WHOLE
                self._launcher = Launcher.of(self._sources)
            self._channels[name] = self._launcher.fork(name)
            refusal = msgspec.msgpack.decode(wire.receive(self._channels[name].recv))
        except (OSError, EOFError) as error:
            refusal = str(error) or "its process has ended"
        if refusal:
            raise WorldError(f"the sandbox failed to start: {refusal}")
        return self._channels[name]

    def class_of(self, path: str, signature: str) -> type[Message]:
        """A class with the name and the fields of a student's class of messages, for the nested node at `path`."""
        if (path, signature) not in self._classes:
            module, qualified, *fields = signature.split()
            name = qualified.rpartition(".")[2]
            has_safe_names = all(word.isidentifier() and not word.startswith("__") for word in (name, *fields))
            if not has_safe_names or len(self._classes) >= CLASSES or len(signature) > 1000:
                raise ValueError(signature)
            origin = {"__origin_of__": (path, signature)}
            message_class: Any = msgspec.defstruct(
                name, [(word, int) for word in fields], bases=(Message,), module=module, namespace=origin
            )
            self._classes[path, signature] = message_class
            functions_of(Proxy)[message_class] = Proxy.deliver
        return self._classes[path, signature]


class _AnyTimer(type):
    """A metaclass that routes every timer to `Proxy.fire`, because the student's timer names are unknown here."""

    def __getattr__(cls, name: str) -> Any:
        if not name.startswith("on_timer_"):
            raise AttributeError(name)
        return Proxy.fire


class Proxy(ClientNode, metaclass=_AnyTimer):
    """Represents one incarnation of a sandboxed node, constructed as `kind(*arguments)`."""

    def __init__(self, sandbox: Sandbox, kind: str, arguments: Sequence[object], *, client: bool) -> None:
        self._sandbox = sandbox
        self._made = (kind, sandbox.packer.described(tuple(arguments)))
        self._client = client
        self._role = ""
        self._timers: set[str] = set()
        self._op: Invocation | None = None
        self._offered = self._read = b""
        self._probed: object = None
        self._second = self._outputs = 0
        """The current simulated second, and the messages and timers that the node has produced in it."""

    def start(self, ctx: Context) -> None:
        assert isinstance(ctx, NodeContext)
        self._line = _Line(self._sandbox, ctx.id)
        disk = self._sandbox.packer.described({key: ctx.storage.get(key) for key in ctx.storage.keys("")})
        self._handle(ctx, "start", *self._made, ctx.names, self._client, ctx.epoch, ctx.random.getrandbits(63), disk)

    def role(self) -> str:
        return self._role

    def probe(self) -> object:
        """The result of the node's `probe`."""
        self._offered = self._offered or self._answer("probe")
        if self._offered != self._read:
            self._read, self._probed = self._offered, self._value(self._offered, "probe")
        return self._probed

    def memory(self) -> object:
        """The attributes of the node."""
        return self._value(self._answer("memory"), "memory")

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self._op = op
        self._handle(ctx, "invoke", self._sandbox.packer.described(msgspec.structs.asdict(op)))

    def deliver(self, ctx: Context, src: str, message: Any) -> None:
        self._handle(ctx, "deliver", src, message.__origin_of__[0], self._sandbox.packer.packed(message))

    def fire(self, ctx: Context, name: str) -> None:
        self._handle(ctx, "fire", name)

    def _answer(self, method: str) -> bytes:
        effects, _ = self._line.call(method, 0, ())
        if effects.error or not effects.value:
            raise self._line.failure(effects.error or _GARBLED)
        return effects.value

    def _value(self, encoded: bytes, method: str) -> object:
        try:
            return self._sandbox.packer.unpacked(msgspec.msgpack.decode(encoded))
        except Exception:
            raise self._line.failure(f"its {method} is not plain data") from None

    def _handle(self, ctx: Context, method: str, *arguments: object) -> None:
        now = ctx.now
        if now // SECOND != self._second:
            self._second = now // SECOND
            self._outputs = 0

        effects, size = self._line.call(method, now, arguments)
        self._role = effects.role[:40]
        self._offered = effects.value
        self._sandbox.traffic += size - len(effects.value) + 50 * len(effects.actions)
        if self._sandbox.traffic > TRAFFIC:
            raise self._line.failure(f"the nodes have sent, stored and printed more than {TRAFFIC >> 20} MB in all")

        try:
            self._act(ctx, effects.actions)
        except Exception as error:
            raise self._line.failure(str(error) if isinstance(error, ContractError) else _GARBLED) from None
        if effects.error:
            raise self._line.failure(effects.error)
        for name in self._timers.difference(effects.timers):
            ctx.cancel_timer(name)
            self._timers.remove(name)

    def _act(self, ctx: Context, actions: Iterable[wire.Action]) -> None:
        unpacked = self._sandbox.packer.unpacked
        for action in actions:
            if type(action) is wire.Send:
                message = unpacked(action.message)
                if action.path:
                    nested = self._sandbox.class_of(action.path, _signature_of(type(message)))
                    message = nested(*msgspec.structs.astuple(message))
                self._outputs += 1
                if self._outputs > STORM:
                    raise _storm(f"{type(message).__name__} to {action.dst}")
                ctx.send(action.dst, message)
            elif type(action) is wire.Timer:
                self._outputs += 1
                if self._outputs > STORM:
                    raise _storm(f"the timer {action.name} with a delay of {action.delay:,} ns")
                self._timers.add(action.name)
                ctx.set_timer(action.name, action.delay, action.name)
            elif type(action) is wire.Sync:
                ctx.storage.sync()
            elif type(action) is wire.Put:
                ctx.storage.put(action.key, unpacked(action.value))
            elif type(action) is wire.Delete:
                ctx.storage.delete(action.key)
            elif type(action) is wire.Log:
                ctx.log(action.text)
            elif type(action) is wire.Complete and self._op is not None and self._op.operation == action.operation:
                ctx.complete(self._op, action.outcome, unpacked(action.output), action.error)


def _storm(last: str) -> ContractError:
    return ContractError(f"a storm of more than {STORM:,} messages and timers in one second, the last was {last}")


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
        except BlockingIOError:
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


def _signature_of(kind: Any) -> str:
    signature: str = kind.__origin_of__[1]
    return signature
