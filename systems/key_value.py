"""A key-value service for any replication protocol: the store, the client-facing server, and the client."""

from collections.abc import Sequence

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from .node import ClientNode, Context, Message, Node
from .replicated import Replica, Scalar

RETRY_INTERVAL = 100_000_000
"""How long a client waits for a response before it tries the next server (nanoseconds)."""

LOG = "log"
"""The name of the nested node that replicates the store."""

type Command = tuple[str, int, str, Scalar, Scalar, Scalar]
"""(client, request number, f, key, value, expected value)"""

type Output = Scalar | tuple[Scalar, ...]
"""The result of a request: a scalar for one key, or a tuple for several keys."""

type Snapshot = tuple[tuple[tuple[Scalar, Scalar], ...], tuple[tuple[str, int, Output], ...]]
"""The values by key, and the last reply to each client."""


class Request(Message):
    """A request to execute `f` on `key` at most once. `number` increases with each of a client's operations."""

    number: int
    f: str
    key: Scalar
    value: Scalar = None
    expected: Scalar = None


class Reply(Message):
    """The result of an executed request."""

    number: int
    output: Output


class NotLeader(Message):
    """Rejects a request without executing it. `leader` is the server that the sender believes to be the leader."""

    number: int
    leader: str | None


class Values:
    """The values by key. Subclasses add `apply`, which also updates a duplicate table."""

    def __init__(self) -> None:
        self.data: dict[Scalar, Scalar] = {}

    def execute(self, f: str, key: Scalar, value: Scalar, expected: Scalar) -> Scalar:
        """Execute an operation and return its output, without checking for duplicates."""
        match f:
            case "read":
                return self.data.get(key)
            case "write":
                self.data[key] = value
                return None
            case "cas":
                if self.data.get(key) != expected:
                    return False
                self.data[key] = value
                return True
            case "get":  # "get", "put" and "append" work on strings, so a missing key reads as "".
                return self.data.get(key, "")
            case "put":
                self.data[key] = value
                return None
            case "append":
                self.data[key] = appended = f"{self.data.get(key, '')}{value}"
                return appended
        raise ValueError(f"the store has no operation {f}")


class Store(Values):
    """The values by key, and the duplicate table, which holds the reply to each client's latest request.

    A client has one pending request at a time, with increasing numbers, so one reply per client is enough for
    at-most-once execution.
    """

    def __init__(self) -> None:
        super().__init__()
        self.replies: dict[str, Reply] = {}

    def newest(self, client: str) -> int:
        """Return the number of the client's latest executed request, or -1."""
        reply = self.replies.get(client)
        return -1 if reply is None else reply.number

    def apply(self, command: Command) -> Output:
        """Execute the command unless it is a duplicate or outdated. Return the client's latest output."""
        client, number, f, key, value, expected = command
        reply = self.replies.get(client)
        if reply is None or reply.number < number:
            reply = self.replies[client] = Reply(number, self.execute(f, key, value, expected))
        return reply.output

    def snapshot(self) -> Snapshot:
        """The values and the duplicate table."""
        replies = tuple((client, reply.number, reply.output) for client, reply in self.replies.items())
        return tuple(self.data.items()), replies

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the state with the snapshot."""
        data, replies = snapshot
        self.data = dict(data)
        self.replies = {client: Reply(number, output) for client, number, output in replies}


class KeyValueServer(Node):
    """The client-facing part of a server. Subclasses set `replica`, and nest it under the name LOG."""

    replica: Replica

    def __init__(self) -> None:
        self.store = Store()

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        reply = self.store.replies.get(src)
        if reply is not None and reply.number >= msg.number:
            if reply.number == msg.number:  # A retry. For an older request, the client no longer waits.
                ctx.send(src, reply)
        elif not self.agree(ctx, command_of(src, msg)):
            ctx.send(src, NotLeader(msg.number, self.replica.leader))

    def agree(self, ctx: Context, command: Command) -> bool:
        """Propose the command, to which `applied` later responds. Return False if this server is not the leader."""
        return self.replica.propose(ctx.sub(LOG), command)

    def applied(self, ctx: Context, command: Command, output: Scalar) -> None:
        """As the leader, respond to the client, unless a newer request has replaced this one."""
        if self.replica.leader == ctx.id:
            client, number, *_ = command
            reply = self.store.replies[client]
            if reply.number == number:
                ctx.send(client, reply)


class KeyValueClient(ClientNode):
    """Sends requests to the presumed leader, follows redirects, and tries the next server after a timeout."""

    def __init__(self, servers: Sequence[str]) -> None:
        self.servers = tuple(servers)
        self.server = self.servers[0]
        self.op: Invocation | None = None
        self.request: Request | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op, self.request = op, request_of(op)
        self.ask(ctx)

    def on_Reply(self, ctx: Context, src: str, msg: Reply) -> None:
        if self.op is not None and self.request is not None and msg.number == self.request.number:
            self.server = src
            ctx.complete(self.op, "ok", msg.output)
            ctx.cancel_timer("retry")
            self.op = self.request = None

    def on_NotLeader(self, ctx: Context, src: str, msg: NotLeader) -> None:
        is_current = self.request is not None and self.request.number == msg.number and src == self.server
        if is_current and msg.leader is not None and msg.leader != src:
            self.server = msg.leader
            self.ask(ctx)

    def on_timer_retry(self, ctx: Context) -> None:
        self.server = self.servers[(self.servers.index(self.server) + 1) % len(self.servers)]
        self.ask(ctx)

    def ask(self, ctx: Context) -> None:
        """Send the pending request, if any, and set the retry timer."""
        if self.request is not None:
            ctx.send(self.server, self.request)
            ctx.set_timer("retry", RETRY_INTERVAL)


def command_of(client: str, request: Request) -> Command:
    return client, request.number, request.f, request.key, request.value, request.expected


def request_of(op: Invocation) -> Request:
    """Convert an operation to a request. The input is (expected, new) for `cas`, and otherwise one value or None."""
    if op.f == "cas":
        assert isinstance(op.input, tuple)
        expected, new = op.input
        return Request(op.operation, op.f, scalar(op.key), scalar(new), scalar(expected))
    return Request(op.operation, op.f, scalar(op.key), scalar(op.input))


def scalar(value: Value) -> Scalar:
    """Return the value unchanged. Raise TypeError if it is not a scalar."""
    if isinstance(value, tuple):
        raise TypeError(f"the store takes scalars only, not {value!r}")
    return value
