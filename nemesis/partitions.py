"""Partition shapes. Each returns a *grudge*: the directed links that drop messages (topology.py).

The shapes follow Jepsen (`jepsen.nemesis`: halves, isolated node, bridge, majorities ring), but clients are nodes too.
Unless a shape cuts its links, a client reaches every server, so that an isolated primary still gets requests.

`split(a, b)` cuts all links between its arguments. `directed_cut(receivers, senders)` cuts only one direction.
"""

from collections.abc import Callable, Mapping, Sequence
from random import Random

from msgspec import Struct

from .topology import Grudge, directed_cut, split


class Nodes(Struct, frozen=True):
    """The nodes to partition. `chosen` are the fault's targets, which may be servers or clients."""

    servers: tuple[str, ...]
    clients: tuple[str, ...]
    chosen: tuple[str, ...]

    @property
    def others(self) -> tuple[str, ...]:
        """The servers that were not chosen."""
        return tuple(name for name in self.servers if name not in self.chosen)


class Shape(Struct, frozen=True):
    """A partition shape.

    Attributes:
        servers: The minimum number of servers for which it cuts a link.
        clients: Whether it cuts client links.
        targeted: Whether it depends on the chosen nodes.
    """

    summary: str
    generate: Callable[[Nodes, Random], Grudge]
    servers: int
    clients: bool
    targeted: bool


def halves(nodes: Nodes, random: Random) -> Grudge:
    """Split the servers into two halves in name order, with the smaller half first."""
    middle = len(nodes.servers) // 2
    return split(nodes.servers[:middle], nodes.servers[middle:])


def random_halves(nodes: Nodes, random: Random) -> Grudge:
    """Split the servers into two random halves. An odd server joins either half."""
    servers = _shuffled(nodes.servers, random)
    middle = (len(servers) + random.randrange(2)) // 2
    return split(servers[:middle], servers[middle:])


