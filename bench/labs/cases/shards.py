"""The deployment and the shard master, as the labs on shards and on transactions see them."""

from collections.abc import Mapping
from typing import Any, Final

from splitbrain.histories.operation import Value
from splitbrain.systems.sharded.configuration import SHARDS, shard_of

from ...definition.generators import Request
from ...workloads.sharded import CONFIGURATION
from ..lab import Constructor, numbered
from ..scenario import Scenario

GROUPS: Final = ("g1", "g2", "g3")
KEYS: Final = tuple(next(key for key in numbered("k", 99) if shard_of(key) == shard) for shard in range(SHARDS))
"""A key of each shard."""


def layout(count: int) -> tuple[Mapping[str, Constructor], Constructor]:
    """A master and three groups, each with this number of servers."""
    masters = numbered("m", count)
    groups = {group: numbered(f"{group}s", count) for group in GROUPS}
    servers: dict[str, Constructor] = dict.fromkeys(masters, ("Master", (masters, groups)))
    servers |= {name: ("Server", (group, peers, masters)) for group, peers in groups.items() for name in peers}
    return servers, ("Client", (masters, groups))


def members(run: Scenario, group: str) -> list[str]:
    """The servers of a group, or of the master "m"."""
    return [name for name in run.servers if name.startswith(group)]


def order(run: Scenario, f: str, argument: Value, *, possible: bool = True) -> None:
    """Send a request to the master from the last client, and require that it returns `possible`."""
    run.expect(possible, f, CONFIGURATION, argument, run.clients[-1])


def configuration(run: Scenario, number: int = -1, client: int = -1) -> tuple[int, tuple[str, ...], tuple[str, ...]]:
    """Query a configuration, and return its number, the owners of the shards, and the names of the groups."""
    response: Any = run.ask("query", CONFIGURATION, number, run.clients[client])
    match response:
        case (int(got), tuple(owners), tuple(groups)) if len(owners) == SHARDS and number in (-1, got):
            names = tuple(group for group in GROUPS if (group, tuple(members(run, group))) in groups)
            if len(names) == len(groups) and all(owner in (names or [""]) for owner in owners):
                return got, owners, names
    return run.fail(f"query({number}) returned {response!r:.200}, which is not the requested configuration")


def owned(run: Scenario, group: str, least: int = 1) -> list[str]:
    """The keys of a group, which must own some shards because the configuration is balanced."""
    keys = [key for key, owner in zip(KEYS, configuration(run)[1], strict=True) if owner == group]
    run.require(len(keys) >= least, f"{group} owns {len(keys)} of the {SHARDS} shards, which is not balanced")
    return keys


def keep_moving(run: Scenario, pause: float) -> None:
    """Keep the last client sending random joins, leaves and moves."""

    def request(client: int) -> Request:
        f = run.random.choice(("join", "leave", "move", "move"))
        group = run.random.choice(GROUPS)
        return Request(f, CONFIGURATION, (run.random.randrange(SHARDS), group) if f == "move" else group)

    run.busy(request, run.clients[-1:], pause=pause)
