"""A key-value store on three replicas. Every operation needs a majority."""

from functools import partial
from typing import Any, cast

import splitbrain
from splitbrain import ClientNode, Context, Invocation, Message, Node, Value

MILLISECOND = 1_000_000  # nodes measure time in nanoseconds


class Entry(Message, frozen=True):
    version: tuple[int, int] = (0, 0)  # a counter, and an operation id to break ties
    value: Value = None


class Get(Message, frozen=True):
    op: int
    key: str


class GetOk(Message, frozen=True):
    op: int
    entry: Entry


class Put(Message, frozen=True):
    op: int
    key: str
    entry: Entry


class PutOk(Message, frozen=True):
    op: int


class Replica(Node):
    def start(self, ctx: Context) -> None:
        keys = ctx.storage.keys()
        self.data = {key: cast(Entry, ctx.storage.get(key)) for key in keys}

    def on_Get(self, ctx: Context, src: str, msg: Get) -> None:
        ctx.send(src, GetOk(msg.op, self.data.get(msg.key, Entry())))

    def on_Put(self, ctx: Context, src: str, msg: Put) -> None:
        if msg.entry.version > self.data.get(msg.key, Entry()).version:
            self.data[msg.key] = msg.entry
            ctx.storage.put(msg.key, msg.entry)
        ctx.storage.sync()
        ctx.send(src, PutOk(msg.op))


class Client(ClientNode):
    def __init__(self, replicas: list[str]) -> None:
        self.replicas = replicas
        self.majority = len(replicas) // 2 + 1
        self.request: Get | Put | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        self.entries: dict[str, Entry] = {}
        self.acks: set[str] = set()
        self.broadcast(ctx, Get(op.operation, str(op.key)))

    def on_GetOk(self, ctx: Context, src: str, msg: GetOk) -> None:
        if not isinstance(self.request, Get) or msg.op != self.request.op:
            return  # a late response
        self.entries[src] = msg.entry
        if len(self.entries) < self.majority:
            return
        entry = max(self.entries.values(), key=lambda each: each.version)
        if self.op.f == "write":
            entry = Entry((entry.version[0] + 1, msg.op), self.op.input)
        self.broadcast(ctx, Put(msg.op, self.request.key, entry))

    def on_PutOk(self, ctx: Context, src: str, msg: PutOk) -> None:
        if not isinstance(self.request, Put) or msg.op != self.request.op:
            return
        self.acks.add(src)
        if len(self.acks) == self.majority:
            self.finish(ctx, self.request.entry)

    def on_timer_retry(self, ctx: Context) -> None:
        assert self.request is not None
        self.broadcast(ctx, self.request)

    def broadcast(self, ctx: Context, request: Get | Put) -> None:
        self.request = request
        for replica in self.replicas:
            ctx.send(replica, request)
        ctx.set_timer("retry", 50 * MILLISECOND)

    def finish(self, ctx: Context, entry: Entry) -> None:
        self.request = None
        ctx.cancel_timer("retry")
        ctx.complete(self.op, "ok", entry.value if self.op.f == "read" else None)


class MonotonicVersions:
    """A running replica never replaces an entry with an older one."""

    name = "monotonic-versions"
    events: frozenset[type] = frozenset({Put, str})  # str selects starts and timers
    initial: Any = {}  # each replica's data after its previous event

    def observe(self, state: Any, event: Any, node: Replica, node_id: str) -> Any:
        if isinstance(event, Put):
            before = state[node_id].get(event.key, Entry()).version
            after = node.data.get(event.key, Entry()).version
            if after < before:
                message = f"{node_id} went from version {before} back to {after}"
                return splitbrain.Broken(message, reason="rollback")
        return {**state, node_id: dict(node.data)}


def deploy(servers: int, bug: str | None) -> splitbrain.Deployment:
    names = [f"s{number}" for number in range(1, servers + 1)]
    return splitbrain.Deployment(
        servers=dict.fromkeys(names, Replica),
        groups=dict.fromkeys(names, "replica"),
        client=partial(Client, names),
    )


system = splitbrain.System(
    name="quorum",
    summary="a key-value store with majority quorums",
    deploy=deploy,
    servers=3,
    workloads=("read_write",),
    monitors=(MonotonicVersions(),),
    fault_model=splitbrain.FaultModel(
        groups={"replica": splitbrain.Tolerance(kill=1, pause=1)},
        liveness=1000 * MILLISECOND,
        note="disks are never lost",
    ),
)
