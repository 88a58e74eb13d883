"""A client that is pinned to one server, and retries each request until it gets a response.

This module must keep its name, because the full names of its messages seed the delays of recorded runs.
"""

from typing import Final, cast

from splitbrain.histories.event import Invocation

from .node import ClientNode, Context, Message
from .replicated import Data

RETRY_INTERVAL: Final = 200_000_000
"""How long a client waits for a response before it retries (nanoseconds)."""


class Ask(Message):
    """A client request. `number` increases with each operation, and stays the same for retries."""

    number: int
    f: str
    key: Data
    value: Data


class Answer(Message):
    """The result of a request."""

    number: int
    output: Data


class Client(ClientNode):
    """Always uses the same server, unless an operation's input names another server."""

    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.op: Invocation | None = None
        self.asked: tuple[str, Ask] | None = None  # The pending request and its server.

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        # Clients are named c0, c1, …, and are spread over the servers by that number.
        server = str(op.input) if op.input in self.servers else self.servers[int(ctx.id[1:]) % len(self.servers)]
        self.asked = server, Ask(op.operation, op.f, cast("Data", op.key), cast("Data", op.input))
        self.on_timer_retry(ctx)  # Sends the first attempt too.

    def on_timer_retry(self, ctx: Context) -> None:
        if self.asked is not None:
            ctx.send(*self.asked)
            ctx.set_timer("retry", RETRY_INTERVAL)

    def on_Answer(self, ctx: Context, src: str, msg: Answer) -> None:
        if self.op is not None and msg.number == self.op.operation:
            ctx.cancel_timer("retry")
            ctx.complete(self.op, "ok", msg.output)
            self.op = self.asked = None
