"""Systems that take their process with them with every third seed or so, for campaigns to survive."""

import os
import sys
from collections.abc import Callable

from splitbrain.histories.event import Invocation
from splitbrain.systems.node import ClientNode, Context, Node
from splitbrain.systems.system import Deployment, FaultModel, System


class Echo(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        ctx.complete(op, "ok", op.input)


def deadly(deed: Callable[[], None]) -> System:
    """A system whose server does this at its start, now and then."""

    class Deadly(Node):
        def start(self, ctx: Context) -> None:
            if ctx.random.random() < 0.3:
                deed()

    return System(
        name="deadly",
        summary="takes its process with it now and then",
        workloads=("ping",),
        deploy=lambda servers, bug: Deployment({"s1": Deadly}, {"s1": "server"}, Echo),
        fault_model=FaultModel({}, liveness=None, note=""),
        servers=1,
    )


def end() -> None:
    sys.stderr.write("panic: out of ideas\n")
    sys.stderr.flush()
    os._exit(7)


def eat() -> None:
    eaten = []
    while True:
        eaten.append(bytearray(1 << 20))
        sum(range(50_000))  # slowly, so that the machine is left some


def hang() -> None:
    while True:
        pass


ends, eats, hangs = deadly(end), deadly(eat), deadly(hang)
