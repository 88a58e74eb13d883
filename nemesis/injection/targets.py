"""Chooses the targets of a fault at the moment when it fires, from selectors, shapes and the fault model."""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from itertools import permutations
from random import Random

from msgspec.structs import replace

from splitbrain.systems.system import FaultModel

from ..family import CLOCKS, FAMILIES, LOSSY, PROCESSES, REQUESTS, STOPS, Family
from ..fault import ANY_CLASS, Fault, Unit
from ..partitions import SHAPES, Nodes
from ..sampling import weighted
from ..selection import away, limit, tolerates
from ..selectors import reference_in
from .admission import admit, after, objection_to
from .cluster_state import PRIMARY_ROLES, ClusterState

PER_BILLION = 1_000_000_000
BY_SUCCESSION = ("leader", "ex-leader", "followers", "follower")
DIRECTIONS: Mapping[str, tuple[int, ...]] = {"": (-1, 1), "ahead": (1,), "behind": (-1,)}
"""The shapes of clock faults, with the signs of their errors."""


def resolve(
    fault: Fault, cluster: ClusterState, model: FaultModel, random: Random, *, beyond_tolerance: bool = False
) -> Unit:
    """The fault with the nodes or links that it hits, kept within the fault model.

    Selectors draw from the servers that are up: `one` of them, a `minority` (as many as are fewer than half, at least
    one), a `majority` (as few as are more than half), `all`; `primaries` are those in a role of PRIMARY_ROLES, and
    `trigger` is the node at which the trigger fired; `role:NAME` those in that role, `unit:N` those that another unit
    hit. All these mean `one` where nobody qualifies. `group` are all of one group, `others:N` whom a unit did not hit.

    A kill is beyond the model if more of the group would be down than it tolerates, if more would be down or paused,
    taken together, than the larger of its two limits, or if the node's memory cannot be spared; a pause likewise.
    Nodes beyond it are left out; if none is left, the fault becomes a weaker one that the model allows.
    Links of groups that may not be cut are left alone, and clocks go wrong by no more than the model says. Whatever
    was changed is said in `downgraded`. `beyond_tolerance` lifts all this; clients are never stopped.

    ANY_CLASS becomes a class of messages that were sent so far, a rare one more often than its share.

    All randomness comes from `random`: equal arguments give equal units.
    """
    if fault.type == ANY_CLASS and fault.family not in REQUESTS:
        sent = {name: math.isqrt(count) for name, count in sorted(cluster.sent().items()) if count}
        fault = replace(fault, type=weighted(sent, random) if sent else "")
    unit = _aim(fault, cluster, model, random, beyond_tolerance)
    if fault.outage and (model.leaders or model.foreign):
        deposes = any(cluster.roles.get(name) in PRIMARY_ROLES for name in unit.chosen)
        if fault.on == "leader" and fault.linger and cluster.leaders and not deposes:
            # It fell into an election and hit a follower, so there is no failover to wait for.
            return replace(unit, fault=replace(unit.fault, lasts=min(fault.lasts, fault.linger), linger=0))
        return replace(unit, deposes=deposes)
    return unit


def _aim(fault: Fault, cluster: ClusterState, model: FaultModel, random: Random, beyond_tolerance: bool) -> Unit:
    limits = None if beyond_tolerance else model
    if fault.until_served:
        return _send_away(fault, cluster, model, random)
    if fault.family == "idle":
        return Unit(fault=fault, nodes=tuple(sorted(cluster.groups)))
    if fault.family == "stall":  # The thread stands already, if that is tolerated (thread_suspender.py).
        nodes = (cluster.trigger,) if cluster.trigger else ()
        return Unit(fault=fault, nodes=nodes, chosen=nodes)
    if fault.family in STOPS:
        return _stop(fault, cluster, limits, random)
    if fault.family in CLOCKS:
        return _disturb_clocks(fault, cluster, limits, random)
    if fault.family in PROCESSES:
        return _hamper(fault, cluster, limits, random)
    if fault.family == "admin":
        return _administer(fault, cluster, model, random)
    if fault.family in ("clients.timeout", "patient-clients"):
        return Unit(fault=fault)
    unit = _disturb(fault, cluster, limits, random)
    if fault.family == "old-messages" and (model.reliable or model.fifo) and not model.sockets:
        return replace(unit, grudge=(), downgraded="links keep the order of messages here")
    if model.reliable and fault.family in LOSSY:
        return replace(unit, grudge=(), downgraded="links lose and repeat nothing here")
    return unit


