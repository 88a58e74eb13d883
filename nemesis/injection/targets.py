"""Selects a fault's targets at the moment when it starts, within the limits of the fault model.

A schedule says only "the leader" or "a minority". `resolve` turns that into a `Unit`, with the selected nodes
(`chosen`), and the servers (`nodes`) or directed links (`grudge`) to act on. If s1 leads s2 and s3:

    fault                                 chosen   nodes   grudge
    kill on leader                        s1       s1
    partition on leader, shape deaf       s1               (s2, s1), (s3, s1)

In the private functions, `model=None` means that there are no limits.
"""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from itertools import permutations
from random import Random

from msgspec.structs import replace

from splitbrain.systems.system import FaultModel

from ..family import CLOCKS, FAMILIES, LOSSY, REQUESTS, RESOURCE_FAULTS, STOPS, Family
from ..fault import ANY_CLASS, Fault, Unit
from ..partitions import SHAPES, Nodes
from ..sampling import weighted
from ..selection import limit, max_unavailable, tolerates
from ..selectors import reference_in
from .admission import admit, rejection_reason, state_after
from .cluster_state import PRIMARY_ROLES, ClusterState

PER_BILLION = 1_000_000_000
SUCCESSION_SELECTORS = ("leader", "ex-leader", "followers", "follower")
CLOCK_SHAPES: Mapping[str, tuple[int, ...]] = {"": (-1, 1), "ahead": (1,), "behind": (-1,)}
"""The shapes of clock faults, with the signs of their errors."""


def resolve(
    fault: Fault, cluster: ClusterState, model: FaultModel, random: Random, *, beyond_tolerance: bool = False
) -> Unit:
    """Select the nodes or links that a fault affects, within the fault model.

    Selectors choose among the servers that are up, and generally fall back to `one` if no server qualifies:

        one, all     one random server, or every server
        minority     the most servers that are fewer than half, but at least one
        majority     the fewest servers that are more than half
        group        all servers of a random group
        primaries    the servers with a role in PRIMARY_ROLES
        role:NAME    the servers with that role
        trigger      the node at which the trigger fired
        unit:N       the targets of fault N
        others:N     the servers that fault N did not target

    A kill or pause exceeds the model if it breaks its group's limit, or if more servers would be down or paused in
    total than the larger of the two limits. A kill also does if the system needs the node's memory. Such nodes are
    skipped, and if none remains, the fault falls back to a weaker type. Links of groups that may not be cut are
    skipped, and clock errors are capped. `downgraded` explains skipped targets and fallbacks. `beyond_tolerance` lifts
    these limits, but clients are never stopped.

    ANY_CLASS becomes one of the message classes sent so far, with a bias towards rare ones. All randomness comes from
    `random`, so equal arguments give equal results.
    """
    if fault.type == ANY_CLASS and fault.family not in REQUESTS:
        class_weights = {name: math.isqrt(count) for name, count in sorted(cluster.sent().items()) if count}
        fault = replace(fault, type=weighted(class_weights, random) if class_weights else "")
    unit = _resolve_by_type(fault, cluster, model, random, beyond_tolerance)
    # An outage lasts until a failover, and then for `linger` more. Roles may show that failover if the system reports
    # leaders or consists of external programs (`foreign`).
    if fault.outage and (model.leaders or model.foreign):
        hits_leader = any(cluster.roles.get(name) in PRIMARY_ROLES for name in unit.chosen)
        if fault.on == "leader" and fault.linger and cluster.leaders and not hits_leader:
            # The outage began during an election and hit a follower, so there is no failover to wait for.
            return replace(unit, fault=replace(unit.fault, lasts=min(fault.lasts, fault.linger), linger=0))
        return replace(unit, deposes=hits_leader)
    return unit


