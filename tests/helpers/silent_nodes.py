"""Python nodes that stop serving. Without a bug, each system is correct.

single      registers and a queue on one durable server
replicated  registers on a majority (Attiya, Bar-Noy and Dolev 1995), which must include s1 until a failover
sharded     the same servers, but each key is on only one of them, or with `three_copies` on three of five
"""

from dataclasses import replace
from functools import partial

import durable_nodes

from splitbrain import SECOND, Bug, ClientNode, Deployment, FaultModel, Message, Node, System, Tolerance, Value

BOUND = 3 * SECOND
SILENCE_BEGINS = SECOND
SILENCES = {"brief-silence": 5 * SECOND // 2, "long-silence": 9 * SECOND}
REQUESTS_UNTIL_DEADLOCK = 20
RETRY_INTERVAL = HEARTBEAT_INTERVAL = SECOND // 5


class Single(durable_nodes.Server):
    def start(self, ctx):
        super().start(ctx)
        self.executed = 0

    def on_Ask(self, ctx, src, ask: durable_nodes.Ask):
        is_first_start = ctx.epoch == 0
        is_due = self.executed == REQUESTS_UNTIL_DEADLOCK
        assert not (self.bug == "crash" and is_due), "out of buffers"
        if self.bug == "deadlock" and is_first_start and is_due:
            ctx.log("deadlocked")
        elif (
            self.bug == "no-writes" and is_first_start and ask.f == "write" and self.executed >= REQUESTS_UNTIL_DEADLOCK
        ):
            ctx.log("cannot extend the log")
        elif self.bug == "locked-key" and is_first_start and (ask.f, ask.key) == ("write", "k7"):
            ctx.log("the key is locked")
        elif self.bug == "no-restart" and not is_first_start:
            ctx.log("cannot read the log")
        elif not 0 < ctx.now - SILENCE_BEGINS < SILENCES.get(self.bug, 0):
            super().on_Ask(ctx, src, ask)

    def execute(self, ctx, ask):
        self.executed += 1
        return super().execute(ctx, ask)


class SingleClient(durable_nodes.Client):
    def on_timer_retry(self, ctx):
        super().on_timer_retry(ctx)
        ctx.set_timer("retry", RETRY_INTERVAL)


class Version(Message, frozen=True):
    stamp: tuple[int, int] = (0, 0)
    value: Value = None


class Offer(Message, frozen=True):
    round: tuple[int, int]
    key: str
    version: Version


class Newest(Message, frozen=True):
    round: tuple[int, int]
    version: Version
    leads: bool


class Heartbeat(Message, frozen=True):
    pass


class Replica(Node):
    def __init__(self, bug, followers):
        self.bug, self.followers = bug, followers

    def start(self, ctx):
        self.is_leader, self.heard_at = ctx.id == "s1", ctx.now
        if self.is_leader:
            self.on_timer_heartbeat(ctx)

    def role(self):
        return "leader" if self.is_leader else "follower"

    def on_timer_heartbeat(self, ctx):
        for follower in self.followers:
            ctx.send(follower, Heartbeat())
        ctx.set_timer("heartbeat", HEARTBEAT_INTERVAL)

    def on_Heartbeat(self, ctx, src, heartbeat: Heartbeat):
        self.heard_at = ctx.now

    def on_Offer(self, ctx, src, offer: Offer):
        if self.bug == "stuck-replica" and ctx.id == "s3" and ctx.epoch > 0:
            return
        newest = ctx.storage.get(offer.key, Version())
        if offer.version.stamp > newest.stamp:
            ctx.storage.put(offer.key, newest := offer.version)
        ctx.storage.sync()
        failover = 10 * SECOND if self.bug == "slow-failover" else SECOND // 2
        ctx.send(src, Newest(offer.round, newest, self.is_leader or ctx.now - self.heard_at > failover))


class QuorumClient(ClientNode):
    def __init__(self, servers, copies):
        self.servers, self.copies = servers, copies or len(servers)
        self.offer = None

    def on_invoke(self, ctx, op):
        self.op = op
        first = ord(op.key[-1]) % len(self.servers)
        self.owners = (2 * self.servers)[first : first + self.copies]
        self.begin_round(ctx, 1, Version())

    def begin_round(self, ctx, number, version):
        self.offer, self.versions = Offer((self.op.operation, number), self.op.key, version), {}
        self.needs_leader = self.copies == len(self.servers)
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx):
        for server in self.owners:
            ctx.send(server, self.offer)
        ctx.set_timer("retry", RETRY_INTERVAL)

    def on_Newest(self, ctx, src, response: Newest):
        if self.offer is None or response.round != self.offer.round:
            return
        self.versions[src] = response.version
        self.needs_leader &= not response.leads
        if self.needs_leader or 2 * len(self.versions) <= len(self.owners):
            return
        op, newest = self.op, max(self.versions.values(), key=lambda version: version.stamp)
        if response.round[1] == 1:
            written = Version((newest.stamp[0] + 1, op.operation), op.input)
            self.begin_round(ctx, 2, newest if op.f == "read" else written)
            return
        ctx.cancel_timer("retry")
        ctx.complete(op, "ok", self.offer.version.value if op.f == "read" else None)
        self.offer = None


def deploy_single(servers, bug):
    return Deployment({"s1": partial(Single, bug)}, {"s1": "server"}, partial(SingleClient, ["s1"]))


def deploy_replicas(servers, bug, copies=None):
    names = [f"s{number + 1}" for number in range(servers)]
    nodes = dict.fromkeys(names, partial(Replica, bug, names[1:]))
    return Deployment(nodes, dict.fromkeys(names, "server"), partial(QuorumClient, names, copies))


def model(failover=None, liveness=BOUND, **tolerance):
    return FaultModel({"server": Tolerance(**tolerance)}, liveness=liveness, note="", failover=failover)


single = System(
    name="single",
    summary="one durable server",
    deploy=deploy_single,
    servers=1,
    workloads=("read_write", "queue"),
    bugs={name: Bug(name, name) for name in (*SILENCES, "deadlock", "no-restart", "no-writes", "locked-key", "crash")},
    fault_model=model(kill=1, pause=1),
)
replicated = System(
    name="replicated",
    summary="registers on a majority",
    deploy=deploy_replicas,
    servers=3,
    workloads=("read_write",),
    bugs={name: Bug(name, name) for name in ("stuck-replica", "slow-failover")},
    fault_model=model(kill=1, pause=1),
)
sharded = replace(replicated, name="sharded", deploy=partial(deploy_replicas, copies=1))
three_copies = replace(
    sharded, servers=5, deploy=partial(deploy_replicas, copies=3), fault_model=model(kill=2, pause=2)
)
with_failover = replace(replicated, fault_model=model("1s", "15s", kill=1, pause=1))

TOLERANCES = {
    "only_pauses": {"pause": 1},
    "only_kills": {"kill": 1, "cut": False},
    "only_partitions": {},
    "two_of_five": {"kill": 2, "pause": 2, "away": 2},
    "fewer_pauses": {"kill": 2, "pause": 1},
    "fewer_kills": {"kill": 1, "pause": 2, "away": 2},
    "one_crash": {"kill": 2, "pause": 1, "crash": 1},
}
"""Each is also the name of a system with five servers."""
for name, tolerance in TOLERANCES.items():
    globals()[name] = replace(replicated, servers=5, fault_model=model("1s", **tolerance))
