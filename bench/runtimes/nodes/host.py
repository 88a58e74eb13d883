"""One node, in any world: its memory, disk, timers and unsent messages, and the `Context` that handlers get."""

import pickle
import random
import zlib
from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cached_property, partial
from typing import Any, Final, NoReturn, get_args

import msgspec

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.formatting.text import encodable
from splitbrain.reports.model.origin import CRASH, Origin
from splitbrain.systems.codec import check_value, handlers_of
from splitbrain.systems.node import Context, Message, Node
from splitbrain.systems.random_streams import stream
from splitbrain.systems.storage import Disk, NodeStorage

from ..crash import CrashError
from .clock import Clock, WrongClock
from .determinism_guard import check_code
from .links import Link

SEND: Final = 0
SET: Final = 1
ANSWER: Final = 2

OUTCOMES = get_args(Outcome)

Handler = Callable[..., None]
Outputs = list[tuple[Any, ...]]


class HandlerError(CrashError):
    """A handler has failed in another process. The text already names the node and the line."""

    def __init__(self, sentence: str) -> None:
        super().__init__(sentence, Origin(CRASH, normalize_message(sentence)))


class Fitting(partial[Node]):
    """A maker of nodes that also changes their host."""

    def fit(self, host: "Host") -> None:
        """Change the host before each life of its node."""


class Held(msgspec.Struct):
    """A handler's outputs that wait: for its own sync while `waiting`, and for earlier outputs of the node."""

    waiting: bool
    outputs: Outputs
    event: object


class Part:
    """One state machine of a node: the node itself, at path "", or one nested in it."""

    __slots__ = ("context", "handlers", "instance", "path", "timers")

    def __init__(self, host: "Host", path: str, instance: Node) -> None:
        self.path = path
        self.instance = instance
        self.handlers = functions_of(type(instance))
        self.timers: dict[str, tuple[str, Handler]] = {}
        self.context: NodeContext = host.context(host, self)

    def timer(self, name: str) -> tuple[str, Handler]:
        """What a timer is called among those of the whole node, and the method that it calls: both found for the first
        time. ContractError if there is no such method."""
        kind = type(self.instance)
        function: Handler | None = getattr(kind, f"on_timer_{name}", None)
        if function is None:
            raise ContractError(f"timer {name!r} would call {kind.__qualname__}.on_timer_{name}, which does not exist")
        timer = self.timers[name] = (f"{self.path}/{name}" if self.path else name, function)
        return timer