def _resolve_by_type(
    fault: Fault, cluster: ClusterState, model: FaultModel, random: Random, beyond_tolerance: bool
) -> Unit:
    limits = None if beyond_tolerance else model
    if fault.until_served:  # Clients must be served while this fault is active.
        return _resolve_availability_check(fault, cluster, model, random)
    if fault.family == "idle":  # A time skip, for all servers together.
        return Unit(fault=fault, nodes=tuple(sorted(cluster.groups)))
    if fault.family == "stall":  # `ThreadSuspender` has already checked the fault model and suspended the thread.
        nodes = (cluster.trigger,) if cluster.trigger else ()
        return Unit(fault=fault, nodes=nodes, chosen=nodes)
    if fault.family in STOPS:
        return _resolve_stop(fault, cluster, limits, random)
    if fault.family in CLOCKS:
        return _resolve_clock_fault(fault, cluster, limits, random)
    if fault.family in RESOURCE_FAULTS:
        return _resolve_resource_fault(fault, cluster, limits, random)
    if fault.family == "admin":
        return _resolve_admin_operation(fault, cluster, model, random)
    if fault.family in ("clients.timeout", "patient-clients"):
        return Unit(fault=fault)
    unit = _resolve_link_fault(fault, cluster, limits, random)
    # Simulated services (`sockets`) may use datagrams, which can be duplicated even if connections are reliable.
    if fault.family == "old-messages" and (model.reliable or model.fifo) and not model.sockets:
        return replace(unit, grudge=(), downgraded="links keep the order of messages here")
    if model.reliable and fault.family in LOSSY:
        return replace(unit, grudge=(), downgraded="links lose and repeat nothing here")
    return unit


