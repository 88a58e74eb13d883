"""One durable server and a client that retries. Each system at the end has one flaw, or one unusual habit."""

from dataclasses import replace
from functools import partial

from splitbrain import SECOND, Broken, ClientNode, Deployment, FaultModel, Message, Node, System, Tolerance, Value


class Ask(Message, frozen=True):
    op: int
    f: str
    key: Value
    input: Value


class Reply(Message, frozen=True):
    op: int
    outcome: str
    output: Value = None


class Server(Node):
    def __init__(self, habit):
        self.habit = habit

    def start(self, ctx):
        self.data, self.replies, self.started = {}, {}, ctx.now
        names = ctx.storage.keys()
        self.length = len(names)
        for name in () if self.habit == "amnesia" else names:
            self.apply(ctx.storage.get(name))

    def apply(self, ask):
        if ask.f == "write":
            self.data[ask.key] = ask.input
        self.replies[ask.op] = Reply(ask.op, "ok", self.data.get(ask.key) if ask.f == "read" else None)

    def on_Ask(self, ctx, src, ask: Ask):
        if ask.key == "ignored" or (self.habit == "hangs" and ctx.epoch > 0):
            return
        if ask.op not in self.replies:
            is_loading = self.habit == "slow restart" and ctx.epoch > 0 and ctx.now - self.started < 8 * SECOND
            is_refused = self.habit == "refuses" and ask.op % 16 != 0 and ctx.now < 30 * SECOND
            if is_loading or is_refused or ask.f == "unsupported":
                ctx.send(src, Reply(ask.op, "info"))
                return
            self.apply(ask)
            ctx.storage.put(f"{self.length:06}", ask)
            self.length += 1
        ctx.storage.sync()
        ctx.send(src, self.replies[ask.op])


class Client(ClientNode):
    op = None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Ask(op.operation, op.f, op.key, op.input))
        ctx.set_timer("retry", (50 + op.operation % 17) * SECOND // 1000)

    def on_timer_retry(self, ctx):
        if self.op:
            self.on_invoke(ctx, self.op)

    def on_Reply(self, ctx, src, reply: Reply):
        if self.op and reply.op == self.op.operation:
            ctx.complete(self.op, reply.outcome, reply.output)
            self.op = None


class Watch:
    name, initial = "watch", None

    def __init__(self, event):
        self.events = frozenset({event})

    def observe(self, state, event, node, name):
        return state


class Alarm(Watch):
    def observe(self, state, event, node, name):
        return Broken("it is always broken")


def deploy(habit, servers, bug):
    return Deployment({"s1": partial(Server, habit)}, {"s1": "server"}, Client, admin=Client)


def declare(habit="", **promises):
    model = FaultModel({"server": Tolerance(kill=1, pause=1)}, liveness="30s", note="")
    return System("single", "", partial(deploy, habit), replace(model, **promises), ("read_write",), servers=1)


correct = replace(declare(admin={"compact": lambda servers, random: 1}), monitors=(Watch(Ask),))
slow_restart = declare("slow restart")
amnesia = declare("amnesia")
refuses = declare("refuses")
hangs = declare("hangs")
misnamed = declare("amnesia", groups={"servers": Tolerance(kill=1, pause=1)})
never_spared = declare("amnesia", spare=lambda servers, name: False)
never_evaluated = replace(declare(), monitors=(Watch(Reply),))  # Only clients get a Reply.
alarmed = replace(declare(), monitors=(Alarm(Ask),))
unbounded = declare(liveness=None)
failing_admin = declare(admin={"unsupported": lambda servers, random: 1})
