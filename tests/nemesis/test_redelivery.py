"""`old-messages` with a `delay` delivers lost messages across a partition, and lets only their responses back."""

from dataclasses import replace

import pytest
from clusters.cluster import MS, Cluster

from splitbrain import Context, Message, Node, Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.systems.raft import system


class Question(Message):
    pass


class Response(Message):
    pass


class Chatter(Message):
    pass


class Peer(Node):
    """s1 sends one question after a sync. s2 responds, and also sends other messages all the time."""

    def __init__(self):
        self.received = set()

    def start(self, ctx):
        ctx.set_timer("ask" if ctx.id == "s1" else "chat", 10 * MS)

    def on_timer_ask(self, ctx):
        ctx.storage.put("asked", True)
        ctx.storage.sync()
        ctx.send("s2", Question())

    def on_timer_chat(self, ctx):
        ctx.send("s1", Chatter())
        ctx.set_timer("chat", 10 * MS)

    def on_Question(self, ctx: Context, src: str, msg: Question):
        self.received.add(Question)
        ctx.send(src, Response())

    def on_Response(self, ctx: Context, src: str, msg: Response):
        self.received.add(Response)

    def on_Chatter(self, ctx: Context, src: str, msg: Chatter):
        self.received.add(Chatter)


def partitioned(**promises):
    deployment = replace(system.deploy(2, None), servers={"s1": Peer, "s2": Peer})
    model = replace(system.fault_model, **promises)
    cluster = Cluster(replace(system, deploy=lambda *_: deployment, monitors=(), fault_model=model), settle=1)
    cluster.inject("partition", "s1", shape="isolate")
    cluster.inject("old-messages", "all", rate=1.0, delay=50 * MS, type="Question")
    return cluster


def test_a_lost_message_and_its_response_cross_the_partition():
    cluster = partitioned()
    cluster.run(200)
    assert [cluster.sim.nodes[name].received for name in ("s1", "s2")] == [{Response}, {Question}]


def test_a_message_that_never_left_its_sender_is_not_delivered():
    cluster = partitioned()
    cluster.run(9.05)  # The sync has begun.
    cluster.inject("kill", "s1")
    cluster.run(200)
    assert not cluster.sim.nodes["s2"].received


@pytest.mark.parametrize("promise", ["fifo", "reliable"])
def test_the_fault_model_can_forbid_redelivery(promise):
    cluster = partitioned(**{promise: True})
    cluster.run(200)
    assert not cluster.sim.nodes["s2"].received


@pytest.mark.parametrize("faults", ["swarm", "old-messages,partition"])
def test_the_planner_schedules_redelivery(faults):
    plans = (plan_of(setup_of(Test("paxos", seed=seed, faults=faults))) for seed in range(60))
    assert any(each.family == "old-messages" and each.delay for plan in plans for each in plan.faults)
