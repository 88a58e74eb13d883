"""Transactions between the groups of a sharded store (UW dslabs, lab 4, part 3)."""

from collections.abc import Callable, Sequence

from splitbrain.histories.event import Invocation
from splitbrain.support.units import MILLISECOND

from ...definition.generators import Request
from ..lab import Part, case
from ..scenario import Scenario
from . import replicated, shards, torn
from .shards import KEYS, members, order, owned

STORE = Part("transactions", shards.layout, "transactions")


def _put(run: Scenario, keys: Sequence[str], client: int = 0) -> Invocation:
    return run.invoke("multi_put", None, tuple((key, run.word()) for key in keys), client)


def _recover(run: Scenario, keys: Sequence[str] = KEYS) -> None:
    run.heal()
    run.rest()
    run.ask("multi_get", None, tuple(keys))


def _pair(run: Scenario) -> tuple[str, str]:
    """A key of g1 and a key of g2, with different values."""
    keys = owned(run, "g1")[0], owned(run, "g2")[0]
    run.finish(_put(run, keys))
    return keys


def _busy(run: Scenario, pause: float) -> None:
    keys = (*owned(run, "g1")[:2], *owned(run, "g2")[:2])
    run.finish(_put(run, keys))

    def request(client: int) -> Request:
        f = run.random.choice(("multi_get", "multi_get", "multi_put", "swap"))
        some = run.random.sample(keys, 2 if f == "swap" else run.random.randint(1, 2))
        return Request(f, None, tuple((key, run.word()) if f == "multi_put" else key for key in some))

    run.busy(request, run.clients[:-1], pause=pause)


def _basic(run: Scenario, a: str, b: str) -> None:
    run.expect(("", ""), "multi_get", None, (a, b))
    run.expect(None, "multi_put", None, ((a, "1"), (b, "2")))
    run.expect(("2", "1"), "multi_get", None, (b, a))
    run.expect(("2", "1"), "swap", None, (a, b))
    run.expect(("2",), "multi_get", None, (a,), client=1)


def _interrupted_swaps(run: Scenario, fault: Callable[[str], object]) -> None:
    """Apply a fault to g1 or g2 at every stage of a swap between them."""
    keys = _pair(run)
    for delay_ms in range(4, 36, 2):
        run.wait(100)
        run.invoke("swap", None, keys)
        run.wait(delay_ms)
        fault(run.random.choice(("g1", "g2")))
        _recover(run, keys)


@case(STORE, 5)
def one_group(run: Scenario) -> None:
    """Transactions on two keys of one group, without faults."""
    _basic(run, *owned(run, "g1", 2)[:2])


@case(STORE, 7)
def two_groups(run: Scenario) -> None:
    """Transactions on keys of two groups, without faults."""
    _basic(run, owned(run, "g1")[0], owned(run, "g2")[0])


@case(STORE, 7, clients=3)
def groups_cannot_talk(run: Scenario) -> None:
    """g1 cannot reach g2. A transaction between them waits, and those on other keys of one group complete."""
    keys = _pair(run)
    others = owned(run, "g1", 2)[1:], owned(run, "g2", 2)[1:]
    run.wait(500)
    run.separate(members(run, "g1"), members(run, "g2"))
    stuck = _put(run, keys, client=1)
    for some in others * 3:
        run.finish(_put(run, some))
    run.silence([stuck], 1000, "the two groups with its keys could not reach each other")
    _recover(run)


@case(STORE, 10, clients=7)
def isolation(run: Scenario) -> None:
    """Six clients run transactions on four keys of two groups for 3 s, without faults."""
    _busy(run, 10)
    run.wait(3000)
    _recover(run)


@case(STORE, 9, clients=5)
def unreliable(run: Scenario) -> None:
    """Four clients run transactions for 4 s on an unreliable network, with duplicates up to 500 ms late."""
    run.unreliable()
    run.duplicate(0.5, 500)
    _busy(run, 30)
    run.wait(4000)
    _recover(run)


@case(STORE, 9, clients=5)
def slow_groups(run: Scenario) -> None:
    """For 10 s, half of the messages between servers are up to 200 ms late. Responses are due afterward."""
    _busy(run, 50)
    run.inject("messages.delay", rate=0.5, delay=200 * MILLISECOND, shape="servers")
    run.wait(10_000)
    _recover(run)


@case(STORE, 10)
def leader_is_cut_off_in_a_swap(run: Scenario) -> None:
    """At different stages of a swap, the leader of a group is cut off from its followers for 600 ms."""

    def cut_off(group: str) -> None:
        leader = run.only("leader", members(run, group))
        run.separate([leader], [name for name in members(run, group) if name != leader])
        run.wait(600)

    _interrupted_swaps(run, cut_off)


@case(STORE, 10)
def group_restarts_in_a_swap(run: Scenario) -> None:
    """At different stages of a swap, the two groups are separated for 400 ms, and then one of them restarts."""

    def restart(group: str) -> None:
        run.separate(members(run, "g1"), members(run, "g2"))
        run.wait(400)
        run.restart(*members(run, group))

    _interrupted_swaps(run, restart)


@case(STORE, 9, clients=6)
def constant_movement(run: Scenario) -> None:
    """Five clients run transactions for 4 s while groups join and leave and shards move."""
    order(run, "join", "g3")
    _busy(run, 20)
    shards.keep_moving(run, 150)
    run.wait(4000)
    _recover(run)


@case(STORE, 10, clients=5)
def leaders_fail_during_movement(run: Scenario) -> None:
    """Shards move while leaders are killed, cut off or paused 20 times. Responses are due afterward."""
    _busy(run, 40)
    shards.keep_moving(run, 500)
    replicated.turmoil(run, 20, ("kill", "cut", "hold", "pause", "restart"), most=3)
    _recover(run)


@case(STORE, 8, clients=5)
def killed_between_writes(run: Scenario) -> None:
    """Four clients run transactions for 5 s while servers are killed between two writes. Then all servers restart."""
    _busy(run, 20)
    with torn.tearing(run, 100):
        run.wait(5000)
    run.restart()
    _recover(run)


@case(STORE, 6)
def killed_while_compacting(run: Scenario) -> None:
    """During 150 transactions between g1 and g2, servers of g1 are killed between two writes, mostly in handlers that
    run seldom. Each restarts, is needed for a majority, and restarts again. Then the leader dies."""
    keys = _pair(run)

    def write() -> None:
        run.finish(_put(run, keys))
        run.ask("multi_get", None, keys, client=1)

    torn.Group(run, members(run, "g1"), write, lambda: run.ask("swap", None, keys)).tear_rare_writes(75)
