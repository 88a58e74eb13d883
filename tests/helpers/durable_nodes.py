"""Registers and a queue on one durable node, which deduplicates retries. Any other servers only relay requests.

With the bug `cache`, it caches reads for 100 ms, and nothing is lost. With `forgets`, each restart loses the
registers and one element. `repeats` executes each retry.
"""

from functools import partial

from splitbrain import Bug, ClientNode, Deployment, FaultModel, Message, Node, System, Tolerance, Value
from splitbrain.support.units import MILLISECOND


class Ask(Message, frozen=True):
    client: str
    number: int
    f: str
    key: Value
    input: Value


class Reply(Message, frozen=True):
    ask: Ask
    output: Value


class State(Message, frozen=True):
    registers: tuple[tuple[Value, Value], ...] = ()
    elements: tuple[Value, ...] = ()
    replies: tuple[tuple[str, Reply], ...] = ()


class Server(Node):
    def __init__(self, bug):
        self.bug = bug
        self.cache = {}

    def start(self, ctx):
        state = ctx.storage.get("state", State())
        self.registers, self.elements, self.replies = dict(state.registers), [*state.elements], dict(state.replies)
        if self.bug == "forgets":
            self.registers, self.elements = {}, self.elements[1:]

    def on_timer_expire(self, ctx):
        self.cache.clear()

    def on_Ask(self, ctx, src, ask: Ask):
        if ctx.id != "s1":
            ctx.send("s1", ask)
            return
        latest = self.replies[ask.client].ask.number if ask.client in self.replies else -1
        if latest < ask.number or (latest == ask.number and self.bug == "repeats"):
            self.replies[ask.client] = Reply(ask, self.execute(ctx, ask))
            ctx.storage.put("state", State((*self.registers.items(),), (*self.elements,), (*self.replies.items(),)))
            ctx.storage.sync()
        ctx.send(src, self.replies[ask.client])

    def on_Reply(self, ctx, src, reply: Reply):
        ctx.send(reply.ask.client, reply)

    def execute(self, ctx, ask):
        match ask.f:
            case "read" if self.bug == "cache":
                if not self.cache:
                    ctx.set_timer("expire", 100 * MILLISECOND)
                return self.cache.setdefault(ask.key, self.registers.get(ask.key))
            case "read":
                return self.registers.get(ask.key)
            case "write":
                self.registers[ask.key] = ask.input
            case "enqueue":
                self.elements.append(ask.input)
            case "dequeue" if self.elements:
                return self.elements.pop(0)
            case "drain":
                drained, self.elements = tuple(self.elements), []
                return drained
        return None


class Client(ClientNode):
    def __init__(self, servers):
        self.servers = servers
        self.op = None

    def on_invoke(self, ctx, op):
        self.op = op
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx):
        op = self.op
        ctx.send(self.servers[int(op.node[1:]) % len(self.servers)], Ask(ctx.id, op.operation, op.f, op.key, op.input))
        ctx.set_timer("retry", 50 * MILLISECOND)

    def on_Reply(self, ctx, src, reply: Reply):
        if self.op and reply.ask.number == self.op.operation:
            op, self.op = self.op, None
            ctx.cancel_timer("retry")
            ctx.complete(op, "ok", reply.output)


def deploy(servers, bug):
    names = [f"s{number + 1}" for number in range(servers)]
    return Deployment(
        servers=dict.fromkeys(names, partial(Server, bug)),
        groups=dict.fromkeys(names, "server"),
        client=partial(Client, names),
    )


system = System(
    name="durable",
    summary="one durable node",
    deploy=deploy,
    servers=1,
    workloads=("read_write", "queue", "stale_reads"),
    bugs={name: Bug(name, name) for name in ("cache", "forgets", "repeats")},
    fault_model=FaultModel({"server": Tolerance(kill=1, pause=1)}, liveness="3s", note="disks are never lost"),
)
