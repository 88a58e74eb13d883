"""A register store whose compaction lies behind a threshold that short runs never reach."""

from dataclasses import replace
from functools import partial

from splitbrain import Bug, ClientNode, Context, Deployment, FaultModel, Invocation, Knob, Message, Node, System, Value


class Request(Message):
    f: str
    key: str
    value: Value


class Response(Message):
    value: Value


class Compact(Message):
    pass


class Log(Node):
    def __init__(self, loses_data: bool) -> None:
        self.loses_data = loses_data
        self.entries: list[tuple[str, Value]] = []

    def on_Compact(self, ctx: Context, src: str, msg: Compact) -> None:
        self.entries = [] if self.loses_data else list(dict(self.entries).items())


class Server(Node):
    def __init__(self, bug: str | None, compact_after: int) -> None:
        self.compact_after = compact_after
        self.log = Log(loses_data=bug == "loses-data")
        self.subnodes = {"log": self.log}

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        if msg.f == "write":
            self.log.entries.append((msg.key, msg.value))
            if len(self.log.entries) >= self.compact_after:
                ctx.sub("log").send(ctx.id, Compact())
        ctx.send(src, Response(dict(self.log.entries).get(msg.key) if msg.f == "read" else None))


class Client(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        ctx.send("s1", Request(op.f, str(op.key), op.input))

    def on_Response(self, ctx: Context, src: str, msg: Response) -> None:
        ctx.complete(self.op, "ok", msg.value)


def deploy(servers: int, bug: str | None, compact_after: int = 1000, unused: int = 0) -> Deployment:
    if bug == "refuses" and compact_after < 100:
        raise ValueError("too small")
    return Deployment({"s1": partial(Server, bug, compact_after)}, {"s1": "server"}, Client)


system = System(
    name="compacting",
    summary="registers in a log",
    deploy=deploy,
    fault_model=FaultModel({}, None, "no faults", fifo=True, reliable=True),
    workloads=("read_write",),
    servers=1,
    bugs={name: Bug(name, name) for name in ("loses-data", "refuses")},
    knobs={"compact_after": Knob(default=1000, low=1, high=1000), "unused": Knob(default=0, low=0, high=1000)},
)
without_knobs = replace(system, knobs={})
