"""Turns a selector, such as `leader` or `minority`, into nodes.

Selectors choose among candidates, and generally fall back to `one` if no server qualifies:

    one, all     one random server, or every server
    minority     the most servers that are fewer than half, but at least one
    majority     the fewest servers that are more than half
    group        all servers of a random group
    primaries    the servers with a role in PRIMARY_ROLES
    role:NAME    the servers with that role
    trigger      the node at which the trigger fired
    unit:N       the targets of fault N
    others:N     the servers that fault N did not target

A list such as `leader,role:nonvoter,n3` selects the union of its parts. A part that matches nothing adds nothing.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from ..selectors import parts_of, reference_in
from .state import PRIMARY_ROLES, ClusterState

SUCCESSION_SELECTORS: Final = ("leader", "ex-leader", "followers", "follower")
SELECTORS: Final = ("one", "minority", "majority", "primaries", "all", "group", "trigger", *SUCCESSION_SELECTORS)


def select(on: str, candidates: Sequence[str], cluster: ClusterState, random: Random) -> list[str]:
    """Return the nodes that a selector chooses. Their order is random, unless the selector lists them by name."""
    if "," in on:
        matched = (part for part in parts_of(on) if _qualified(part, candidates, cluster) != [])
        return [*dict.fromkeys(name for part in matched for name in select(part, candidates, cluster, random))]
    half = len(candidates) // 2
    counts = {"one": 1, "minority": max(1, (len(candidates) - 1) // 2), "majority": half + 1, "all": len(candidates)}
    if on in counts:
        return random.sample(candidates, min(counts[on], len(candidates)))
    if on == "trigger":
        return _qualified(on, candidates, cluster) or select("one", candidates, cluster, random)
    reference = reference_in(on)
    if (matches := _qualified(on, candidates, cluster)) is not None:
        if reference.kind == "rest":  # All of that fault's targets but one, preferably a follower.
            shuffled = random.sample(matches, len(matches))
            return sorted(shuffled, key=lambda name: cluster.roles.get(name) in PRIMARY_ROLES)[1:]
        if matches and on == "follower":
            matches = random.sample(matches, 1)
    elif on == "group":
        group = random.choice(sorted({cluster.groups[name] for name in candidates if name in cluster.groups}) or [""])
        matches = [name for name in candidates if cluster.groups.get(name) == group]
    else:
        return [on.strip()]
    return random.sample(matches, len(matches)) or select("one", candidates, cluster, random)


def select_eligible(on: str, eligible: Sequence[str], cluster: ClusterState, random: Random) -> tuple[str, ...]:
    """Like `select`, but sort the nodes, and drop ineligible ones even if the selector names them."""
    if not eligible:
        return ()
    return tuple(sorted(name for name in select(on, eligible, cluster, random) if name in eligible))


def is_fallback(on: str, targets: Sequence[str], cluster: ClusterState) -> bool:
    """Return whether a selector chose these targets at random, because no server was known to qualify."""
    if "," in on:
        return False
    qualified = _qualified(on, targets, cluster)
    if qualified is None or not targets or len(cluster.groups) == 1:
        return False
    may_be_leader = on in SUCCESSION_SELECTORS and not cluster.leaders and not all(map(cluster.roles.get, targets))
    return not qualified or may_be_leader


def _qualified(on: str, candidates: Sequence[str], cluster: ClusterState) -> list[str] | None:
    """Return the candidates that meet the selector's condition, or None if it has no condition."""
    reference = reference_in(on)
    if on == "trigger":
        return [name for name in candidates if name == cluster.trigger]
    if on == "primaries":
        return [name for name in candidates if cluster.roles.get(name) in PRIMARY_ROLES]
    if reference.kind == "role":
        return [name for name in candidates if cluster.roles.get(name) == reference.name]
    if reference.unit is not None:  # `unit:N` and `rest:N` match the targets of fault N, and `others:N` inverts that.
        earlier_targets = cluster.hit.get(reference.unit, ())
        return [name for name in candidates if (name in earlier_targets) != (reference.kind == "others")]
    if on in SUCCESSION_SELECTORS and on not in cluster.groups:  # A server's name wins.
        return [name for name in candidates if name in _by_succession(on, cluster)]
    return None


def _by_succession(on: str, cluster: ClusterState) -> Sequence[str]:
    """Resolve `leader` (the newest current leader), `ex-leader` (the newest other one) or `followers` (the rest)."""
    leader = [name for name in cluster.leaders if cluster.roles.get(name) in PRIMARY_ROLES][-1:]
    ex_leader = [name for name in cluster.leaders if name not in leader][-1:]
    others = [name for name in cluster.groups if name not in leader + ex_leader]
    return {"leader": leader, "ex-leader": ex_leader, "followers": others, "follower": others}[on]
