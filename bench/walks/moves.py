"""The moves of a walk. Each is written once for all kinds of systems, and says what it needs.

A move is a verb, perhaps with an argument: `isolate leader`. docs/reference/faults.md#walks describes them.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import partial
from random import Random
from typing import Any, Final, Literal

from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.search_tuning import INSTANT_NS, instant_delay
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.database import Admin
from splitbrain.systems.system import FaultModel

from ..runner.controllers.stepped import Steps
from .abilities import Abilities, Trait
from .cluster import Cluster, Pace, up_to
from .driver import Driver
from .traffic import Traffic

QUICK_RESTART_NS: Final = 10 * MILLISECOND
"""How long an external server stays down. It should be back before the next election begins."""
POWER_FAULTS: Final = ("power", "disk.reorder", "disk.torn")
HOLDS: Final = ("links.hold", "messages.hold")
DISK_ERRORS: Final = ("files.errors", "files.full")
HOT_INTERVAL_NS: Final = 2 * MILLISECOND

MESSAGE_FAULTS: Final[Mapping[str, Mapping[str, Mapping[str, Any]]]] = {
    "lose": {"messages.loss": {"rate": 0.05}, "packets.loss": {"rate": 0.15}},
    "lose-responses": {
        "messages.loss": {"shape": "replies", "rate": 0.7},
        "packets.reset": {"shape": "replies", "rate": 0.7},
    },
    "reorder": {"messages.delay": {"rate": 0.3, "delay": 0.04}, "packets.delay": {"delay": 0.004, "jitter": 0.004}},
    "delay": {
        "messages.delay": {"shape": "servers", "rate": 0.1, "delay": 1},
        "links.hold": {"shape": "servers", "rate": 0.1},
    },
    "duplicate": {"messages.duplicate": {"shape": "servers", "rate": 0.5, "delay": 0.02}},
    "duplicate-requests": {"messages.duplicate": {"shape": "requests", "rate": 0.3, "delay": 3}},
    "redeliver": {"old-messages": {"shape": "servers", "rate": 1.0}},
    "redeliver-often": {"old-messages": {"shape": "servers", "rate": 1.0, "delay": 0.025}},
}
"""The faults that hit random messages while consecutive steps name them. Times are relative to the failover time."""


@dataclass(frozen=True)
class Scope:
    """The state that a walk's moves share. `message_faults` has the ids of the active `MESSAGE_FAULTS`."""

    driver: Driver
    cluster: Cluster
    traffic: Traffic
    moments: Moments
    pace: Pace
    model: FaultModel
    random: Random
    operations: Mapping[str, Admin]
    """The administrative operations of external servers."""
    message_faults: dict[str, int] = field(default_factory=dict)


@dataclass(frozen=True)
class Move:
    """A move needs one of the fault types `families`, if it has any, and all the `traits`."""

    run: Callable[[Scope, str], Steps | None]
    takes: Literal["", "target", "moment", "count"] = ""
    families: tuple[str, ...] = ()
    traits: frozenset[Trait] = frozenset()

    def is_possible(self, group: Abilities, families: frozenset[str]) -> bool:
        return self.traits <= group.traits and not (self.families and families.isdisjoint(self.families))


# Departures, which last until `heal`


def _partition(shape: str, walk: Scope, target: str, *, rejects: bool = False) -> None:
    """In a large group, further servers leave too: together, or each alone."""
    servers = walk.cluster.with_minority(walk.cluster.servers(target))
    is_separate = len(servers) > 1 and walk.random.random() < 1 / 3
    sides = [[name] for name in servers] if is_separate else [servers]
    for side in sides:
        walk.cluster.inject("partition", ",".join(side), side, shape=shape, reject=rejects and walk.model.foreign)


def _one_way(pattern: str, walk: Scope, target: str) -> None:
    """Clients still get the servers' responses, because they may be wrong."""
    servers = walk.cluster.servers(target)
    if others := [name for name in walk.cluster.group_of if name not in servers]:
        walk.cluster.inject("partition", pattern.format(",".join(servers), ",".join(others)), servers)


def _link(walk: Scope, target: str) -> tuple[str, str]:
    """Return the target, and the other end of the moment's packet or else a random neighbor."""
    server, moments = walk.cluster.servers(target)[0], walk.moments
    talkers = {moments.actor: moments.peer, moments.peer: moments.actor}
    members = walk.cluster.group_of[server].members
    others = [name for name in members if name != server] or [name for name in walk.cluster.group_of if name != server]
    return server, talkers.get(server) or walk.random.choice(others)


