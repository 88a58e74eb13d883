"""Builds and analyzes *grudges*, Jepsen's term for the links that a partition cuts.

Links are directed: `(src, dst)` drops the messages from `src` to `dst`. A two-way cut also has `(dst, src)`.
"""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import permutations

type Grudge = tuple[tuple[str, str], ...]
"""The cut links, sorted."""


def split(*sides: Iterable[str]) -> Grudge:
    """Return the grudge that cuts all links between different sides."""
    pairs = permutations([tuple(side) for side in sides], 2)
    return tuple(sorted((src, dst) for here, there in pairs for src in here for dst in there))


def directed_cut(deaf: Iterable[str], senders: Sequence[str]) -> Grudge:
    """Return the grudge that cuts only the links from `senders` to `deaf`."""
    return tuple(sorted((src, dst) for dst in deaf for src in senders if src != dst))


@lru_cache(64)  # A walk repeats a few partitions many times.
def sides(grudge: Grudge) -> tuple[tuple[str, ...], ...]:
    """Invert `split`: return the sorted sides of a grudge, or () if it is not a split.

    Nodes without cut links, such as the middle of a bridge, are on no side.
    """
    # Group the nodes by the senders that they cannot hear. In a split, those are exactly the nodes outside the group.
    dropped: dict[str, set[str]] = {node: set() for link in grudge for node in link}
    for src, dst in grudge:
        dropped[dst].add(src)
    by_blocked: dict[frozenset[str], list[str]] = {}
    for node in sorted(dropped):
        by_blocked.setdefault(frozenset(dropped[node]), []).append(node)
    is_split = all(blocked == dropped.keys() - {*side} for blocked, side in by_blocked.items())
    return tuple(sorted(map(tuple, by_blocked.values()))) if is_split else ()