def _stop(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    wanted = fault.family
    chosen = _select(fault.on, _stoppable(wanted, cluster, model), cluster, random)
    nodes, objection = admit(wanted, chosen, cluster, model)
    if nodes or not objection:
        downgraded = f"no more, since {objection}" if objection else ""
        return Unit(fault=fault, nodes=nodes, chosen=nodes, downgraded=downgraded)
    for weaker in FAMILIES[wanted].weaker:
        nodes, _ = admit(weaker, chosen, cluster, model)
        if nodes:
            downgraded = f"instead of {wanted}, since {objection}"
            return Unit(fault=replace(fault, family=weaker), nodes=nodes, chosen=nodes, downgraded=downgraded)
    return Unit(fault=fault, downgraded=objection)


def _send_away(fault: Fault, cluster: ClusterState, model: FaultModel, random: Random) -> Unit:
    """As many of the selected servers as the system promises to serve without, leaders first.

    Servers that have stopped for good or lost a disk count as away already.
    """
    present = sorted(cluster.up - cluster.starting - cluster.paused - cluster.lost)
    missing = Counter(group for name, group in cluster.groups.items() if name not in present)
    selected = _select(fault.on, present, cluster, random)
    nodes = []
    for name in sorted(selected, key=lambda name: cluster.roles.get(name) not in PRIMARY_ROLES):
        group = cluster.groups.get(name, "")
        if missing[group] < away(model.tolerance(group)) and not objection_to(fault.family, name, cluster, model):
            missing[group] += 1
            nodes.append(name)
            cluster = after(fault.family, name, cluster)
    chosen = tuple(sorted(nodes))
    return Unit(fault=fault, nodes=chosen, chosen=chosen, downgraded="" if nodes else "no further server may be away")


def _disturb_clocks(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    """Clocks of servers whose groups may have wrong ones, and that are right at present: up to half the bound or more,
    fast or slow, so that two of them differ by as much as they may."""
    drift = fault.family == "clock.drift"
    wrong = cluster.drifting if drift else cluster.jumped

    def bound(name: str) -> float:
        asked = fault.rate * PER_BILLION if drift else fault.largest_jump
        if model is None:
            return asked
        tolerance = model.tolerance(cluster.groups[name])
        return min(asked, tolerance.drift * PER_BILLION if drift else tolerance.jump)

    right = [name for name in sorted(cluster.groups) if name not in wrong and bound(name) > 0]
    chosen = [name for name in _select(fault.on, right, cluster, random) if name in right] if right else []
    signs = DIRECTIONS[fault.shape]
    amounts = {name: random.choice(signs) * int(random.uniform(0.5, 1) * bound(name)) for name in sorted(chosen)}
    downgraded = "" if amounts else "every clock that may go wrong is wrong already"
    return Unit(
        fault=fault,
        nodes=tuple(amounts),
        chosen=tuple(amounts),
        amounts=tuple(amounts.values()),
        downgraded=downgraded,
    )


def _hamper(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    """Servers that are up, whose groups bear it, and that no other unit hampers in the same way."""
    already = cluster.hampered.get(fault.family, frozenset())

    def bears(name: str) -> bool:
        return model is None or tolerates(model.tolerance(cluster.groups[name]), fault.family, model)

    free = [name for name in sorted(cluster.up) if name not in already and bears(name)]
    nodes = tuple(sorted(name for name in _select(fault.on, free, cluster, random) if name in free)) if free else ()
    downgraded = "" if nodes else "no server is left to hit"
    return Unit(fault=fault, nodes=nodes, chosen=nodes, downgraded=downgraded)


def _administer(fault: Fault, cluster: ClusterState, model: FaultModel, random: Random) -> Unit:
    operation = fault.type or random.choice(sorted(model.admin) or [""])
    if operation not in model.admin or cluster.administer is None:
        offered = operation in model.admin
        reason = "the operation before was not done" if offered else f"the system has no operation {operation!r}"
        return Unit(fault=fault, operation=operation, downgraded=reason)
    given = cluster.administer(operation, random)
    downgraded = "there was nothing to do" if given is None else ""
    return Unit(fault=fault, operation=operation, input=given, downgraded=downgraded)


def _disturb(fault: Fault, cluster: ClusterState, model: FaultModel | None, random: Random) -> Unit:
    servers, clients = tuple(sorted(cluster.groups)), tuple(sorted(cluster.clients))
    aimed_at_clients = cluster.trigger in clients and fault.on == "trigger"
    candidates = [cluster.trigger] if aimed_at_clients and cluster.trigger else sorted(cluster.up) or list(servers)
    chosen = _select(fault.ends[0], candidates, cluster, random)
    nodes = Nodes(servers, clients, tuple(sorted(name for name in chosen if name in (*servers, *clients))))
    if len(fault.ends) > 1:
        receivers = _select(fault.ends[1], servers, cluster, random)
        pairs = ((src, dst) for src in nodes.chosen for dst in sorted(receivers) if dst in (*servers, *clients))
        grudge = tuple((src, dst) for src, dst in pairs if src != dst and (src in servers or dst in servers))
    elif fault.family == "partition":
        grudge = SHAPES[fault.shape].draw(nodes, random)
    else:
        grudge = _links_of(nodes, "" if fault.family in REQUESTS else fault.shape)
    kept = {name for name, group in cluster.groups.items() if model is not None and not model.tolerance(group).cut}
    spared = [name for name in sorted(kept) if any(name in link for link in grudge)]
    allowed = tuple(filter(kept.isdisjoint, grudge)) if spared else grudge
    downgraded = f"not the links of {' '.join(spared)}, which the system relies on" if spared else ""
    return Unit(fault=fault, grudge=allowed, chosen=nodes.chosen, downgraded=downgraded)


MESSAGES: Mapping[str, Callable[[bool, bool], bool]] = {
    "": lambda src, dst: not (src and dst),
    "requests": lambda src, dst: src and not dst,
    "replies": lambda src, dst: dst and not src,
    "servers": lambda src, dst: not src and not dst,
}
"""Which messages a message fault is about, by whether sender and receiver are clients, which never talk."""


@lru_cache(64)
def _links_of(nodes: Nodes, which: str) -> tuple[tuple[str, str], ...]:
    """Every link (src, dst) that ends at a chosen node and carries such messages."""
    everyone = sorted((*nodes.servers, *nodes.clients))
    wanted, chosen, clients = MESSAGES[which], set(nodes.chosen), set(nodes.clients)
    links = (link for link in permutations(everyone, 2) if not chosen.isdisjoint(link))
    return tuple(link for link in links if wanted(link[0] in clients, link[1] in clients))


def _stoppable(family: Family, cluster: ClusterState, model: FaultModel | None) -> list[str]:
    """The servers among which a kill or a pause chooses: those the model allows it for, or all if it allows none."""
    running = sorted(cluster.up - cluster.paused if family == "pause" else cluster.up)
    if model is None:
        return running
    if family == "corruption":  # Only one server may be damaged, so it is hit again.
        running = [name for name in running if name in cluster.lost] or running
    return [name for name in running if limit(family, model.tolerance(cluster.groups[name]))] or running


def _select(on: str, candidates: Sequence[str], cluster: ClusterState, random: Random) -> list[str]:
    """The chosen nodes, in random order, or in the given order if they are named."""
    half = len(candidates) // 2
    size = {"one": 1, "minority": max(1, (len(candidates) - 1) // 2), "majority": half + 1, "all": len(candidates)}
    if on in size:
        return random.sample(candidates, min(size[on], len(candidates)))
    if on == "trigger":
        return [each for each in candidates if each == cluster.trigger] or _select("one", candidates, cluster, random)
    reference = reference_in(on)
    if on == "primaries":
        found = [each for each in candidates if cluster.roles.get(each) in PRIMARY_ROLES]
    elif reference.kind == "role":
        found = [each for each in candidates if cluster.roles.get(each) == reference.name]
    elif reference.unit is not None:
        hit = cluster.hit.get(reference.unit, ())
        found = [each for each in candidates if (each in hit) != (reference.kind == "others")]
        if reference.kind == "rest":
            shuffled = random.sample(found, len(found))
            return sorted(shuffled, key=lambda each: cluster.roles.get(each) in PRIMARY_ROLES)[1:]
    elif on in BY_SUCCESSION and on not in cluster.groups:
        found = [each for each in candidates if each in _by_succession(on, cluster)]
        found = random.sample(found, 1) if found and on == "follower" else found
    elif on == "group":
        one = random.choice(sorted({cluster.groups[each] for each in candidates if each in cluster.groups}) or [""])
        found = [each for each in candidates if cluster.groups.get(each) == one]
    else:
        return [each.strip() for each in on.split(",")]
    return random.sample(found, len(found)) or _select("one", candidates, cluster, random)


def _by_succession(on: str, cluster: ClusterState) -> Sequence[str]:
    """The latest server to lead that still does, the one that led before it, or all others."""
    leader = [name for name in cluster.leaders if cluster.roles.get(name) in PRIMARY_ROLES][-1:]
    before = [name for name in cluster.leaders if name not in leader][-1:]
    others = [name for name in cluster.groups if name not in leader + before]
    return {"leader": leader, "ex-leader": before, "followers": others, "follower": others}[on]
