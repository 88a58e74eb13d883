"""One server that periodically sweeps its duplicate table. Bug: a retry that spans a sweep is applied twice."""

from common import MILLISECOND, Request, declare, execute

from splitbrain import Node

SWEEP_INTERVAL = 700 * MILLISECOND


class Server(Node):
    def start(self, ctx):
        self.data = dict(ctx.storage.get("data", ()))
        self.clients = set()
        ctx.set_timer("sweep", SWEEP_INTERVAL)

    def on_Request(self, ctx, src, msg: Request):
        self.clients.add(src)
        response = execute(self.data, src, msg)
        ctx.storage.put("data", tuple(self.data.items()))
        ctx.storage.sync()
        ctx.send(src, response)

    def on_timer_sweep(self, ctx):
        self.data = {key: value for key, value in self.data.items() if key not in self.clients}
        self.clients = set()
        ctx.set_timer("sweep", SWEEP_INTERVAL)


system = declare("swept_sessions", {"s1": Server})
