"""Systems that go wrong in one way each, for the command line to name as `faulty_systems:<attribute>`."""

from collections.abc import Callable
from dataclasses import replace
from typing import ClassVar

from splitbrain.bench.definition.generators import Request
from splitbrain.bench.definition.workload import Calls
from splitbrain.bench.workloads.ping import WORKLOAD as PING
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.model import Model
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Operation
from splitbrain.systems.node import ClientNode, Context, Node
from splitbrain.systems.system import Broken, Deployment, FaultModel, System, Tolerance


class Echo(ClientNode):
    """Needs no server."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        ctx.complete(op, "ok", op.input)


class Silent(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        pass


class Tired(ClientNode):
    """Answers the first ten operations."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        if op.operation < 10:
            ctx.complete(op, "ok", op.input)


class Faulty(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise ZeroDivisionError


class Exits(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise SystemExit(0)


class Interrupted(ClientNode):
    """As if the user had pressed Ctrl-C."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise KeyboardInterrupt


class HalfACharacter(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        ctx.complete(op, "ok", "\ud800")


class Unwritable(ClientNode):
    """Says what no file can hold, as Python does of names of files that are no UTF-8."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        if op.operation == 5:
            raise OSError("no file caf\udce9")
        ctx.complete(op, "fail", error="caf\udce9")


class NumbersErrors(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        ctx.complete(op, "fail", error=5)  # type: ignore[arg-type]


class Hostile(ClientNode):
    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        ctx.complete(op, "ok", "\x1b[2J\r\n\u202e", "\x1b[2J")


class Chatty(Node):
    def start(self, ctx: Context) -> None:
        ctx.log("\ud800\x1b[2J")


class Sometimes(ClientNode):
    """Raises with some seeds."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        if ctx.random.random() < 0.03:
            raise KeyError("no luck")
        ctx.complete(op, "ok", op.input)


class FaultyServer(Node):
    def start(self, ctx: Context) -> None:
        raise ZeroDivisionError


class UnluckyServer(Node):
    def start(self, ctx: Context) -> None:
        if ctx.random.random() < 0.3:
            raise KeyError("no luck")


class ExitsAtOnce(Node):
    def start(self, ctx: Context) -> None:
        raise SystemExit(0)


class Breathless(Node):
    """Its timer was meant in milliseconds."""

    def start(self, ctx: Context) -> None:
        ctx.set_timer("tick", 100)

    def on_timer_tick(self, ctx: Context) -> None:
        ctx.set_timer("tick", 100)


class Dawdling(Node):
    """Raises in its first handler, a little after the start."""

    def start(self, ctx: Context) -> None:
        ctx.set_timer("tick", 5_000_000)

    def on_timer_tick(self, ctx: Context) -> None:
        raise KeyError("late")


class Never:
    """An invariant that never holds."""

    name = "never"
    initial = None
    events: ClassVar[frozenset[type]] = frozenset((str,))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        return Broken("it does not hold")


class AtALoss:
    """A workload that raises after a while."""

    asked = 0

    def next(self, context: object) -> Request:
        self.asked += 1
        if self.asked > 3:
            raise KeyError(self.asked)
        return Request("ping", None, self.asked)

    def update(self, update: object) -> None: ...


class Confused(Never):
    """An invariant that raises when a server starts again."""

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        if state is not None:
            raise IndexError("never mind")
        return node_id


def divide(state: object, operation: Operation) -> tuple[()]:
    """The step of a model that is none."""
    raise ZeroDivisionError


def system(client: Callable[[], ClientNode], *monitors: Never, server: Callable[[], Node] = Node) -> System:
    return System(
        name="faulty",
        summary="goes wrong in one way",
        deploy=lambda servers, bug: Deployment({"s1": server}, {"s1": "server"}, client),
        fault_model=FaultModel({"server": Tolerance(kill=1)}, liveness=1_000_000_000, note=""),
        workloads=("ping",),
        monitors=monitors,
    )


echo = system(Echo)
silent = system(Silent)
tired = system(Tired)
faulty = system(Faulty)
broken = system(Echo, Never())
exits = system(Exits)
sometimes = system(Sometimes)
faulty_server = system(Echo, server=FaultyServer)
fails_to_start = system(Echo, server=UnluckyServer)
breathless = system(Echo, server=Breathless)
dawdling = system(Echo, server=Dawdling)
exits_at_once = system(Echo, server=ExitsAtOnce)
interrupted = system(Interrupted)
half_a_character = system(HalfACharacter)
unwritable = system(Unwritable)
numbers_errors = system(NumbersErrors)
hostile = replace(
    system(Hostile), deploy=lambda servers, bug: Deployment({"dc1/s1": Chatty}, {"dc1/s1": "server"}, Hostile)
)
undeployable = replace(echo, deploy=lambda servers, bug: 1 // 0)  # type: ignore[arg-type,return-value]
deploys_nothing = replace(echo, deploy=lambda servers, bug: None)  # type: ignore[arg-type,return-value]
parrot = replace(echo, workloads=("register",))
aimless = replace(echo, workloads=())
confused = system(Echo, Confused())
misjudged = replace(echo, workloads=("faulty_systems:by_nobody",))
by_nobody = replace(PING, checkers=(linearizable(Model("no model", frozenset({"ping"}), 0, step=divide)),))
erratic = replace(echo, workloads=("faulty_systems:at_a_loss",))
at_a_loss = replace(PING, calls=lambda test, random: Calls(AtALoss(), ()))
nothing = None
