"""Runs a workload against a store of stores.py. One simulated server hosts all of the store's replicas."""

from functools import partial
from unittest.mock import patch

from splitbrain import ClientNode, Deployment, Fault, FaultModel, Message, Node, System, Tolerance, Value, run

from ..specifications.specification import Call
from .stores import CLIENTS, NO_RESPONSE, OPERATIONS, SERVERS

KILL = Fault(family="kill", on="s3", at="100ms", lasts="1s")
"""It hits an idle server. Otherwise operations would time out, and their unknown outcomes could explain a defect."""


def run_against(make_store, workload, seed, **options):
    """Return the result of a run, and whether the store's defect occurred in it."""
    result, store = run_with_store(make_store, workload, seed, **options)
    return result, store is not None and store.has_defect


def run_with_store(make_store, workload, seed, **options):
    """Return the result of a run, and its store. That is None if it got no request."""
    observer = StoreObserver()

    def deploy(servers, bug):
        nodes = dict.fromkeys(SERVERS, Node) | {"s1": partial(Server, make_store)}
        return Deployment(nodes, dict.fromkeys(SERVERS, "server"), Client)

    model = FaultModel({"server": Tolerance(kill=1)}, liveness="5s", note="")
    system = System(
        name="store",
        summary="",
        deploy=deploy,
        fault_model=model,
        workloads=(workload,),
        servers=len(SERVERS),
        monitors=(observer,),
    )
    options = {"faults": KILL, "operations": OPERATIONS, "clients": CLIENTS, "timeout": "1s"} | options
    with patch.dict(globals(), system=system):  # A test refers to its system by name.
        result = run(f"{__name__}:system", workload=workload, seed=seed, **options)
    return result, observer.store


class Request(Message, frozen=True):
    id: int
    process: int
    f: str
    key: Value
    input: Value
    time: int


class Response(Message, frozen=True):
    id: int
    outcome: str
    output: Value


class StoreObserver:
    """A monitor that reports no violation, and so leaves the verdict to the workload."""

    name = "defect"
    initial = None
    events = frozenset({Request})
    store = None

    def observe(self, state, event, node, node_id):
        self.store = node.store


class Server(Node):
    def __init__(self, make_store):
        self.store = make_store()

    def on_Request(self, ctx, src, msg: Request):
        response = self.store.respond(Call(msg.id, msg.process, msg.f, msg.key, msg.input, start=msg.time))
        if response is not NO_RESPONSE:
            ctx.send(src, Response(msg.id, *response))


class Client(ClientNode):
    op = None

    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Request(op.operation, op.process, op.f, op.key, op.input, op.time))

    def on_Response(self, ctx, src, msg: Response):
        if self.op is not None and msg.id == self.op.operation:
            ctx.complete(self.op, msg.outcome, msg.output)
