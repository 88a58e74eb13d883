"""A quorum register (Attiya, Bar-Noy and Dolev 1995) with one limit or defect. cases.py lists them."""

from functools import partial

from splitbrain import ClientNode, Deployment, FaultModel, Message, Node, System, Tolerance, Value
from splitbrain.support.units import MILLISECOND

FEW_KEYS = FEW_CLIENTS = 8
CACHE_NS = 100 * MILLISECOND
UNWRITTEN = ((0, 0), None)


class Ask(Message, frozen=True):
    op: int
    f: str
    key: str
    value: Value


class Answer(Message, frozen=True):
    op: int
    outcome: str
    value: Value = None


class Offer(Message, frozen=True):
    """The first round offers nothing, and learns the newest version. The second stores a version."""

    op: int
    round: int
    key: str
    version: tuple[tuple[int, int], Value]


class Stored(Message, frozen=True):
    op: int
    round: int
    version: tuple[tuple[int, int], Value]


class Server(Node):
    def __init__(self, names, trigger, reaction):
        self.names, self.trigger, self.reaction = names, trigger, reaction
        self.requests, self.versions, self.cache = {}, {}, {}

    def on_Ask(self, ctx, src, msg: Ask):
        if msg.f == "write" and self.is_triggered(src, msg.key):
            if self.reaction == "raise":
                raise OverflowError("the table is full")
            if self.reaction != "hang":
                ctx.send(src, Answer(msg.op, "fail" if self.reaction == "refuse" else "ok"))
        elif msg.f == "read" and msg.key in self.cache:
            ctx.send(src, Answer(msg.op, "ok", self.cache[msg.key]))
        elif msg.op > ctx.storage.get(f"last of {src}", -1):  # A duplicate must not write again.
            ctx.storage.put(f"last of {src}", msg.op)
            ctx.storage.sync()
            self.requests[msg.op] = src, msg, None
            self.broadcast(ctx, Offer(msg.op, 1, msg.key, UNWRITTEN))

    def on_Offer(self, ctx, src, msg: Offer):
        newest = max(ctx.storage.get(msg.key, UNWRITTEN), msg.version, key=timestamp)
        ctx.storage.put(msg.key, newest)
        ctx.storage.sync()
        ctx.send(src, Stored(msg.op, msg.round, newest))

    def on_Stored(self, ctx, src, msg: Stored):
        versions = self.versions.get((msg.op, msg.round), {})
        versions[src] = msg.version
        if (msg.op, msg.round) not in self.versions or 2 * len(versions) <= len(self.names):
            return
        del self.versions[msg.op, msg.round]
        client, request, value = self.requests.pop(msg.op)
        if msg.round == 1:
            version = max(versions.values(), key=timestamp)
            if request.f == "write":
                version = (timestamp(version)[0] + 1, msg.op), request.value
            self.requests[msg.op] = client, request, version[1]
            self.broadcast(ctx, Offer(msg.op, 2, request.key, version))
            return
        ctx.send(client, Answer(msg.op, "ok", value))
        if self.reaction == "cache" and request.f == "read":
            if not self.cache:
                ctx.set_timer("evict", CACHE_NS)
            self.cache[request.key] = value

    def on_timer_evict(self, ctx):
        self.cache.clear()

    def is_triggered(self, client, key):
        return {
            "keys": int(key[1:] or 0) >= FEW_KEYS,  # The keys are named x, y, z, k3, k4 and so on.
            "clients": int(client[1:]) >= FEW_CLIENTS,
            "servers": len(self.names) > 3,
        }.get(self.trigger, False)

    def broadcast(self, ctx, offer):
        self.versions[offer.op, offer.round] = {}
        for name in self.names:
            ctx.send(name, offer)


class Client(ClientNode):
    def __init__(self, names):
        self.names, self.op = names, None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send(ctx.random.choice(self.names), Ask(op.operation, op.f, op.key, op.input))
        ctx.set_timer("give_up", 300 * MILLISECOND)

    def on_timer_give_up(self, ctx):
        self.on_Answer(ctx, "", Answer(self.op.operation, "info"))

    def on_Answer(self, ctx, src, msg: Answer):
        if self.op and msg.op == self.op.operation:
            op, self.op = self.op, None
            ctx.cancel_timer("give_up")
            ctx.complete(op, msg.outcome, msg.value if op.f == "read" else None)


def timestamp(version):
    return version[0]


def declare(trigger, reaction, servers=3):
    def deploy(count, bug):
        names = [f"s{number}" for number in range(1, count + 1)]
        server = partial(Server, names, trigger, reaction)
        return Deployment(dict.fromkeys(names, server), dict.fromkeys(names, "server"), partial(Client, names))

    return System(
        name="quorum",
        summary="a quorum register",
        deploy=deploy,
        workloads=("read_write",),
        servers=servers,
        fault_model=FaultModel({"server": Tolerance(kill=1, pause=1)}, liveness="3s", note="", failover="100ms"),
    )
