"""A register that ignores every third write. Tests can give its server extra state, or a breakpoint."""

import os

from splitbrain import ClientNode, Deployment, FaultModel, Message, Node, System, Tolerance, Value


def extra_state():
    return None


class Request(Message, frozen=True):
    key: str
    value: Value


class Reply(Message, frozen=True):
    value: Value


class Server(Node):
    def start(self, ctx):
        self.data, self.writes = {}, 0

    def on_Request(self, ctx, src, msg: Request):
        self.extra = extra_state()
        if msg.value is None:
            ctx.send(src, Reply(self.data.get(msg.key)))
            return
        self.writes += 1
        if self.writes == 1 and "STOP_IN_HANDLER" in os.environ:
            breakpoint()
        if self.writes % 3:
            self.data[msg.key] = msg.value
        ctx.send(src, Reply(None))


class Client(ClientNode):
    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Request(op.key, op.input))

    def on_Reply(self, ctx, src, msg: Reply):
        ctx.complete(self.op, "ok", msg.value)


def deploy(servers, bug):
    return Deployment(servers={"s1": Server}, groups={"s1": "server"}, client=Client)


system = System(
    name="forgetful",
    summary="a register that ignores writes",
    deploy=deploy,
    servers=1,
    workloads=("read_write",),
    fault_model=FaultModel(groups={"server": Tolerance()}, liveness=None, note=""),
)
