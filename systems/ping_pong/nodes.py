"""The messages and the nodes of ping-pong."""

from splitbrain.histories.event import Invocation

from ..node import ClientNode, Context, Message, Node

RETRY = 20_000_000
"""How long a client waits for a response before it retries (nanoseconds)."""


class Ping(Message, frozen=True):
    """A request to echo `number`. `request` identifies it among the client's requests."""

    request: int
    number: int


class Pong(Message, frozen=True):
    """The response to the ping with the same `request`."""

    request: int
    number: int


class Server(Node):
    """Responds to every ping. It has no state, so it may be killed at any time."""

    def on_Ping(self, ctx: Context, src: str, msg: Ping) -> None:
        ctx.send(src, Pong(request=msg.request, number=msg.number))


class Client(ClientNode):
    """Retries with random servers until one responds."""

    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        self.ask(ctx, op)

    def on_timer_retry(self, ctx: Context) -> None:
        if self.op is not None:
            self.ask(ctx, self.op)

    def on_Pong(self, ctx: Context, src: str, msg: Pong) -> None:
        if self.op is not None and self.answers(msg, self.op):
            ctx.cancel_timer("retry")
            ctx.complete(self.op, "ok", msg.number)
            self.op = None

    def ask(self, ctx: Context, op: Invocation) -> None:
        """Send the operation to a random server, and set the retry timer."""
        assert isinstance(op.input, int)
        ctx.send(ctx.random.choice(self.servers), Ping(request=op.operation, number=op.input))
        ctx.set_timer("retry", RETRY)

    def answers(self, pong: Pong, op: Invocation) -> bool:
        """Return whether the pong belongs to this operation, rather than to an earlier one."""
        return pong.request == op.operation
