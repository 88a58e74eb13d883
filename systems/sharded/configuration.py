"""Configurations, which assign shards to groups, and the commands that change them.

This is part 1 of lab 4 in MIT 6.824 and UW dslabs. The functions are pure, so every replica derives the same next
configuration from a command.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from zlib import crc32

from ..node import Message
from ..replicated import Scalar

type Argument = Scalar | tuple[Scalar | tuple[str, ...], ...]
"""The argument of a master command: a group, (group, servers), (shard, group), or a configuration number."""

type AsData = tuple[int, tuple[str, ...], tuple[tuple[str, tuple[str, ...]], ...]]
"""A configuration in scalars and tuples."""

SHARDS = 6
"""The number of shards."""

NOBODY = ""
"""The owner of the shards while no group has joined."""


class Configuration(Message):
    """The owner of each shard, and each group's servers, sorted by group name. Configurations are numbered from 0."""

    number: int
    owners: tuple[str, ...]
    groups: tuple[tuple[str, tuple[str, ...]], ...]

    def servers(self, group: str) -> tuple[str, ...]:
        """The servers of a group; empty for an unknown group."""
        return dict(self.groups).get(group, ())

    def shards(self, group: str) -> frozenset[int]:
        """The shards that the group owns."""
        return frozenset(shard for shard, owner in enumerate(self.owners) if owner == group)


FIRST = Configuration(0, (NOBODY,) * SHARDS, ())


def shard_of(key: Scalar) -> int:
    """The shard that a key belongs to."""
    return crc32(str(key).encode()) % SHARDS


def as_data(configuration: Configuration) -> AsData:
    """Convert a configuration to scalars and tuples. `Configuration(*data)` is the inverse."""
    return configuration.number, configuration.owners, configuration.groups


def after(configuration: Configuration, f: str, argument: Argument) -> Configuration | None:
    """Return the configuration after a command, or None if the command is invalid.

    `join` (group, servers) and `leave` (group) rebalance the shards. `move` (shard, group) moves only that shard. The
    last group cannot leave, because its shards would have no owner.
    """
    groups = dict(configuration.groups)
    match f, argument:
        case "join", (str(group), tuple(servers)) if group not in groups and group != NOBODY:
            groups[group] = servers
            owners = balanced(configuration.owners, sorted(groups))
        case "leave", str(group) if group in groups and len(groups) > 1:
            del groups[group]
            owners = balanced(configuration.owners, sorted(groups))
        case "move", (int(shard), str(group)) if group in groups and movable(configuration, shard, group):
            owners = tuple(group if number == shard else owner for number, owner in enumerate(configuration.owners))
        case _:
            return None
    return Configuration(configuration.number + 1, owners, tuple(sorted(groups.items())))


def movable(configuration: Configuration, shard: int, group: str) -> bool:
    """Whether there is such a shard, and the group does not own it already."""
    return 0 <= shard < len(configuration.owners) and configuration.owners[shard] != group


def balanced(owners: Sequence[str], groups: Sequence[str]) -> tuple[str, ...]:
    """Return new owners such that the groups' shard counts differ by at most one, moving as few shards as possible."""
    room = quotas(owners, groups)
    unchanged_owners = [owner if _take(room, owner) else NOBODY for owner in owners]
    free = iter([group for group in groups for _ in range(room[group])])
    return tuple(next(free) if owner == NOBODY else owner for owner in unchanged_owners)


def quotas(owners: Sequence[str], groups: Sequence[str]) -> dict[str, int]:
    """Return each group's target shard count. The remainder goes to the groups that already own the most."""
    owned = Counter(owners)
    per_group, remainder = divmod(len(owners), len(groups))
    order = sorted(groups, key=lambda group: (-owned[group], group))
    return {group: per_group + (rank < remainder) for rank, group in enumerate(order)}


def _take(room: dict[str, int], group: str) -> bool:
    """Decrement the group's remaining quota. Return False if none is left."""
    if room.get(group, 0) == 0:
        return False
    room[group] -= 1
    return True


def least_moves(owners: Sequence[str], groups: Mapping[str, object]) -> int:
    """Return the minimum number of shard moves that balances the groups."""
    owned = sorted((owners.count(group) for group in groups), reverse=True)
    per_group, remainder = divmod(len(owners), len(groups))
    return len(owners) - sum(min(count, per_group + (rank < remainder)) for rank, count in enumerate(owned))
