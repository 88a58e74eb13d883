"""Two single-server systems whose `BUILD` line test_fixes.py edits.

counter  issues increasing numbers, and forgets to sync them
shelf    has room for six keys, and evicts one for a seventh

The builds are `buggy` and `fixed`, and three fake fixes that misbehave after a restart: `garbled` responds with text on
which the model raises TypeError, `dead` never responds, and `refusing` refuses every request.
"""

from splitbrain import (
    ANY,
    Calls,
    ClientNode,
    Deployment,
    FaultModel,
    Message,
    Model,
    Node,
    Repeat,
    Request,
    System,
    Tolerance,
    Value,
    Workload,
    linearizable,
)

BUILD = "buggy"
CAPACITY = 6
RETRY_NS = 50_000_000


class Call(Message, frozen=True):
    operation: int
    f: str
    key: Value
    value: Value


class Result(Message, frozen=True):
    operation: int
    outcome: str
    value: Value = None


class Client(ClientNode):
    pending = None

    def on_invoke(self, ctx, op):
        self.pending = op
        self.on_timer_retry(ctx)

    def on_timer_retry(self, ctx):
        op = self.pending
        ctx.send("s1", Call(op.operation, op.f, op.key, op.input))
        ctx.set_timer("retry", RETRY_NS)

    def on_Result(self, ctx, src, msg: Result):
        if self.pending is not None and msg.operation == self.pending.operation:
            ctx.cancel_timer("retry")
            ctx.complete(self.pending, msg.outcome, msg.value)
            self.pending = None


class Counter(Node):
    def start(self, ctx):
        self.behavior = BUILD if ctx.storage.get("has_run", False) else "first life"
        ctx.storage.put("has_run", True)
        ctx.storage.sync()

    def on_Call(self, ctx, src, msg: Call):
        if self.behavior == "refusing":
            ctx.send(src, Result(msg.operation, "fail"))
        elif self.behavior != "dead":
            number = ctx.storage.get("number", 0) + 1
            ctx.storage.put("number", number)
            if BUILD != "buggy":
                ctx.storage.sync()
            ctx.send(src, Result(msg.operation, "ok", "many" if self.behavior == "garbled" else number))


class Shelf(Node):
    def on_Call(self, ctx, src, msg: Call):
        result = ctx.storage.get(src, Result(-1, "fail"))
        if msg.operation > result.operation:  # Otherwise this is a retry.
            result = self.apply(ctx, msg)
            ctx.storage.put(src, result)
        ctx.storage.sync()
        ctx.send(src, result)

    def apply(self, ctx, call):
        items = dict(ctx.storage.get("items", ()))
        if call.f == "read":
            return Result(call.operation, "ok", items.get(call.key))
        if call.key not in items and len(items) == CAPACITY:
            if BUILD == "fixed":
                return Result(call.operation, "fail")
            items.popitem()
        ctx.storage.put("items", tuple((items | {call.key: call.value}).items()))
        return Result(call.operation, "ok")


def step(highest, operation):
    if operation.output is None:
        return [(ANY, highest)]
    return [(ANY, operation.output)] if operation.output > highest else []


def take():
    return Request("take", key="numbers")


def deploy_shelf(servers, bug):
    """Some walks of the search choose more keys."""
    names = [f"s{number}" for number in range(1, servers + 1)]
    return Deployment(dict.fromkeys(names, Shelf), dict.fromkeys(names, "server"), Client)


numbers = Workload(
    name="numbers",
    summary="takes increasing numbers",
    calls=lambda test, random: Calls(faults=Repeat(take), probes=(take,)),
    checkers=(linearizable(Model("numbers", frozenset({"take"}), 0, step, beside=lambda op: op.output)),),
)
counter = System(
    name="counter",
    summary="issues increasing numbers",
    deploy=lambda servers, bug: Deployment({"s1": Counter}, {"s1": "server"}, Client),
    servers=1,
    workloads=("edited:numbers",),
    fault_model=FaultModel({"server": Tolerance(kill=1)}, liveness=None, note="the disk survives"),
)
shelf = System(
    name="shelf",
    summary="stores a few keys",
    deploy=deploy_shelf,
    workloads=("read_write",),
    fault_model=FaultModel({"server": Tolerance(kill=1, pause=1)}, liveness="1s", note="the disk survives"),
)
