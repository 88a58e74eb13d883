"""One server that commits writes in groups. Bug: a read sees writes that a crash can still undo."""

from common import MILLISECOND, Request, declare, execute

from splitbrain import Node

COMMIT_INTERVAL = 15 * MILLISECOND


class Server(Node):
    def start(self, ctx):
        self.data = dict(ctx.storage.get("data", ()))
        self.waiting = []
        ctx.set_timer("commit", COMMIT_INTERVAL)

    def on_Request(self, ctx, src, msg: Request):
        response = execute(self.data, src, msg)
        if msg.f == "read":
            ctx.send(src, response)
        else:
            self.waiting.append((src, response))

    def on_timer_commit(self, ctx):
        if self.waiting:
            ctx.storage.put("data", tuple(self.data.items()))
            ctx.storage.sync()
        for client, response in self.waiting:
            ctx.send(client, response)
        self.waiting = []
        ctx.set_timer("commit", COMMIT_INTERVAL)


system = declare("group_commit", {"s1": Server})