def _cut(walk: Scope, target: str) -> None:
    """Cut one link, in one direction or both. The end that does not lead counts as absent."""
    server, other = _link(walk, target)
    absent = [other if server == walk.cluster.leader_of(walk.cluster.group_of[server]) else server]
    directions = [f"{server} > {other}", f"{other} > {server}"]
    for link in walk.random.choice((directions, directions, directions[:1], directions[1:])):
        walk.cluster.inject("partition", link, absent)


def _hold(walk: Scope, target: str) -> None:
    """Delay one direction of one link. Its messages arrive at the next `heal`."""
    family = walk.cluster.family(HOLDS)
    link = " > ".join(walk.random.sample(_link(walk, target), 2))
    walk.cluster.inject(family, link, rate=0.0 if family == "links.hold" else 1.0)


def _stop(family: str, walk: Scope, target: str) -> None:
    """An external server counts as down until it serves, and the fault model may allow only one. Isolate instead."""
    cluster = walk.cluster
    servers = cluster.servers(target)
    is_blocked = walk.model.traced and (cluster.degraded or not all(map(cluster.is_serving, cluster.group.members)))
    if is_blocked and "partition" in cluster.group.selected and len(cluster.group_of) > 1:
        _partition("isolate", walk, target, rejects=family == "kill")
    else:
        cluster.inject(family, ",".join(servers), servers)


def _remove(walk: Scope, target: str) -> None:
    """Remove a server from the cluster. At the next `heal`, it joins again without its data."""
    server = walk.cluster.servers(target)[0]
    walk.cluster.inject("members", server, [server])


def _bridge(walk: Scope, target: str) -> None:
    """Two majorities share the target."""
    bridge = walk.moments.actor = walk.cluster.servers(target)[0]
    others = [name for name in walk.cluster.group_of[bridge].members if name != bridge]
    walk.random.shuffle(others)
    left, right = ",".join(others[::2]), ",".join(others[1::2])
    if right:
        walk.cluster.inject("partition", f"{left} > {right}")
        walk.cluster.inject("partition", f"{right} > {left}")


def _hide(walk: Scope, _: str) -> Steps:
    """Otherwise retries give both sides equal logs. The absent servers' responses are evidence, and must get out."""
    yield from walk.driver.sleep(walk.random.choice((0, 2 * walk.pace.latency)))
    if absent := walk.cluster.absent:
        walk.cluster.inject("partition", ",".join(absent), shape="deaf-fully")


def _trap(walk: Scope, _: str) -> None:
    """Cut the clients off from the majority, so that their retries reach only the logs of absent servers."""
    if walk.cluster.absent:
        clients = ",".join(f"c{thread}" for thread in range(walk.traffic.client_count))
        walk.cluster.inject("partition", f"{clients} > {','.join(walk.cluster.present)}", reject=walk.model.foreign)


# Short faults


def _restart(families: Collection[str], walk: Scope, target: str) -> Steps:
    family = walk.cluster.family(families)
    lasts = QUICK_RESTART_NS if walk.model.traced else INSTANT_NS
    walk.cluster.hit(target, family, delay=instant_delay(family), lasts=lasts)
    yield from walk.driver.sleep(2 * INSTANT_NS)


def _stall(walk: Scope, target: str) -> Steps:
    """Syncs hang before the power fails, so a response that does not wait for them is sent meanwhile."""
    stall = walk.pace.brief // 2
    walk.cluster.hit(target, "power", delay=stall, rate=walk.random.choice((0, 0, 1)), lasts=stall + QUICK_RESTART_NS)
    for _ in range(walk.random.randint(1, 4)):
        walk.traffic.write(walk.traffic.home)
    yield from walk.driver.sleep(stall + INSTANT_NS)


def _fail_disk(walk: Scope, target: str) -> None:
    """A short error hits a single call, after which the server may go on as if it had succeeded."""
    lasts = walk.random.choice((3 * MILLISECOND, walk.pace.brief))
    walk.cluster.hit(target, walk.cluster.family(DISK_ERRORS), rate=1.0, lasts=lasts)