class Host:
    """One node as the world sees it. `make` gives its memory afresh at every boot; `world` is the right clock."""

    __slots__ = (
        "__dict__", "_seed", "_world", "backlog", "blocked", "clock", "context", "disk", "epoch", "held", "is_client",
        "key", "last_sync", "let_go", "lines", "links", "make", "mark", "name", "open", "outputs", "parts", "role",
        "syncs", "tickets", "timers", "wrong",
    )  # fmt: skip

    tries = 0
    """A node serves as soon as it is started."""

    def __init__(self, name: str, make: Callable[[], Node], seed: int, world: Clock, is_client: bool) -> None:
        self.name = name
        self.key = zlib.crc32(name.encode())
        """Stands for the name where chance is drawn."""
        self.make = make
        self.is_client = is_client
        self.clock = world
        self.wrong: WrongClock | None = None
        self._world = world
        self.epoch = -1
        self.disk = Disk()
        self.links: dict[str, Link] = {}
        self.lines: list[str] = []
        self.syncs = 0
        """How many syncs it has begun: how long each takes is drawn by its number."""
        self.tickets = 0
        """How many timers it has set. The number tells a timer from an older one of the same name."""
        self.open: int | None = None
        """The operation that it works on, if it is a client."""
        self.let_go: Callable[[], None] = _nothing
        """Lets what the present handler has asked for leave before its end, where a world can do that."""
        self.context = NodeContext
        self._seed = seed
        self.stop()

    @cached_property
    def random(self) -> random.Random:
        """The node's own stream, seeded when it is first asked for."""
        return stream(self._seed, "node", self.name)

    @property
    def up(self) -> bool:
        """Whether it runs, paused or not."""
        return bool(self.parts)

    @property
    def node(self) -> Node:
        """The node itself; only while it is up."""
        return self.parts[""].instance

    def go_wrong(self) -> WrongClock:
        """Its clock, which is no longer the world's."""
        if self.wrong is None:
            self.clock = self.wrong = WrongClock(self._world)
        return self.wrong

    def believes(self) -> str:
        """The role that the node says it has; only while it is up."""
        try:
            return self.parts[""].instance.role()
        except Exception as error:
            raise ContractError(f"{self.name}: role() raised {type(error).__name__}: {error}") from error

    def stop(self) -> None:
        """Lose everything that does not survive a kill. The disk is another matter."""
        self.blocked = True
        self.parts: dict[str, Part] = {}
        self.timers: dict[str, tuple[int, Part, Handler, tuple[Value, ...]]] = {}
        self.outputs: Outputs = []
        """What the present handler has asked for."""
        self.mark: int | None = None
        """The point in the node's writes up to which the present handler asks for a sync, None if it asks for none."""
        self.last_sync = 0
        """When the last sync ends: one that begins later ends no sooner."""
        self.held: deque[Held] = deque()
        """Outputs of earlier handlers that have not left yet."""
        self.backlog: deque[tuple[Callable[..., None], tuple[Any, ...]]] = deque()
        """What came while the node was paused."""
        self.role = ""

    def boot(self) -> list[Part]:
        """Begin the next epoch with fresh memory; the parts in the order in which they must be started."""
        self.epoch += 1
        self.blocked = False
        if isinstance(self.make, Fitting):
            self.make.fit(self)
        instance = made(self.name, self.make)
        self.parts = {path: Part(self, path, node) for path, node in nested("", instance)}
        return list(reversed(self.parts.values()))

    def restore(self) -> None:
        """Replace the node's memory by its pickled copy."""
        try:
            copy = pickle.loads(pickle.dumps(self.node))
        except ContractError:
            raise
        except Exception as error:
            reason = f"{type(error).__name__}: {error}"
            raise ContractError(f"{self.name}: its state cannot be pickled: {reason}") from error
        for path, node in nested("", copy):
            self.parts[path].instance = node

    def write(self, text: str) -> None:
        """Add a line to the node's log."""
        self.lines.append(f"{self._world.now / 1e9:.6f} {text}")


