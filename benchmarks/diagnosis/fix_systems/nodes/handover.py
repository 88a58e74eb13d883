"""Two servers that take turns to own the data. Bug: the old owner persists a handover only when it is acknowledged."""

from common import MILLISECOND, Request, declare, execute

from splitbrain import Message, Node, Value

TURN = 250 * MILLISECOND
RESEND_INTERVAL = 30 * MILLISECOND


class Offer(Message, frozen=True):
    turn: int
    data: tuple[tuple[str, Value], ...]


class Taken(Message, frozen=True):
    turn: int


class Server(Node):
    """s1 owns the data in even turns, and s2 in odd turns."""

    def start(self, ctx):
        self.parity, self.peer = (0, "s2") if ctx.id == "s1" else (1, "s1")
        self.turn, data = ctx.storage.get("state", (0, ()))
        self.data = dict(data)
        ctx.set_timer("offer", TURN if self.is_owner() else RESEND_INTERVAL)

    def is_owner(self):
        return self.turn % 2 == self.parity

    def save(self, ctx):
        ctx.storage.put("state", (self.turn, tuple(self.data.items())))
        ctx.storage.sync()

    def on_Request(self, ctx, src, msg: Request):
        if self.is_owner():
            response = execute(self.data, src, msg)
            self.save(ctx)
            ctx.send(src, response)

    def on_timer_offer(self, ctx):
        if self.is_owner():
            self.turn += 1
        ctx.send(self.peer, Offer(self.turn, tuple(self.data.items())))
        ctx.set_timer("offer", RESEND_INTERVAL)

    def on_Offer(self, ctx, src, msg: Offer):
        if msg.turn > self.turn:
            self.turn, self.data = msg.turn, dict(msg.data)
            self.save(ctx)
            ctx.set_timer("offer", TURN)
        ctx.send(src, Taken(msg.turn))

    def on_Taken(self, ctx, src, msg: Taken):
        if msg.turn == self.turn and not self.is_owner():
            self.save(ctx)
            ctx.cancel_timer("offer")


system = declare("handover", {"s1": Server, "s2": Server})
