"""The given messages and constants of this lab. Do not change this file."""

from splitbrain import ClientNode, Context, Invocation, Message

VIEW_SERVICE = "vs"
PING_INTERVAL = 25_000_000
"""The ping interval, in nanoseconds."""
RETRY = 50_000_000
"""The suggested client retry timeout, in nanoseconds."""


class Incarnation(Message):
    """One life of a server: `Incarnation(ctx.id, ctx.epoch)`."""

    node: str
    epoch: int


class View(Message):
    """The primary and the backup."""

    number: int
    primary: Incarnation | None
    backup: Incarnation | None


NO_VIEW = View(0, None, None)


class Ping(Message):
    """A server is alive, and its current view number is `view`.

    `synced` counts only from the backup: it has the state of that view. `heard` is the
    latest `ViewReply.time` that the server has received. A view service can use it to
    recognize a late ping, but yours does not have to.
    """

    server: Incarnation
    view: int
    synced: bool
    heard: int = 0


class GetView(Message):
    """A client asks for the view."""


class ViewReply(Message):
    """The current view. `time` may be `ctx.now` of the view service."""

    view: View
    time: int = 0


class Pinger(ClientNode):
    """Plays a server in the cases of part 1. You do not need this class."""

    heard = 0

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        if op.f == "view":
            ctx.send(VIEW_SERVICE, GetView())
        else:
            epoch, view, synced = op.input
            me = Incarnation(ctx.id, epoch)
            ctx.send(VIEW_SERVICE, Ping(me, view, synced, self.heard))

    def on_ViewReply(self, ctx: Context, src: str, msg: ViewReply) -> None:
        self.heard, view = msg.time, msg.view
        members = [m and (m.node, m.epoch) for m in (view.primary, view.backup)]
        ctx.complete(self.op, "ok", (view.number, *members))