class NodeContext:
    """What a handler of one node, or of one nested in it, may do until the next restart.

    Messages, timers and answers are collected in the node's outputs. The world lets them go after the handler, since a
    handler is atomic, and after its sync, if it asked for one.
    """

    __slots__ = ("_around", "_host", "_part", "_path", "_prefix", "epoch", "id", "storage")

    def __init__(self, host: "Host", part: "Part") -> None:
        self.id = host.name
        self.epoch = host.epoch
        self._host = host
        self._part = part
        self._path = part.path
        self._around = part.path.rpartition("/")[0]
        self._prefix = f"{part.path}/" if part.path else ""
        self.storage = NodeStorage(host.disk, self._prefix, self._sync)

    @property
    def now(self) -> int:
        """What the node's clock shows."""
        return self._host.clock.now

    @property
    def names(self) -> list[str]:
        """The names of all nodes."""
        return list(self._host.links)

    @property
    def uptime(self) -> int:
        """What the node's clock would show without its steps."""
        wrong = self._host.wrong
        return self._host.clock.now - (0 if wrong is None else wrong.step)

    @property
    def random(self) -> random.Random:
        """The node's own stream."""
        return self._host.random

    def send(self, dst: str, msg: Message) -> None:
        """Put a message among the handler's outputs."""
        host = self._host
        try:
            link = host.links[dst]
        except KeyError:
            raise ContractError(f"unknown node {dst!r}: the nodes are {', '.join(host.links)}") from None
        try:
            key = link.keys[type(msg)]
        except KeyError:
            key = link.key_of(type(msg))
        host.outputs.append((SEND, link, msg, self._path, key))

    def set_timer(self, name: str, delay: int, *args: Value) -> None:
        """Forget a timer of that name now; the new one runs from the moment at which the outputs leave."""
        key, function = self._part.timers.get(name) or self._part.timer(name)
        if type(delay) is not int or delay < 0:
            raise ContractError(f"timer {name!r}: the delay is {delay!r}, not a number of nanoseconds (int, 0 or more)")
        host = self._host
        ticket = host.tickets = host.tickets + 1
        host.timers[key] = (ticket, self._part, function, args)
        host.outputs.append((SET, key, ticket, delay))

    def cancel_timer(self, name: str) -> None:
        """Forget a timer, whether it runs already or waits to be set."""
        self._host.timers.pop(self._prefix + name, None)

    def complete(self, op: Invocation, outcome: Outcome, output: Value = None, error: str | None = None) -> None:
        """Put an answer among the handler's outputs."""
        if not self._host.is_client:
            raise ContractError(f"ctx.complete is for clients; {self.id} is a server")
        if outcome not in OUTCOMES:
            raise ContractError(f"{outcome!r} is not a valid outcome: use ok, fail or info")
        if not (error is None or isinstance(error, str)):
            raise ContractError(f"the error is a {type(error).__name__}: pass a string or None")
        check_value(output, f"the output of {op.f}")
        said = None if error is None else encodable(error)
        self._host.outputs.append((ANSWER, op, outcome, output, said))

    def log(self, text: str) -> None:
        """Write a line to the node's log at once."""
        self._host.write(text)

    def let_go(self) -> bool:
        """Let what the handler has asked for leave now. False if the node was killed by what waited for that."""
        epoch = self._host.epoch
        self._host.let_go()
        return self._host.up and self._host.epoch == epoch

    def sync_only(self, keys: Collection[str]) -> None:
        """As `storage.sync`, for these keys. The handler has asked for no other sync since it let go of something."""
        self._host.mark = self._host.disk.mark({self._prefix + key for key in keys})

    def sub(self, name: str) -> Context:
        """The context of a nested node."""
        part = self._host.parts.get(self._prefix + name)
        if part is None:
            raise ContractError(f"there is no nested node {name!r}: add it to self.subnodes before start")
        return part.context

    @property
    def outer(self) -> Context:
        """The context of the node around this nested one."""
        if not self._path:
            raise ContractError(f"{self.id} is not nested in another node")
        return self._host.parts[self._around].context

    def _sync(self) -> None:
        self._host.mark = self._host.disk.mark()

    def __reduce__(self) -> NoReturn:
        raise ContractError(f"{self.id} stores its ctx in an attribute: use the ctx passed to each handler")


def _nothing() -> None:
    pass


def made(name: str, make: Callable[[], Node]) -> Node:
    """A fresh node. Raises ContractError, naming it, if that fails, or gives something else."""
    try:
        node = make()
    except Exception as error:
        raise ContractError(f"{name} cannot be constructed: {type(error).__name__}: {error}") from error
    if not isinstance(node, Node):
        kind = type(node).__name__
        raise ContractError(f"{name} is a {kind}, not a Node: write `class {kind}(splitbrain.Node)`")
    return node


def messages_of(makers: Mapping[str, Callable[[], Node]]) -> tuple[str, ...]:
    """The names of the classes of messages that the nodes handle, nested ones among them, in order."""
    nodes = [node for name, make in makers.items() for _, node in nested("", made(name, make))]
    return tuple(sorted({message.__name__ for node in nodes for message in functions_of(type(node))}))


def functions_of(node: type[Node]) -> dict[type[Message], Handler]:
    """The handlers of a class of nodes by the message class that they take.

    Raises ContractError if the class breaks the contract in a way that can be seen without running it.
    """
    functions = _functions.get(node)
    if functions is None:
        check_code(node)
        functions = _functions[node] = {message: getattr(node, name) for message, name in handlers_of(node).items()}
    return functions


_functions: dict[type[Node], dict[type[Message], Handler]] = {}


def nested(path: str, node: Node) -> Iterator[tuple[str, Node]]:
    """The node and those nested in it, each with its path."""
    yield path, node
    for name, inner in node.subnodes.items():
        yield from nested(f"{path}/{name}" if path else name, inner)
