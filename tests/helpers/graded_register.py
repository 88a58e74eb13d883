"""A register on one server, with a bug for each way in which a run can fail to pass."""

from dataclasses import replace
from functools import partial

from splitbrain import (
    ANY,
    Broken,
    ClientNode,
    Deployment,
    FaultModel,
    Message,
    Model,
    Node,
    System,
    Tolerance,
    linearizable,
)
from splitbrain.bench.workloads.register import READ_WRITE

HEALTHY = 8
"""The number of requests after which most bugs begin."""


class Request(Message, frozen=True):
    operation: int
    key: str
    value: int | None


class Reply(Message, frozen=True):
    operation: int
    value: int | None


class Register(Node):
    def __init__(self, bug):
        self.bug, self.requests = bug, 0

    def shows(self, bug):
        return self.bug == bug and self.requests > HEALTHY

    def on_Request(self, ctx, src, msg: Request):
        self.requests += 1
        is_write = msg.value is not None
        if self.shows("divides"):
            self.requests //= 0
        if self.bug == "silent" or (self.bug == "read-only" and is_write) or (self.bug == "lives-once" and ctx.epoch):
            return
        if is_write and not self.shows("forgets") and not ctx.storage.get(f"applied/{msg.operation}"):
            ctx.storage.put(f"applied/{msg.operation}", True)
            ctx.storage.put(msg.key, msg.value)
            ctx.storage.sync()
        ctx.send(src, Reply(msg.operation, None if is_write else ctx.storage.get(msg.key)))


class Caller(ClientNode):
    waiting = None

    def on_invoke(self, ctx, op):
        self.waiting = op
        ctx.send("s1", Request(op.operation, str(op.key), op.input))

    def on_Reply(self, ctx, src, msg: Reply):
        if self.waiting and self.waiting.operation == msg.operation:
            ctx.complete(self.waiting, "ok", msg.value)
            self.waiting = None


class Quota:
    name, initial, events = "quota", None, frozenset({Request})

    def observe(self, state, event, node, node_id):
        return Broken("it is over its quota") if node.shows("greedy") else state


def _with_liveness(liveness):
    return System(
        name="graded_register",
        summary="a bug for each grade",
        deploy=lambda servers, bug: Deployment({"s1": partial(Register, bug)}, {"s1": "server"}, Caller),
        fault_model=FaultModel({"server": Tolerance(kill=1, pause=1)}, liveness, "clients ask once"),
        workloads=("read_write",),
        servers=1,
        monitors=(Quota(),),
        bugs={name: name for name in ("forgets", "greedy", "lives-once", "divides", "silent", "read-only")},
    )


system = _with_liveness(None)
live = _with_liveness("2s")

_ANYTHING = Model("anything", frozenset({"read", "write"}), None, lambda state, op: ((ANY, state),))
lenient = replace(READ_WRITE, name="lenient", checkers=(linearizable(_ANYTHING),))
mistyped = replace(READ_WRITE, name="mistyped", calls=lambda test, random: test.cliens)