def _jump(walk: Scope, target: str) -> None:
    """Each clock jumps in its own direction, until `heal`. The sizes range from about a lease to far more than any."""
    size = walk.random.choice((2, 8, 100)) * walk.pace.election
    walk.cluster.hit(target, "clock.jump", delay=size)


def _race(walk: Scope, _: str) -> Steps:
    """Pause the group until its timers are due, so that several servers start an election at once."""
    walk.cluster.hit("all", "pause", lasts=walk.pace.election)
    yield from walk.driver.sleep(walk.pace.election)


def _administer(walk: Scope, target: str) -> Steps:
    """The operations of Python nodes choose their own servers. A write is in flight meanwhile, and sets the key."""
    cluster, traffic = walk.cluster, walk.traffic
    name = walk.random.choice(sorted(walk.model.admin) or [""])
    traffic.write(traffic.home)
    yield from walk.driver.sleep(INSTANT_NS)
    server = cluster.servers(target)[0]
    operation = walk.operations.get(name)
    group = cluster.groups.get(operation.group) if operation else None
    if group is None:
        server = traffic.contact_for(server) or "all"
    elif server not in group.members:
        server = cluster.leader_of(group)
    # An external server's call keeps its fault active until the response.
    lasts = walk.pace.failover if operation is None or operation.undo else INSTANT_NS
    cluster.inject("admin", server, type=name, lasts=lasts)


def _follow(walk: Scope, most: str) -> Steps:
    """Keep writing while an administrative operation is in progress, so that a moment can come in a later phase."""
    yield from walk.driver.sleep(INSTANT_NS)
    for number in range(up_to(int(most), walk.random)):
        if walk.moments.reached or not walk.moments.is_administering():
            return
        walk.traffic.write(walk.traffic.home, follows=True)
        yield from walk.traffic.wait(min(walk.pace.latency << number, walk.pace.brief))


