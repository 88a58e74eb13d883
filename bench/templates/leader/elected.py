"""A store that elects a leader as Raft does, but replicates its whole state."""

from functools import partial
from typing import cast

import splitbrain
from splitbrain import ClientNode, Context, Invocation, Message, Node, Value

MILLISECOND = 1_000_000  # nodes measure time in nanoseconds
LOCAL_READS = splitbrain.Bug("local-reads", "An isolated leader keeps serving reads.")

type Version = tuple[int, int]  # the leader's term, and a counter


class Request(Message, frozen=True):
    op: int
    f: str
    key: str
    value: Value


class Reply(Message, frozen=True):
    op: int
    value: Value


class State(Message, frozen=True):
    version: Version = (0, 0)
    data: tuple[tuple[str, Value], ...] = ()
    applied: tuple[tuple[str, int], ...] = ()  # each client's latest write


class Ack(Message, frozen=True):
    version: Version


class RequestVote(Message, frozen=True):
    term: int
    version: Version


class Vote(Message, frozen=True):
    term: int


class Server(Node):
    def __init__(self, names: list[str], bug: str | None) -> None:
        self.names = names
        self.majority = len(names) // 2 + 1
        self.reads_locally = bug == LOCAL_READS.name
        self.status = "follower"
        self.term = 0
        # Replies that wait for a majority, each with its client and the acks so far.
        self.pending: dict[Version, tuple[str, Reply, set[str]]] = {}

    def role(self) -> str:
        """Lets faults target the leader. Two servers may claim to lead at once."""
        return self.status

    def start(self, ctx: Context) -> None:
        self.state = cast(State, ctx.storage.get("state", State()))
        self.follow(ctx, cast(int, ctx.storage.get("term", 0)))

    def on_timer_election(self, ctx: Context) -> None:
        self.follow(ctx, self.term + 1)
        self.status, self.votes = "candidate", {ctx.id}
        self.broadcast(ctx, RequestVote(self.term, self.state.version))

    def on_RequestVote(self, ctx: Context, src: str, msg: RequestVote) -> None:
        if msg.term > self.term:  # at most one vote per term
            self.follow(ctx, msg.term)
            if msg.version >= self.state.version:
                ctx.send(src, Vote(msg.term))

    def on_Vote(self, ctx: Context, src: str, msg: Vote) -> None:
        if self.status != "candidate" or msg.term != self.term:
            return
        self.votes.add(src)
        if len(self.votes) >= self.majority:
            self.status = "leader"
            ctx.cancel_timer("election")
            self.on_timer_heartbeat(ctx)

    def on_timer_heartbeat(self, ctx: Context) -> None:
        self.replicate(ctx, dict(self.state.data), dict(self.state.applied))
        ctx.set_timer("heartbeat", 40 * MILLISECOND)

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if self.status != "leader":
            return
        data, applied = dict(self.state.data), dict(self.state.applied)
        if msg.f == "read" and self.reads_locally:
            ctx.send(src, Reply(msg.op, data.get(msg.key)))
            return
        if msg.f == "write" and msg.op > applied.get(src, -1):
            data[msg.key], applied[src] = msg.value, msg.op
        self.replicate(ctx, data, applied)
        reply = Reply(msg.op, data.get(msg.key))
        self.pending[self.state.version] = (src, reply, {ctx.id})

    def on_State(self, ctx: Context, src: str, msg: State) -> None:
        if msg.version[0] >= self.term and msg.version > self.state.version:
            self.state = msg
            self.follow(ctx, msg.version[0])
            ctx.send(src, Ack(msg.version))

    def on_Ack(self, ctx: Context, src: str, msg: Ack) -> None:
        if msg.version not in self.pending:
            return
        client, reply, acks = self.pending[msg.version]
        acks.add(src)
        if len(acks) >= self.majority:
            del self.pending[msg.version]
            ctx.send(client, reply)

    def follow(self, ctx: Context, term: int) -> None:
        self.term, self.status, self.pending = term, "follower", {}
        self.save(ctx)
        ctx.cancel_timer("heartbeat")
        ctx.set_timer("election", ctx.random.randint(100, 200) * MILLISECOND)

    def replicate(
        self, ctx: Context, data: dict[str, Value], applied: dict[str, int]
    ) -> None:
        version = (self.term, self.state.version[1] + 1)
        self.state = State(version, tuple(data.items()), tuple(applied.items()))
        self.save(ctx)
        self.broadcast(ctx, self.state)

    def save(self, ctx: Context) -> None:
        ctx.storage.put("term", self.term)
        ctx.storage.put("state", self.state)
        ctx.storage.sync()

    def broadcast(self, ctx: Context, message: Message) -> None:
        for name in self.names:
            if name != ctx.id:
                ctx.send(name, message)


class Client(ClientNode):
    def __init__(self, names: list[str]) -> None:
        self.names = names
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx: Context) -> None:
        op = self.op
        assert op is not None
        for name in self.names:  # only a leader responds
            ctx.send(name, Request(op.operation, op.f, str(op.key), op.input))
        ctx.set_timer("retry", 50 * MILLISECOND)

    def on_Reply(self, ctx: Context, src: str, msg: Reply) -> None:
        if self.op and msg.op == self.op.operation:
            ctx.cancel_timer("retry")
            ctx.complete(self.op, "ok", msg.value if self.op.f == "read" else None)


def deploy(servers: int, bug: str | None) -> splitbrain.Deployment:
    names = [f"s{number}" for number in range(1, servers + 1)]
    return splitbrain.Deployment(
        servers=dict.fromkeys(names, partial(Server, names, bug)),
        groups=dict.fromkeys(names, "server"),
        client=partial(Client, names),
    )


system = splitbrain.System(
    name="elected",
    summary="a key-value store with an elected leader",
    deploy=deploy,
    workloads=("read_write",),
    bugs={LOCAL_READS.name: LOCAL_READS},
    fault_model=splitbrain.FaultModel(
        groups={"server": splitbrain.Tolerance(kill=1, pause=1)},
        liveness=10_000 * MILLISECOND,
        note="disks are never lost",
        leaders=True,  # the default faults target the leader
        failover=500 * MILLISECOND,  # the longest time that an election takes
    ),
)
