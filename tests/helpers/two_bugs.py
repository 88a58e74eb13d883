"""A register with two bugs in one function: one after a restart, and one if its first request is a read.

The environment variable BUGS names the active ones, and says whether they `crash` or break an `invariant`.
"""

import os

from splitbrain import Broken, ClientNode, Deployment, FaultModel, Message, Node, System, Tolerance


class Ask(Message, frozen=True):
    operation: int
    key: str
    value: int | None


class Reply(Message, frozen=True):
    operation: int
    output: int | None


class Server(Node):
    served = 0
    complaint = ""

    def on_Ask(self, ctx, src, msg: Ask):
        if ctx.storage.get(f"done {msg.operation}"):
            return
        self.served += 1
        total = (ctx.storage.get("total") or 0) + 1
        self.check(has_restarted=self.served != total, is_early=total == 1 and msg.value is None)
        ctx.storage.put("total", total)
        ctx.storage.put(f"done {msg.operation}", True)
        if msg.value is not None:
            ctx.storage.put(msg.key, msg.value)
        ctx.storage.sync()
        ctx.send(src, Reply(operation=msg.operation, output=ctx.storage.get(msg.key) if msg.value is None else None))

    def check(self, has_restarted, is_early):
        bugs = os.environ["BUGS"].split()
        has_restarted &= "restart" in bugs
        is_early &= "early" in bugs
        if "crash" in bugs:
            assert not has_restarted
            assert not is_early
        self.complaint = "the count was lost in a restart" if has_restarted else "a read came too early" * is_early


class Client(ClientNode):
    op = None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Ask(operation=op.operation, key=str(op.key), value=op.input))

    def on_Reply(self, ctx, src, msg: Reply):
        if self.op and msg.operation == self.op.operation:
            ctx.complete(self.op, "ok", msg.output)


class Healthy:
    name, initial, events = "healthy", None, frozenset([Ask])

    def observe(self, state, event, node, node_id):
        return Broken(node.complaint) if node.complaint else state


system = System(
    name="two_bugs",
    summary="a register",
    deploy=lambda servers, bug: Deployment({"s1": Server}, groups={"s1": "server"}, client=Client),
    fault_model=FaultModel({"server": Tolerance(kill=1)}, liveness=None, note="clients ask once"),
    workloads=("read_write",),
    servers=1,
    monitors=(Healthy(),),
)
