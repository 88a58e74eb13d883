"""A sharded store: one string, and a master that assigns six shards to replica groups.

A configuration is (number, the owner of each shard, the groups that have joined). Among equally good assignments, this
master chooses differently from the bundled one, so the checker's shortcut for that master does not apply.
"""

from .registers import STRINGS
from .specification import one_of

GROUPS = ("g1", "g2", "g3")
SHARDS = 6
FIRST_CONFIGURATION = (2, ("g2", "g1") * 3, ("g1", "g2"))


def shard_master(configuration, call):
    number, owners, members = configuration
    match call.f, call.input:
        case "query", _:
            servers = tuple((group, (f"{group}s1",)) for group in members)
            return (number, owners, servers), configuration
        case "join", group if group not in members:
            members = tuple(sorted((*members, group)))
            owners = _rebalanced(owners, members)
        case "leave", group if group in members and len(members) > 1:
            members = tuple(member for member in members if member != group)
            owners = _rebalanced(owners, members)
        case "move", (shard, group) if group in members and owners[shard] != group:
            owners = (*owners[:shard], group, *owners[shard + 1 :])
        case _:
            return False, configuration
    return True, (number + 1, owners, members)


def _rebalanced(owners, members):
    """Move only the shards of groups that left or have too many. Six shards always divide evenly."""
    owners = list(owners)
    for shard, owner in enumerate(owners):
        if owner not in members or owners.count(owner) > SHARDS // len(members):
            owners[shard] = min(members, key=owners.count)
    return tuple(owners)


def _sharded_store(state, call):
    text, configuration = state
    if call.f in _MASTER_INPUTS:
        output, configuration = shard_master(configuration, call)
    else:
        output, text = STRINGS.apply(text, call)
    return output, (text, configuration)


def _group(client, state):
    return client.random.choice(GROUPS)


def _draw(client, state):
    draw = client.random.choice((STRINGS.draw, one_of(_MASTER_INPUTS)))
    return draw(client, state)


_MASTER_INPUTS = {
    "join": _group,
    "leave": _group,
    "move": lambda client, state: (client.random.randrange(SHARDS), _group(client, state)),
    "query": lambda client, state: -1,
}

SHARDED_STORE = STRINGS.variant(
    "sharded-store",
    initial=("", FIRST_CONFIGURATION),
    apply=_sharded_store,
    draw=_draw,
    final=(("get", None), ("query", -1)),
    has_keys=False,
)
