"""A sequential model of the shard master's `join`, `leave`, `move` and `query`.

It follows the specification, and shares no code with the bundled master. After a `join` or `leave` it allows every
balanced assignment that moves the fewest shards, so a lab solution may break ties differently.

The master assigns each shard to one of the replica groups that have joined (`members`). A change returns True and
creates the next numbered configuration, or returns False and has no effect.
"""

from collections.abc import Hashable
from functools import cache
from itertools import product
from typing import Final, NamedTuple, cast

from splitbrain.checkers.models.model import ANY, Model, one_object
from splitbrain.checkers.models.values import same
from splitbrain.histories.operation import Operation, Value

SHARDS: Final = 6
GROUPS: Final = ("g1", "g2", "g3")
NO_OWNER: Final = ""
"""The owner of every shard before the first group joins."""
NEWEST: Final = -1
"""The input of a query for the newest configuration."""

type QueryOutput = tuple[int, tuple[str, ...], tuple[tuple[str, tuple[str, ...]], ...]]
"""The output of a query: the configuration's number, the owner of each shard, and the servers of each group."""


class Assignment(NamedTuple):
    """The newest configuration. `owners` is empty until the first operation, because any balanced start is allowed."""

    number: int
    owners: tuple[str, ...]
    members: tuple[str, ...]


type Steps = tuple[tuple[Hashable, Assignment], ...]

# All groups but the last have joined at the start, and each join created one configuration.
INITIAL: Final = Assignment(len(GROUPS) - 1, (), GROUPS[:-1])


def step(state: Assignment, operation: Operation) -> Steps:
    """The allowed outputs, each with the next state. Of an older configuration, only its existence is checked."""
    if not state.owners:
        starts = (state._replace(owners=owners) for owners in balanced_assignments(state.members))
        return tuple(transition for start in starts for transition in step(start, operation))
    number, owners, members = state
    match operation.f, operation.input:
        case "query", int(requested) if requested in (NEWEST, number):
            return ((state, state),)
        case "query", int(requested) if 0 <= requested < number:
            return ((ANY, state),)
        case "query", _:
            return ((None, state),)
        case "join", str(group) if group not in members:
            return _rebalance(state, {*members, group})
        case "leave", str(group) if group in members and len(members) > 1:
            return _rebalance(state, {*members} - {group})
        case "move", (int(shard), str(group)) if group in members and shard in range(SHARDS) and owners[shard] != group:
            moved = (*owners[:shard], group, *owners[shard + 1 :])
            return ((True, Assignment(number + 1, moved, members)),)
    return ((False, state),)


def _rebalance(state: Assignment, groups: set[str]) -> Steps:
    members = tuple(sorted(groups))
    return tuple((True, Assignment(state.number + 1, owners, members)) for owners in _nearest(state.owners, members))


@cache
def _nearest(owners: tuple[str, ...], members: tuple[str, ...]) -> list[tuple[str, ...]]:
    """The balanced assignments that move the fewest shards."""
    moves = {
        candidate: sum(old != new for old, new in zip(owners, candidate, strict=True))
        for candidate in balanced_assignments(members)
    }
    fewest = min(moves.values())
    return [candidate for candidate, count in moves.items() if count == fewest]


@cache
def balanced_assignments(members: tuple[str, ...]) -> list[tuple[str, ...]]:
    """All assignments in which no group owns two shards more than another."""

    def is_balanced(owners: tuple[str, ...]) -> bool:
        counts = [owners.count(member) for member in members]
        return max(counts) - min(counts) <= 1

    return list(filter(is_balanced, product(members, repeat=SHARDS)))


def _agrees(output: Value, allowed: Hashable) -> bool:
    """Compare a recorded output with one from `step`. The model does not track the servers of a group."""
    if not isinstance(allowed, Assignment) or output is None:
        return same(output, allowed)
    number, owners, groups = cast("QueryOutput", output)
    return (number, owners, tuple(sorted(name for name, _ in groups))) == allowed


MODEL: Final = Model(
    name="shard-master",
    functions={"join", "leave", "move", "query"},
    initial=INITIAL,
    step=step,
    is_read=lambda operation: operation.f == "query" or operation.output is False,
    partition=one_object,  # All operations act on the same state, whatever their key.
    agrees=_agrees,
)
