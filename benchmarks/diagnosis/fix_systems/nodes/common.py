"""The messages, client and declaration that the small stores in this folder share."""

from functools import partial

from splitbrain import ClientNode, Deployment, FaultModel, Message, System, Tolerance, Value

MILLISECOND = 1_000_000
RETRY = 40 * MILLISECOND


class Request(Message, frozen=True):
    op: int
    f: str
    key: str
    value: Value


class Response(Message, frozen=True):
    op: int
    value: Value


class Client(ClientNode):
    """Sends each request to all the given servers until one responds."""

    def __init__(self, servers):
        self.servers = servers
        self.op = None

    def on_invoke(self, ctx, op):
        self.op = op
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx):
        for server in self.servers:
            ctx.send(server, Request(self.op.operation, self.op.f, str(self.op.key), self.op.input))
        ctx.set_timer("retry", RETRY)

    def on_Response(self, ctx, src, msg: Response):
        if self.op is not None and msg.op == self.op.operation:
            ctx.cancel_timer("retry")
            ctx.complete(self.op, "ok", msg.value)
            self.op = None


def execute(data, client, request):
    """Apply a request to `data` at most once. `data` also holds the number of each client's last write."""
    if request.f == "read":
        return Response(request.op, data.get(request.key))
    if request.op > data.get(client, -1):
        data.update({request.key: request.value, client: request.op})
    return Response(request.op, None)


def declare(name, nodes):
    """A register store with these node classes, by server name. One server at a time may be killed or paused."""

    def deploy(servers, bug):
        return Deployment(servers=nodes, groups=dict.fromkeys(nodes, "server"), client=partial(Client, tuple(nodes)))

    return System(
        name=name,
        summary="a small store with one bug",
        deploy=deploy,
        servers=len(nodes),
        workloads=("read_write",),
        fault_model=FaultModel(
            groups={"server": Tolerance(kill=1, pause=1)}, liveness=3000 * MILLISECOND, note="disks are never lost"
        ),
    )