def _lose_response(walk: Scope, _: str) -> Steps:
    """Cut a client off once its write has probably arrived. It retries when the servers may have forgotten it."""
    traffic, pace = walk.traffic, walk.pace
    if len(traffic.idle_threads(traffic.home)) < 3:  # The other requests need some too.
        return
    call = traffic.write(traffic.home, follows=True, timeout=10 * pace.failover)
    yield from walk.driver.sleep(pace.latency * 2 // 3)
    if call is not None and not call.is_over:
        lasts = walk.random.choice((1, 2, 6)) * pace.election
        client = f"c{call.request.thread}"
        walk.cluster.inject("partition", client, shape="isolate-fully", reject=walk.model.foreign, lasts=lasts)


def _message_fault(name: str, walk: Scope, _: str) -> None:
    if name not in walk.message_faults:
        family = walk.cluster.family(MESSAGE_FAULTS[name])
        fields = dict(MESSAGE_FAULTS[name][family])
        times = {key: int(fields[key] * walk.pace.failover) for key in ("delay", "jitter") if key in fields}
        walk.message_faults[name] = walk.driver.start_fault(family=family, **fields | times)


# Requests


def _write(walk: Scope, target: str) -> None:
    walk.traffic.write(walk.cluster.servers(target)[0])


def _read(walk: Scope, target: str) -> None:
    walk.traffic.read(walk.cluster.servers(target)[0])


def _requests(walk: Scope, most: str) -> Steps:
    """Most go to the last known leader, even if it is cut off. Its log then has entries that cannot commit."""
    traffic, random = walk.traffic, walk.random
    for _ in range(random.randint(1, int(most))):
        server = traffic.home if random.random() < 0.75 else random.choice(walk.cluster.group.members)
        if not (traffic.mixed(server) or traffic.has_routing):
            yield from walk.driver.sleep(walk.pace.brief, partial(traffic.idle_threads, server))


def _serve(walk: Scope, _: str) -> Steps:
    """Without a majority or a failover, an absent server may be needed. Waiting for long would teach nothing."""
    cluster = walk.cluster
    voters = cluster.voters(cluster.group)
    has_majority = 2 * len({*cluster.absent}.intersection(voters)) < len(voters)
    may_serve = not cluster.absent or (has_majority and walk.model.failover != 0)
    yield from walk.traffic.serve(walk.pace.patience if may_serve else walk.pace.election)


def _burst(walk: Scope, most: str) -> Steps:
    if not walk.moments.reached:
        yield from walk.traffic.burst(up_to(int(most), walk.random))


def _hammer(walk: Scope, count: str) -> Steps:
    """One client at a time writes the key, and the others keep reading it. Some bugs need two reads during a write."""
    traffic, write = walk.traffic, None
    for _ in range(int(count)):
        server = walk.random.choice([*walk.cluster.group_of])
        if write is None or write.is_over:
            write = traffic.write(server, follows=True)
        else:
            traffic.read(server, follows=True, key=traffic.key)
        yield from walk.driver.sleep(int(walk.random.expovariate(1 / HOT_INTERVAL_NS)))


# Waits. Each ends early at the awaited moment.


def _watch(walk: Scope, moment: str) -> None:
    """The backlog of a partition makes external servers reply and respond, which is none of these moments."""
    is_draining = walk.model.traced and moment != "rare"
    since = max(walk.driver.now, walk.cluster.healed_at + walk.pace.brief * is_draining)
    count = walk.random.choice((1, 1, 2)) if moment == "reply" and walk.model.traced else 1  # A pre-vote adds one.
    walk.moments.watch(moment, walk.cluster.present, since, count)


def _count(walk: Scope, most: str) -> None:
    walk.moments.watch("packet", walk.cluster.suspects(), walk.driver.now, up_to(int(most), walk.random))


def _wait(walk: Scope, _: str) -> Steps:
    yield from walk.traffic.wait(min(walk.pace.patience, walk.pace.failover))


def _rest(walk: Scope, _: str) -> Steps:
    """Let timers expire."""
    yield from walk.traffic.wait(int(walk.pace.election * walk.random.uniform(1, 1.5)))


def _linger(walk: Scope, _: str) -> Steps:
    """Let some of the messages in flight arrive."""
    yield from walk.driver.sleep(walk.random.randrange(2 * walk.pace.latency + 1))


_PEERS: Final = frozenset[Trait]({"peers"})
_ROUTING: Final = frozenset[Trait]({"routing"})
_RETRIES: Final = frozenset[Trait]({"retries"})
_PARTITION: Final = ("partition",)

FAULT_MOVES: Final = {
    "isolate": Move(partial(_partition, "isolate"), "target", _PARTITION, _PEERS),
    "reject": Move(partial(_partition, "isolate", rejects=True), "target", _PARTITION, _PEERS),
    "mute": Move(partial(_one_way, "{0} > {1}"), "target", _PARTITION, _PEERS),
    "deafen": Move(partial(_one_way, "{1} > {0}"), "target", _PARTITION, _PEERS),
    "cut": Move(_cut, "target", _PARTITION, _PEERS),
    "hold": Move(_hold, "target", HOLDS, _PEERS),
    "bridge": Move(_bridge, "target", _PARTITION, frozenset({"failover"})),
    "pause": Move(partial(_stop, "pause"), "target", ("pause",)),
    "kill": Move(partial(_stop, "kill"), "target", ("kill",)),
    "remove": Move(_remove, "target", ("members",)),
    "restart": Move(partial(_restart, ["kill"]), "target", ("kill",)),
    "power": Move(partial(_restart, POWER_FAULTS), "target", POWER_FAULTS),
    "stall": Move(_stall, "target", ("power",)),
    "fail-disk": Move(_fail_disk, "target", DISK_ERRORS),
    "jump": Move(_jump, "target", ("clock.jump",)),
    "administer": Move(_administer, "target", ("admin",)),
}
"""The moves whose coverage a search reports."""
MOVES: Final = {
    **FAULT_MOVES,
    "heal": Move(lambda walk, _: walk.cluster.heal()),
    "hide": Move(_hide, "", _PARTITION, _ROUTING),
    "trap": Move(_trap, "", _PARTITION, _ROUTING),
    "race": Move(_race, "", ("pause",), _PEERS),
    "lose-response": Move(_lose_response, "", _PARTITION, _RETRIES),
    **{
        name: Move(partial(_message_fault, name), "", tuple(families), _PEERS)
        for name, families in MESSAGE_FAULTS.items()
    },
    "write": Move(_write, "target"),
    "read": Move(_read, "target"),
    "requests": Move(_requests, "count"),
    "serve": Move(_serve),
    "burst": Move(_burst, "count"),
    "follow": Move(_follow, "count"),
    "hammer": Move(_hammer, "count"),
    "watch": Move(_watch, "moment"),
    "count": Move(_count, "count"),
    "wait": Move(_wait),
    "rest": Move(_rest),
    "linger": Move(_linger),
}
