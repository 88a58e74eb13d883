"""The node contract: the interface that a Python protocol is written against, in every mode.

A node is a single-threaded state machine. The runtime calls `start` at every boot, `on_<Message>` for each message,
`on_timer_<name>` for each due timer and, on client nodes, `on_invoke` for each operation. A handler runs to its end
before the next one begins, and does all I/O through `ctx`. It must not use threads, sockets, the wall clock or other
sources of randomness. State consists of picklable attributes, which must never hold `ctx`.

    class Ping(Message):
        n: int

    class Server(Node):
        def on_Ping(self, ctx: Context, src: str, msg: Ping) -> None:
            ctx.send(src, Pong(n=msg.n))
"""

import random
from collections.abc import Mapping
from typing import Protocol, dataclass_transform

import msgspec

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Message(msgspec.Struct, frozen=True, array_like=True, tag=True, gc=False):
    """The base class for messages and stored records.

    >>> class Ticket(Message):
    ...     op: int
    ...     number: int = 0

    Fields may be int (64-bit), float, bool, None, str, bytes, other messages, or tuples of these. A `Message` field
    holds any message, and a `Value` field any plain value. Mutable types are rejected at startup, because sender and
    receiver would share them.
    """


class Storage(Protocol):
    """A node's durable key-value store. Keys are strings, and values have the same types as message fields.

    >>> class DurableServer(Server):
    ...     def on_Ticket(self, ctx, src, msg: Ticket):
    ...         self.last = ctx.storage.get("last", 0)
    ...         super().on_Ticket(ctx, src, msg)
    ...         ctx.storage.put("last", self.last)
    ...         ctx.storage.sync()

    It also has `delete(key)` and `keys(prefix)`. Writes are visible immediately, but are only guaranteed to survive a
    kill after `sync` completes.
    """

    def get(self, key: str, default: object = None) -> object: ...
    def put(self, key: str, value: object) -> None: ...
    def delete(self, key: str) -> None: ...
    def keys(self, prefix: str = "") -> list[str]: ...
    def sync(self) -> None: ...


class Context(Protocol):
    """A handler's access to messages, timers and storage. Valid only during the handler it was passed to.

    >>> class RetryingClient(Client):
    ...     def on_invoke(self, ctx, op):
    ...         super().on_invoke(ctx, op)
    ...         ctx.set_timer("retry", SECOND // 10)
    ...
    ...     def on_timer_retry(self, ctx):
    ...         if self.op:
    ...             self.on_invoke(ctx, self.op)
    """

    @property
    def id(self) -> str:
        """The node's name."""
        ...

    @property
    def epoch(self) -> int:
        """The number of earlier starts of this node. Combine `id`, `epoch` and a counter for a unique identifier."""
        ...

    @property
    def now(self) -> int:
        """The node's clock in nanoseconds. It may drift, and jumps only if the fault model allows it."""
        ...

    @property
    def random(self) -> random.Random:
        """The node's own seeded source of randomness."""
        ...

    @property
    def storage(self) -> Storage:
        """The node's durable storage."""
        ...

    def send(self, dst: str, msg: Message) -> None:
        """Send a message to the named node. It may be lost, delayed, duplicated or reordered."""
        ...

    def set_timer(self, name: str, delay: int, *args: Value) -> None:
        """Call `on_timer_<name>(ctx, *args)` once, after `delay` nanoseconds; replaces a timer of the same name.

        The delay is measured by the node's clock: it follows its drift, but not its jumps.
        """
        ...

    def cancel_timer(self, name: str) -> None:
        """Cancel a timer, if it is set."""
        ...

    def complete(self, op: Invocation, outcome: Outcome, output: Value = None, error: str | None = None) -> None:
        """On a client node, complete the operation. Repeated calls and calls after its timeout are ignored."""
        ...

    def log(self, text: str) -> None:
        """Write one line to the node's log."""
        ...

    def sub(self, name: str) -> Context:
        """The context for `self.subnodes[name]`, with its own storage prefix, timers and message namespace."""
        ...

    @property
    def outer(self) -> Context:
        """The parent node's context, for calling its methods from a nested node."""
        ...


class Node:
    """The base class for protocol nodes: single-threaded state machines that react to messages and timers.

    >>> class Server(Node):
    ...     last = 0
    ...
    ...     def on_Ticket(self, ctx, src, msg: Ticket):
    ...         self.last += 1
    ...         ctx.send(src, Ticket(msg.op, self.last))

    Each handler runs to completion before the next begins. Keep state in picklable attributes, never store `ctx`, and
    see docs/reference/nodes.md#determinism.
    """

    subnodes: Mapping[str, Node] = {}
    """Nested nodes by name, set in the constructor. Their messages go to the nested node with the same name at the
    destination. They start and are killed with their parent.
    """

    def start(self, ctx: Context) -> None:
        """Called at first boot and after every restart, on a new instance with the surviving storage.

        Nested nodes start before their parent.
        """

    def role(self) -> str:
        """The node's own view of its role, such as "primary" or "leader". Used for fault targets and reports."""
        return ""


class ClientNode(Node):
    """A node that performs the workload's operations, one at a time.

    >>> class Client(ClientNode):
    ...     op = None
    ...
    ...     def on_invoke(self, ctx, op):
    ...         self.op = op
    ...         ctx.send("s1", Ticket(op.operation))
    ...
    ...     def on_Ticket(self, ctx, src, msg: Ticket):
    ...         if self.op and msg.op == self.op.operation:
    ...             ctx.complete(self.op, "ok", msg.number)
    ...             self.op = None
    """

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        """Begin the operation; call `ctx.complete(op, …)` from this or a later handler."""
        raise NotImplementedError
