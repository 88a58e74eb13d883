"""An origin server, and a cache that serves reads under a lease. Bug: a restarted origin forgets the lease."""

from common import MILLISECOND, Request, Response, declare, execute

from splitbrain import Message, Node, Value

LEASE = 150 * MILLISECOND
RENEW_INTERVAL = 400 * MILLISECOND


class Renew(Message, frozen=True):
    sent: int


class Grant(Message, frozen=True):
    sent: int
    data: tuple[tuple[str, Value], ...]


class Origin(Node):
    def start(self, ctx):
        self.data = dict(ctx.storage.get("data", ()))
        self.leased_until = 0

    def on_Renew(self, ctx, src, msg: Renew):
        self.leased_until = ctx.now + LEASE
        ctx.send(src, Grant(msg.sent, tuple(self.data.items())))

    def on_Request(self, ctx, src, msg: Request):
        if msg.f == "write" and ctx.now <= self.leased_until:
            return  # the client retries
        response = execute(self.data, src, msg)
        ctx.storage.put("data", tuple(self.data.items()))
        ctx.storage.sync()
        ctx.send(src, response)


class Cache(Node):
    def start(self, ctx):
        self.data = {}
        self.valid_until = 0
        ctx.set_timer("renew", RENEW_INTERVAL)

    def on_timer_renew(self, ctx):
        ctx.send("s1", Renew(ctx.now))
        ctx.set_timer("renew", RENEW_INTERVAL)

    def on_Grant(self, ctx, src, msg: Grant):
        self.data, self.valid_until = dict(msg.data), msg.sent + LEASE

    def on_Request(self, ctx, src, msg: Request):
        if msg.f == "read" and ctx.now < self.valid_until:
            ctx.send(src, Response(msg.op, self.data.get(msg.key)))


system = declare("leased_cache", {"s1": Origin, "s2": Cache})
