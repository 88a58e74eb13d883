"""Single-decree agreement across restarts."""

from dataclasses import replace

from clusters.cluster import Cluster

from splitbrain.systems.paxos.agreement import Agreement
from splitbrain.systems.raft import system

PEERS = ("s1", "s2", "s3")


class Proposes(Agreement):
    """Proposes its epoch in instance 0 after each start. Later it is done with it, and tells the others."""

    def start(self, ctx):
        super().start(ctx)
        self.begin(ctx, 0, ctx.epoch)
        ctx.set_timer("done", 1_000_000_000)

    def on_timer_done(self, ctx):
        self.done(ctx, 0)
        self.begin(ctx, 1 + PEERS.index(ctx.id), "next")


def test_a_forgotten_instance_is_not_decided_again_after_a_restart():
    deployment = replace(system.deploy(3, None), servers=dict.fromkeys(PEERS, lambda: Proposes(PEERS)))
    cluster = Cluster(replace(system, deploy=lambda *_: deployment, monitors=()), settle=2000)
    assert [cluster.sim.nodes[name].min for name in PEERS] == [1, 1, 1]
    cluster.inject("kill", "s3")
    cluster.undo(cluster.inject("kill", "s1,s2"))
    cluster.run(900)
    assert [cluster.sim.nodes[name].decided.get(0) for name in PEERS[:2]] == [None, None]