def majorities_ring(nodes: Nodes, random: Random) -> Grudge:
    """Let each server reach a different majority, counting itself.

    The servers form a ring in random order, and reach only their nearest neighbors. Three servers form a chain instead,
    with one pair cut. Two servers are not cut at all.
    """
    servers = _shuffled(nodes.servers, random)
    if len(servers) <= 3:
        return bridge(nodes, random)
    # The neighbors on each side that make a majority: 1 for five servers, and 2 for seven.
    reach = (len(servers) // 2 + 1) // 2
    far = range(reach + 1, len(servers) - reach)  # The distances around the ring that are cut.
    return tuple(sorted((src, servers[index - step]) for index, src in enumerate(servers) for step in far))


def bridge(nodes: Nodes, random: Random) -> Grudge:
    """Split the servers into two halves, except for one server that reaches both."""
    servers = _shuffled(nodes.servers, random)
    middle = len(servers) // 2
    return split(servers[:middle], servers[middle + 1 :])


def isolate(nodes: Nodes, random: Random) -> Grudge:
    """Cut the chosen nodes off from the other servers, in both directions. Clients still reach every server."""
    return split(nodes.chosen, nodes.others)


def isolate_fully(nodes: Nodes, random: Random) -> Grudge:
    """Cut the chosen nodes off from all other nodes, including clients."""
    return split(nodes.chosen, (*nodes.others, *(name for name in nodes.clients if name not in nodes.chosen)))


def sides(nodes: Nodes, random: Random) -> Grudge:
    """Separate the chosen nodes and some clients from all other nodes. With two clients or more, each side gets one."""
    free = tuple(name for name in nodes.clients if name not in nodes.chosen)
    with_them = _random_subset(free, random, keep=1)
    return split((*nodes.chosen, *with_them), (*nodes.others, *(name for name in free if name not in with_them)))


def link(nodes: Nodes, random: Random) -> Grudge:
    """Cut the chosen nodes off from one other server, in both directions."""
    return split(nodes.chosen, random.sample(nodes.others, min(1, len(nodes.others))))


def deaf(nodes: Nodes, random: Random) -> Grudge:
    """Drop the messages from other servers to the chosen nodes."""
    return directed_cut(nodes.chosen, nodes.others)


def deaf_fully(nodes: Nodes, random: Random) -> Grudge:
    """Drop the messages from all other nodes, including clients, to the chosen nodes."""
    return directed_cut(nodes.chosen, (*nodes.others, *(name for name in nodes.clients if name not in nodes.chosen)))


def thirds(nodes: Nodes, random: Random) -> Grudge:
    """Split the servers into three random groups."""
    servers = _shuffled(nodes.servers, random)
    return split(servers[::3], servers[1::3], servers[2::3])


def with_one(nodes: Nodes, random: Random) -> Grudge:
    """Separate the chosen nodes and one other server from the remaining servers. Clients reach every server."""
    partner = random.sample(nodes.others, min(1, len(nodes.others)))
    return split((*nodes.chosen, *partner), (name for name in nodes.others if name not in partner))


def mute(nodes: Nodes, random: Random) -> Grudge:
    """Drop the messages from the chosen nodes to all other nodes, including clients."""
    listeners = (*nodes.others, *(name for name in nodes.clients if name not in nodes.chosen))
    return directed_cut(listeners, nodes.chosen)


def clients(nodes: Nodes, random: Random) -> Grudge:
    """Cut the chosen servers off from some clients, or a chosen client from some servers."""
    return split(*_clients_and_servers(nodes, random))


def deaf_clients(nodes: Nodes, random: Random) -> Grudge:
    """Like `clients`, but one way: requests arrive, and responses are dropped."""
    return directed_cut(*_clients_and_servers(nodes, random))


SHAPES: Mapping[str, Shape] = {
    "halves": Shape("between the first and the second half of the servers", halves, 2, clients=False, targeted=False),
    "random-halves": Shape("between two random halves of the servers", random_halves, 2, clients=False, targeted=False),
    "majorities-ring": Shape(
        "each server still reaches a majority, but a different one", majorities_ring, 3, clients=False, targeted=False
    ),
    "bridge": Shape(
        "between two halves, except for one server that reaches both", bridge, 3, clients=False, targeted=False
    ),
    "isolate": Shape(
        "between the targets and the other servers; clients are unaffected", isolate, 2, clients=False, targeted=True
    ),
    "isolate-fully": Shape(
        "between the targets and all other nodes, including clients", isolate_fully, 1, clients=True, targeted=True
    ),
    "sides": Shape("between the targets plus some clients and all other nodes", sides, 1, clients=True, targeted=True),
    "link": Shape("between the targets and one other server", link, 2, clients=False, targeted=True),
    "deaf": Shape("inbound only: from the other servers to the targets", deaf, 2, clients=False, targeted=True),
    "mute": Shape("outbound only: from the targets to all other nodes", mute, 1, clients=True, targeted=True),
    "clients": Shape("between the targets and some clients", clients, 1, clients=True, targeted=True),
    "deaf-clients": Shape(
        "outbound only: from the targets to some clients", deaf_clients, 1, clients=True, targeted=True
    ),
    "thirds": Shape("between three random groups of servers", thirds, 2, clients=False, targeted=False),
    "with-one": Shape(
        "between the targets plus one other server and the remaining servers", with_one, 3, clients=False, targeted=True
    ),
    "deaf-fully": Shape(
        "inbound only: from all other nodes to the targets", deaf_fully, 1, clients=True, targeted=True
    ),
}


def _shuffled(names: Sequence[str], random: Random) -> list[str]:
    return random.sample(names, len(names))


def _random_subset(names: Sequence[str], random: Random, keep: int = 0) -> tuple[str, ...]:
    """Return a sorted random subset with at least one name, if there is one. Leave out `keep` or more if possible."""
    if not names:
        return ()
    size = random.randint(1, max(1, len(names) - keep))
    return tuple(sorted(random.sample(names, size)))


def _clients_and_servers(nodes: Nodes, random: Random) -> tuple[tuple[str, ...], tuple[str, ...]]:
    chosen_clients = tuple(name for name in nodes.chosen if name in nodes.clients)
    chosen_servers = tuple(name for name in nodes.chosen if name in nodes.servers)
    clients = chosen_clients or _random_subset(nodes.clients, random)
    servers = chosen_servers or _random_subset(nodes.servers, random)
    return clients, servers
