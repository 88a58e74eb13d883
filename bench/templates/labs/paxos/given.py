"""The given messages and constants of this lab. Do not change this file."""

from splitbrain import ClientNode, Context, Invocation, Message, Node

RETRY = 50_000_000
"""The suggested client retry timeout, in nanoseconds."""
HEARTBEAT = 50_000_000
"""The suggested heartbeat interval."""
ELECTION = (150_000_000, 300_000_000)
"""The suggested bounds of the randomized election timeout."""


class Request(Message):
    """An operation of a client. `number` is `op.operation`."""

    number: int
    f: str
    key: str
    value: str | None


class Reply(Message):
    """The output of the Request with the same `number`."""

    number: int
    output: str | None


# The rest of this file connects the cases of part 1 to your Peer.


class Order(Message):
    """Calls `begin` with a value, or `done` without one."""

    instance: int
    value: str | None


class Obeyed(Message):
    """The reply to an Order."""


class BasePeer(Node):
    """The base class of your Peer."""

    def on_Order(self, ctx: Context, src: str, msg: Order) -> None:
        if msg.value is None:
            self.done(ctx, msg.instance)
        else:
            self.begin(ctx, msg.instance, msg.value)
        ctx.send(src, Obeyed())


class Application(ClientNode):
    """Sends orders to the peer `op.key`. The cases do not disturb these messages."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        ctx.send(op.key, Order(*op.input))

    def on_Obeyed(self, ctx: Context, src: str, msg: Obeyed) -> None:
        ctx.complete(self.op, "ok")
