"""The client: asks a node for a snapshot."""

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ..node import ClientNode, Context
from .messages import Begin, Part, Picture


class Client(ClientNode):
    """`snapshot` returns each node's name, tokens, sent and received counts, and in-flight tokens."""

    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        ctx.send(ctx.random.choice(self.servers), Begin(op.operation))

    def on_Picture(self, ctx: Context, src: str, msg: Picture) -> None:
        if self.op is not None and msg.number == self.op.operation:
            ctx.complete(self.op, "ok", tuple(plain(part) for part in msg.parts))
            self.op = None


def plain(part: Part) -> Value:
    """Convert a node's part of a snapshot to plain tuples for the history."""
    return part.node, part.tokens, part.sent, part.received, part.channels
