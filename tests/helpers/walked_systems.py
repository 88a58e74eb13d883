"""Variants of the bundled Raft store, for the tests of walks."""

from dataclasses import replace
from functools import partial

from splitbrain import Broken, Knob, Tolerance
from splitbrain.systems.key_value import KeyValueClient
from splitbrain.systems.raft.server import Server
from splitbrain.systems.raft.system import system as raft

MANY_RESTARTS = 4
RESTARTED = []


class CrashingServer(Server):
    def start(self, ctx):
        assert ctx.epoch < MANY_RESTARTS
        super().start(ctx)


class SharingServer(Server):
    def start(self, ctx):
        if ctx.epoch == MANY_RESTARTS and not RESTARTED:
            RESTARTED.append(ctx.id)
        super().start(ctx)


class RolelessServer(Server):
    def role(self):
        return ""


class ImpatientClient(KeyValueClient):
    def on_invoke(self, ctx, op):
        if op.operation % 5 == 4:
            ctx.complete(op, "fail", error="busy")
            return
        super().on_invoke(ctx, op)
        ctx.set_timer("give_up", 300_000_000)
        self.latest = op

    def on_timer_give_up(self, ctx):
        ctx.complete(self.latest, "info")


class SilentClient(KeyValueClient):
    def on_invoke(self, ctx, op):
        pass


class FewElections:
    name = "few-elections"
    initial = None
    events = frozenset([str])

    def observe(self, state, event, node, node_id):
        return Broken("too many terms") if node.replica.term > 10 else None


def _with_nodes(server=Server, client=KeyValueClient):
    def deploy(servers, bug):
        deployment = raft.deploy(servers, bug)
        names = tuple(deployment.servers)
        return replace(deployment, servers=dict.fromkeys(names, partial(server, names)), client=partial(client, names))

    return replace(raft, deploy=deploy, monitors=(), servers=3)


def _with_model(**fields):
    return replace(raft, fault_model=replace(raft.fault_model, **fields))


crashing = _with_nodes(CrashingServer)
sharing = _with_nodes(SharingServer)
roleless = _with_nodes(RolelessServer)
impatient = _with_nodes(client=ImpatientClient)
silent = _with_nodes(client=SilentClient)
monitored = replace(raft, monitors=(FewElections(),))
with_limit = replace(
    raft,
    deploy=lambda servers, bug, limit, unused: (crashing if limit < 100 else raft).deploy(servers, bug),
    knobs={"limit": Knob(default=100, low=1, high=100), "unused": Knob(default=1, low=1, high=100)},
)
over_tcp = _with_model(fifo=True, reliable=True, liveness=None, failover=None)
one_at_a_time = _with_model(groups={"server": Tolerance(kill=1, pause=1)})
