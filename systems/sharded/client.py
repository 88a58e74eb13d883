"""The client, which routes requests by a cached configuration and refreshes it from the shard master."""

from collections.abc import Mapping, Sequence

from splitbrain.histories.event import Invocation

from ..key_value import NotLeader, Reply, Request, request_of
from ..node import ClientNode, Context, Message
from .configuration import FIRST, Configuration, shard_of
from .messages import MOVED, NEWEST, RETRY, Ask, Done, NotServed, Order

ORDERS = frozenset({"join", "leave", "move", "query"})


class ShardClient(ClientNode):
    """Retries until it gets a response. `groups` lists each group's servers, for use in `join` requests.

    It supports the operations of systems/key_value.py, and the shard master's `join` and `leave` (input: a group),
    `move` (input: shard, group) and `query` (input: a configuration number).
    """

    def __init__(self, masters: Sequence[str], groups: Mapping[str, Sequence[str]]) -> None:
        self.masters = tuple(masters)
        self.groups = {name: tuple(servers) for name, servers in groups.items()}
        self.configuration = FIRST
        self.leaders: dict[tuple[str, ...], str] = {}
        """The presumed leader of each group, keyed by the group's servers."""
        self.op: Invocation | None = None
        self.request: Message | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        self.request = self.request_for(op)
        self.ask(ctx)

    def request_for(self, op: Invocation) -> Message:
        """Convert an operation to a request with the same number."""
        return self.order(op) if op.f in ORDERS else request_of(op)

    def order(self, op: Invocation) -> Order:
        """Convert an operation to a request for the shard master."""
        if op.f == "join":
            group = str(op.input)
            return Order(op.operation, op.f, (group, self.groups[group]))
        return Order(op.operation, op.f, op.input)  # type: ignore[arg-type]

    def servers(self) -> tuple[str, ...]:
        """Return the servers responsible for the pending request, or () if its shard's owner is unknown."""
        if isinstance(self.request, Request):
            return self.configuration.servers(self.configuration.owners[shard_of(self.request.key)])
        return self.masters

    def ask(self, ctx: Context) -> None:
        """Send the pending request, if any, and set the retry timer."""
        if self.request is None:
            return
        servers = self.servers()
        if servers:
            ctx.send(self.leaders.setdefault(servers, servers[0]), self.request)
        else:
            self.refresh(ctx)
        ctx.set_timer("retry", RETRY)

    def refresh(self, ctx: Context) -> None:
        """Ask for the newest configuration."""
        ctx.send(ctx.random.choice(self.masters), Ask(NEWEST))

    def on_timer_retry(self, ctx: Context) -> None:
        servers = self.servers()
        if servers:
            last_tried = self.leaders.get(servers, servers[0])
            self.leaders[servers] = servers[(servers.index(last_tried) + 1) % len(servers)]
        self.refresh(ctx)
        self.ask(ctx)

    def on_timer_moved(self, ctx: Context) -> None:
        self.ask(ctx)

    def on_Reply(self, ctx: Context, src: str, msg: Reply) -> None:
        self.finish(ctx, msg.number, msg.output)

    def on_Done(self, ctx: Context, src: str, msg: Done) -> None:
        self.finish(ctx, msg.number, msg.output)

    def finish(self, ctx: Context, number: int, output: object) -> None:
        """Complete the pending operation if it has this number."""
        if self.op is not None and self.is_open(number):
            ctx.complete(self.op, "ok", output)  # type: ignore[arg-type]
            ctx.cancel_timer("retry")
            ctx.cancel_timer("moved")
            self.op = self.request = None

    def is_open(self, number: int) -> bool:
        """Whether this is the number of the open operation."""
        return self.op is not None and self.op.operation == number

    def on_NotLeader(self, ctx: Context, src: str, msg: NotLeader) -> None:
        servers = self.servers()
        is_current = self.is_open(msg.number) and src == self.leaders.get(servers)
        if is_current and msg.leader is not None and msg.leader != src:
            self.leaders[servers] = msg.leader
            self.ask(ctx)

    def on_NotServed(self, ctx: Context, src: str, msg: NotServed) -> None:
        if self.is_open(msg.number):
            self.refresh(ctx)
            ctx.set_timer("moved", MOVED)

    def on_Configuration(self, ctx: Context, src: str, msg: Configuration) -> None:
        if msg.number > self.configuration.number:
            before = self.servers()
            self.configuration = msg
            if self.servers() != before:
                self.ask(ctx)
