"""A run in which time hardly passes ends, and names who keeps it busy. Busy systems are not taken for such."""

import pytest
from scripted import MODEL, MS

from splitbrain.bench.runtimes.node_simulator import Simulation
from splitbrain.errors import ContractError
from splitbrain.systems.node import ClientNode, Context, Message, Node
from splitbrain.systems.system import Deployment

SERVERS = ("s1", "s2", "s3")


class Beat(Message, frozen=True):
    number: int


def simulate(make: type[Node], until: int) -> None:
    deployment = Deployment(dict.fromkeys(SERVERS, make), dict.fromkeys(SERVERS, "server"), ClientNode)
    Simulation(deployment, 5, 1, model=MODEL, trace=False).advance(until)


def heartbeat_node(delay: int, heard: bool) -> type[Node]:
    """A class of nodes with a timer that comes again after the delay, nanoseconds, and may tell the others."""

    class Beats(Node):
        def start(self, ctx: Context) -> None:
            ctx.set_timer("beat", delay)

        def on_timer_beat(self, ctx: Context) -> None:
            for other in SERVERS if heard else ():
                ctx.send(other, Beat(1))
            ctx.set_timer("beat", delay)

        def on_Beat(self, ctx: Context, src: str, msg: Beat) -> None: ...

    return Beats


@pytest.mark.slow
@pytest.mark.parametrize(("delay", "heard"), [(0, False), (100, False), (100, True), (5_000, True), (10_000, False)])
def test_a_timer_in_the_wrong_unit_is_named(delay: int, heard: bool) -> None:
    with pytest.raises(ContractError, match=r"Beats\.on_timer_beat at \d+ ns keeps the run busy.*'beat'.*nanoseconds"):
        simulate(heartbeat_node(delay, heard), 20_000 * MS)


def test_a_fast_timer_is_not_a_livelock() -> None:
    simulate(heartbeat_node(50_000, heard=True), 200 * MS)


class Answers(Node):
    """Answers every message with two."""

    def start(self, ctx: Context) -> None:
        ctx.send("s1", Beat(1))

    def on_Beat(self, ctx: Context, src: str, msg: Beat) -> None:
        ctx.send("s2", msg)
        ctx.send("s3", msg)


@pytest.mark.slow
def test_an_endless_message_exchange_is_reported() -> None:
    with pytest.raises(ContractError, match=r"Answers\.on_Beat at .*: Beat comes [\d,]+ times .* from s\d: do nodes"):
        simulate(Answers, 20_000 * MS)


class Bursts(Node):
    """Sends very much, but only now and then."""

    def start(self, ctx: Context) -> None:
        ctx.set_timer("burst", 20 * MS)

    def on_timer_burst(self, ctx: Context) -> None:
        for number in range(1_500):
            ctx.send("s1", Beat(number))
        ctx.set_timer("burst", 20 * MS)

    def on_Beat(self, ctx: Context, src: str, msg: Beat) -> None: ...


@pytest.mark.slow
def test_message_bursts_are_not_a_livelock() -> None:
    simulate(Bursts, 100 * MS)
