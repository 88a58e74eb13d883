"""Registers on a quorum of three servers (Attiya, Bar-Noy and Dolev 1995), but reads do not write their value back."""

from splitbrain import ClientNode, Context, Deployment, FaultModel, Invocation, Message, Node, System, Tolerance

SERVERS = ("s1", "s2", "s3")
Stamp = tuple[int, str]


class Get(Message, frozen=True):
    operation: int
    key: str


class Got(Message, frozen=True):
    operation: int
    stamp: Stamp
    value: int | None


class Set(Message, frozen=True):
    operation: int
    key: str
    stamp: Stamp
    value: int


class Stored(Message, frozen=True):
    operation: int


class Server(Node):
    def __init__(self) -> None:
        self.data: dict[str, tuple[Stamp, int]] = {}

    def on_Get(self, ctx: Context, src: str, msg: Get) -> None:
        stamp, value = self.data.get(msg.key, ((0, ""), None))
        ctx.send(src, Got(msg.operation, stamp, value))

    def on_Set(self, ctx: Context, src: str, msg: Set) -> None:
        new = (msg.stamp, msg.value)
        self.data[msg.key] = max(new, self.data.get(msg.key, new))
        ctx.send(src, Stored(msg.operation))


class Client(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.op = op
        self.got: dict[str, Got] = {}
        self.stored: set[str] = set()
        for server in SERVERS:
            ctx.send(server, Get(op.operation, str(op.key)))

    def on_Got(self, ctx: Context, src: str, msg: Got) -> None:
        if msg.operation != self.op.operation or len(self.got) == 2:
            return
        self.got[src] = msg
        newest = max(self.got.values(), key=lambda each: each.stamp)
        if len(self.got) == 2 and isinstance(self.op.input, int):
            for server in SERVERS:
                ctx.send(server, Set(msg.operation, str(self.op.key), (newest.stamp[0] + 1, ctx.id), self.op.input))
        elif len(self.got) == 2:
            ctx.complete(
                self.op, "ok" if self.op.f == "read" else "fail", newest.value if self.op.f == "read" else None
            )

    def on_Stored(self, ctx: Context, src: str, msg: Stored) -> None:
        if msg.operation == self.op.operation and len(self.stored) < 2:
            self.stored.add(src)
            if len(self.stored) == 2:
                ctx.complete(self.op, "ok")


system = System(
    name="quorum_register",
    summary="registers on a quorum",
    deploy=lambda *_: Deployment(
        dict.fromkeys(SERVERS, Server), groups=dict.fromkeys(SERVERS, "server"), client=Client
    ),
    fault_model=FaultModel({"server": Tolerance(pause=1)}, liveness=None, note="clients ask once"),
    workloads=("register",),
)
