"""Ping and pong (UW dslabs, lab 0)."""

from ..lab import Part, case, numbered
from ..scenario import Scenario

PING_PONG = Part(
    "ping_pong",
    lambda count: (dict.fromkeys(numbered("s", count), ("Server", ())), ("Client", (numbered("s", count),))),
    "ping",
)


def _pings(run: Scenario, count: int) -> None:
    for _ in range(count):
        number = run.random.randrange(1, 10**6)
        run.expect(number, "ping", None, number)


@case(PING_PONG, 2, clients=1)
def one_client(run: Scenario) -> None:
    """One client pings three times, without faults."""
    _pings(run, 3)


@case(PING_PONG, 2, clients=10)
def ten_clients(run: Scenario) -> None:
    """Ten clients ping at the same time."""
    run.finish(*[run.invoke("ping", None, 100 + client, client) for client in run.clients])


@case(PING_PONG, 4, clients=1)
def lost_messages(run: Scenario) -> None:
    """A client pings 100 times while half of the messages are lost."""
    run.inject("messages.loss", rate=0.5)
    _pings(run, 100)


@case(PING_PONG, 4, clients=1)
def late_duplicates(run: Scenario) -> None:
    """Every message arrives a second time, up to 100 ms later."""
    run.duplicate(1.0, 100)
    _pings(run, 50)


@case(PING_PONG, 4, clients=1)
def dead_servers(run: Scenario) -> None:
    """Each server in turn is the only one that is up."""
    for name in run.servers:
        run.kill(*run.others(name))
        _pings(run, 3)
        run.heal()


@case(PING_PONG, 4, clients=1)
def no_network(run: Scenario) -> None:
    """A ping must not complete while all servers are unreachable, and must complete afterward."""
    _pings(run, 1)
    run.isolate("c0")
    run.silence([run.invoke("ping", None, 0)], 2000, "the client could reach no server")
    run.heal()
    run.finish()