def _resolve_stop(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    """Select servers to kill or pause. If the model admits none of them, try weaker fault types on the same servers."""
    family = fault.family
    chosen = _select(fault.on, _stoppable(family, cluster, model), cluster, random)
    nodes, reason = admit(family, chosen, cluster, model)
    if nodes or not reason:
        downgraded = f"no more, since {reason}" if reason else ""
        return Unit(fault=fault, nodes=nodes, chosen=nodes, downgraded=downgraded)
    for weaker in FAMILIES[family].fallbacks:
        nodes, _ = admit(weaker, chosen, cluster, model)
        if nodes:
            downgraded = f"instead of {family}, since {reason}"
            return Unit(fault=replace(fault, family=weaker), nodes=nodes, chosen=nodes, downgraded=downgraded)
    return Unit(fault=fault, downgraded=reason)


def _resolve_availability_check(fault: Fault, cluster: ClusterState, model: FaultModel, random: Random) -> Unit:
    """Select as many servers as the system guarantees to stay available without, leaders first.

    Servers that have failed permanently or lost a disk already count as unavailable.
    """
    present = sorted(cluster.up - cluster.starting - cluster.paused - cluster.lost)
    missing = Counter(group for name, group in cluster.groups.items() if name not in present)
    selected = _select(fault.on, present, cluster, random)
    nodes = []
    for name in sorted(selected, key=lambda name: cluster.roles.get(name) not in PRIMARY_ROLES):
        group = cluster.groups.get(name, "")
        is_below_limit = missing[group] < max_unavailable(model.tolerance(group))
        if is_below_limit and not rejection_reason(fault.family, name, cluster, model):
            missing[group] += 1
            nodes.append(name)
            cluster = state_after(fault.family, name, cluster)
    chosen = tuple(sorted(nodes))
    return Unit(fault=fault, nodes=chosen, chosen=chosen, downgraded="" if nodes else "no further server may be away")


def _resolve_clock_fault(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    """Select clocks that may be skewed and do not have this fault yet.

    Each error is between half of the bound and the full bound, so that a fast and a slow clock differ widely.
    """
    is_drift = fault.family == "clock.drift"
    skewed = cluster.drifting if is_drift else cluster.jumped

    def bound(name: str) -> float:
        requested = fault.rate * PER_BILLION if is_drift else fault.largest_jump
        if model is None:
            return requested
        tolerance = model.tolerance(cluster.groups[name])
        return min(requested, tolerance.drift * PER_BILLION if is_drift else tolerance.jump)

    eligible = [name for name in sorted(cluster.groups) if name not in skewed and bound(name) > 0]
    chosen = _select_eligible(fault.on, eligible, cluster, random)
    signs = CLOCK_SHAPES[fault.shape]
    amounts = {name: random.choice(signs) * int(random.uniform(0.5, 1) * bound(name)) for name in chosen}
    downgraded = "" if amounts else "every clock that may go wrong is wrong already"
    return Unit(
        fault=fault,
        nodes=tuple(amounts),
        chosen=tuple(amounts),
        amounts=tuple(amounts.values()),
        downgraded=downgraded,
    )


def _resolve_resource_fault(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    """Select live servers that tolerate this resource fault and do not have it yet."""
    affected = cluster.hampered.get(fault.family, frozenset())

    def is_tolerated(name: str) -> bool:
        return model is None or tolerates(model.tolerance(cluster.groups[name]), fault.family, model)

    eligible = [name for name in sorted(cluster.up) if name not in affected and is_tolerated(name)]
    nodes = _select_eligible(fault.on, eligible, cluster, random)
    downgraded = "" if nodes else "no server is left to hit"
    return Unit(fault=fault, nodes=nodes, chosen=nodes, downgraded=downgraded)


def _resolve_admin_operation(fault: Fault, cluster: ClusterState, model: FaultModel, random: Random) -> Unit:
    operation = fault.type or random.choice(sorted(model.admin) or [""])
    if operation not in model.admin or cluster.administer is None:
        offered = operation in model.admin
        reason = "the operation before was not done" if offered else f"the system has no operation {operation!r}"
        return Unit(fault=fault, operation=operation, downgraded=reason)
    argument = cluster.administer(operation, random)
    downgraded = "there was nothing to do" if argument is None else ""
    return Unit(fault=fault, operation=operation, input=argument, downgraded=downgraded)


def _resolve_link_fault(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    servers, clients = tuple(sorted(cluster.groups)), tuple(sorted(cluster.clients))
    targets_client = cluster.trigger in clients and fault.on == "trigger"
    candidates = [cluster.trigger] if targets_client and cluster.trigger else sorted(cluster.up) or list(servers)
    chosen = _select(fault.ends[0], candidates, cluster, random)  # `ends` is `on`, split at ">".
    nodes = Nodes(servers, clients, tuple(sorted(name for name in chosen if name in (*servers, *clients))))

    if len(fault.ends) > 1:  # `A > B`
        receivers = _select(fault.ends[1], servers, cluster, random)
        pairs = ((src, dst) for src in nodes.chosen for dst in sorted(receivers) if dst in (*servers, *clients))
        grudge = tuple((src, dst) for src, dst in pairs if src != dst and (src in servers or dst in servers))
    elif fault.family == "partition":
        grudge = SHAPES[fault.shape].generate(nodes, random)
    else:
        # A request fault's shape selects the request or its response, and not the links.
        grudge = _links_of(nodes, "" if fault.family in REQUESTS else fault.shape)

    # Leave out the links of servers that do not tolerate network faults (`Tolerance.cut`).
    protected = {name for name, group in cluster.groups.items() if model is not None and not model.tolerance(group).cut}
    spared = [name for name in sorted(protected) if any(name in link for link in grudge)]
    allowed = tuple(filter(protected.isdisjoint, grudge)) if spared else grudge
    downgraded = f"not the links of {' '.join(spared)}, which the system relies on" if spared else ""
    return Unit(fault=fault, grudge=allowed, chosen=nodes.chosen, downgraded=downgraded)


MESSAGE_SHAPES: Mapping[str, Callable[[bool, bool], bool]] = {
    "": lambda src, dst: not (src and dst),
    "requests": lambda src, dst: src and not dst,
    "replies": lambda src, dst: dst and not src,
    "servers": lambda src, dst: not src and not dst,
}
"""For each message fault shape, a filter on (sender is a client, receiver is a client). Two clients never talk."""


@lru_cache(64)
def _links_of(nodes: Nodes, shape: str) -> tuple[tuple[str, str], ...]:
    """Return every link (src, dst) from or to a chosen node that carries messages of this shape."""
    all_nodes = sorted((*nodes.servers, *nodes.clients))
    matches = MESSAGE_SHAPES[shape]
    chosen = set(nodes.chosen)
    clients = set(nodes.clients)
    links = (link for link in permutations(all_nodes, 2) if not chosen.isdisjoint(link))
    return tuple((src, dst) for src, dst in links if matches(src in clients, dst in clients))


def _stoppable(family: Family, cluster: ClusterState, model: FaultModel | None) -> list[str]:
    """Return the candidates for a kill or pause: the running servers whose group allows it, or else all of them."""
    running = sorted(cluster.up - cluster.paused if family == "pause" else cluster.up)
    if model is None:
        return running
    if family == "corruption":  # Only one server may be damaged, so it is hit again.
        running = [name for name in running if name in cluster.lost] or running
    return [name for name in running if limit(family, model.tolerance(cluster.groups[name]))] or running


def _select_eligible(on: str, eligible: Sequence[str], cluster: ClusterState, random: Random) -> tuple[str, ...]:
    """Like `_select`, but sort the nodes, and drop ineligible ones even if the selector names them."""
    if not eligible:
        return ()
    return tuple(sorted(name for name in _select(on, eligible, cluster, random) if name in eligible))


def _select(on: str, candidates: Sequence[str], cluster: ClusterState, random: Random) -> list[str]:
    """Return the nodes that a selector chooses. Their order is random, unless the selector lists them by name."""
    half = len(candidates) // 2
    counts = {"one": 1, "minority": max(1, (len(candidates) - 1) // 2), "majority": half + 1, "all": len(candidates)}
    if on in counts:
        return random.sample(candidates, min(counts[on], len(candidates)))
    if on == "trigger":
        return [name for name in candidates if name == cluster.trigger] or _select("one", candidates, cluster, random)
    reference = reference_in(on)
    if on == "primaries":
        matches = [name for name in candidates if cluster.roles.get(name) in PRIMARY_ROLES]
    elif reference.kind == "role":
        matches = [name for name in candidates if cluster.roles.get(name) == reference.name]
    elif reference.unit is not None:  # `unit:N` and `rest:N` match the targets of fault N, and `others:N` inverts that.
        earlier_targets = cluster.hit.get(reference.unit, ())
        matches = [name for name in candidates if (name in earlier_targets) != (reference.kind == "others")]
        if reference.kind == "rest":  # All of that fault's targets but one, preferably a follower.
            shuffled = random.sample(matches, len(matches))
            return sorted(shuffled, key=lambda name: cluster.roles.get(name) in PRIMARY_ROLES)[1:]
    elif on in SUCCESSION_SELECTORS and on not in cluster.groups:  # A server's name wins.
        matches = [name for name in candidates if name in _by_succession(on, cluster)]
        matches = random.sample(matches, 1) if matches and on == "follower" else matches
    elif on == "group":
        group = random.choice(sorted({cluster.groups[name] for name in candidates if name in cluster.groups}) or [""])
        matches = [name for name in candidates if cluster.groups.get(name) == group]
    else:  # A list of names, such as `s1,s2`.
        return [name.strip() for name in on.split(",")]
    return random.sample(matches, len(matches)) or _select("one", candidates, cluster, random)


def _by_succession(on: str, cluster: ClusterState) -> Sequence[str]:
    """Resolve `leader` (the newest current leader), `ex-leader` (the newest other one) or `followers` (the rest)."""
    leader = [name for name in cluster.leaders if cluster.roles.get(name) in PRIMARY_ROLES][-1:]
    ex_leader = [name for name in cluster.leaders if name not in leader][-1:]
    others = [name for name in cluster.groups if name not in leader + ex_leader]
    return {"leader": leader, "ex-leader": ex_leader, "followers": others, "follower": others}[on]
