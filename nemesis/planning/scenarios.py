"""Generates *scenarios*: faults that are timed relative to each other to expose a known class of bug.

Independent random faults seldom line up in the way that a bug needs. So each scenario has an *outage*, a fault that
keeps a server unavailable, and ties other faults to its start (the event `outage`) or its end (`return`). For example:

    fault 0   isolate a follower until its timers expire
    fault 1   late in that outage, restart it                   on="unit:0", the targets of fault 0
    fault 2   at its return, restart all other servers          on="others:0"

Fault 2 is a *sequel*: it makes the cluster depend on the returning server, whose data is stale. The scenarios are:

    takeover      the leader is unavailable until it is replaced; meanwhile the others restart, or clocks diverge
    laggard       the example above
    interruption  the leader is unavailable, and a server is killed in one of the first syncs that follow
    no quorum     no majority is connected, so all servers give up on each other
    storm         many operations and quick restarts, while a link is cut or a follower is unavailable
    flood         only writes, until a server runs a rare handler, such as a compaction; then servers restart
    loss          a follower fails permanently while the leader is unavailable

They rely only on roles and on the *time scale*, within which the system's timers expire. The probabilities only set how
often each variant is tried. bench/runner/controllers/scenario.py executes the scenarios in sequence.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import chain, islice
from random import Random
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND, SECOND

from ..family import STOPS, Family
from ..fault import Fault, Trigger, TriggerEvent
from ..plan import Traffic
from ..sampling import log_uniform, weighted
from ..selection import limit
from .outages import Target
from .schedule import clock_step

OutageType = tuple[Family, str]
"""How an outage makes a server unavailable: a fault type, and for a partition its shape."""

LEADER_OUTAGES: Final[Mapping[OutageType, int]] = {
    ("partition", "isolate"): 8,
    ("partition", "sides"): 1,
    ("kill", ""): 1,
    ("pause", ""): 1,
}
PARTIAL_OUTAGES: Final[Mapping[OutageType, int]] = {
    ("partition", "link"): 4,
    ("partition", "deaf"): 1,
    ("partition", "mute"): 1,
}
FOLLOWER_OUTAGES: Final[Mapping[OutageType, int]] = {("partition", "isolate"): 4, ("kill", ""): 1, ("pause", ""): 1}
NOTICED_AT_ONCE: Final[Mapping[OutageType, int]] = {("kill", ""): 4, ("partition", "isolate"): 1, ("pause", ""): 1}
ISOLATED: Final[Mapping[OutageType, int]] = {("partition", "isolate"): 1}
STORM_OUTAGES: Final[Mapping[OutageType, int]] = {
    ("partition", "link"): 4,
    ("partition", "isolate"): 1,
    ("kill", ""): 1,
}
"""Weights for each type of outage. Partitions find the most bugs, because an isolated server keeps serving."""

FAILOVER: Final = (3 / 2, 3 / 2)
TIMERS: Final = (1 / 2, 1)
"""The time limit of an outage that waits for a failover, and the length of any other outage. These and the next four
ranges are fractions of the system's time scale.
"""
LINGER: Final = (1 / 200, 1 / 5)  # How long an outage continues after the failover.
AT_ONCE: Final = (1 / 2000, 1 / 100)  # The delay of a fault that directly follows an event.
STAGGER: Final = (1 / 10, 1 / 2)  # How much longer some servers stay down than the first to restart.
RESTART: Final = (1 / 2000, 1 / 100)  # The downtime of a killed server.
LATE: Final = (0.7, 0.9)
"""When to restart a server whose timers have expired, as a fraction of the outage."""

MAX_DENSE_NS: Final = SECOND
"""The longest outage in which clients send requests at full pace."""
STORM_RANGE_NS: Final = (MAX_DENSE_NS / 2, MAX_DENSE_NS)
AFTER_HANDLER_NS: Final = (10 * MILLISECOND, 80 * MILLISECOND)
"""Enough time to acknowledge the write that caused a rare handler to run, but not to overwrite it."""

KILLS_IN_STORM: Final = 4
INTERRUPTION_EVENT_RANGE, STORM_EVENT_RANGE = (2, 6), (2, 5)
"""The range for the number of events that a kill waits for, in an interruption and in a storm."""
FLOOD_SHARE, LOSS_SHARE = 2 / 5, 1 / 3
"""The shares of runs that start with a flood, and that end with a loss."""


def scenarios(
    names: Collection[str], target: Target, count: int, first: int, random: Random
) -> tuple[tuple[Fault, ...], tuple[tuple[int, Traffic], ...]]:
    """Generate `count` scenarios. Return their faults, with ids from `first`, and (outage id, client traffic) pairs.

    `names` lists the allowed fault types, and must include `partition`.
    """
    plan = _PlanBuilder(names, target, first, random)
    first_ones: list[_Scenario] = []
    if count > 2 and "between-writes" in names and plan.chance(FLOOD_SHARE):
        first_ones.append(_flood)  # All servers still have the same log, and would compact it at the same write.
    if target.model.failover:
        first_ones.append(_takeover)  # Every run should have a failover.
    chosen = list(islice(chain(first_ones, _shuffled_scenarios(plan)), count))
    if count > 2 and "crash" in names and plan.chance(LOSS_SHARE):
        chosen[-1] = _loss
    for scenario in chosen:
        scenario(plan)
    return tuple(plan.faults), tuple(plan.traffic.items())


class _PlanBuilder:
    """Collects the scenarios' faults, and provides helpers to generate them."""

    def __init__(self, names: Collection[str], target: Target, first: int, random: Random) -> None:
        self.faults: list[Fault] = []
        self.traffic: dict[int, Traffic] = {}
        self.names = names
        self.target = target
        self.random = random
        self._first = first

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def time(self, parts: tuple[float, float]) -> int:
        """Sample a duration in nanoseconds between these fractions of the system's time scale."""
        return max(MILLISECOND, int(self.target.scale * log_uniform(self.random, *parts)))

    def length(self, parts: tuple[float, float]) -> int:
        """Sample an outage's duration: like `time`, but too long for clients to send at full pace (`MAX_DENSE_NS`)."""
        return max(MAX_DENSE_NS + MILLISECOND, self.time(parts))

    def late_in(self, outage: Fault) -> Trigger:
        return _at("outage", outage, int(outage.lasts * self.random.uniform(*LATE)))

    @property
    def next_unit(self) -> int:
        return self._first + len(self.faults)

    def add(self, **fields: Any) -> Fault:
        self.faults.append(Fault(unit=self.next_unit, **fields))
        return self.faults[-1]

    def outage(
        self,
        weights: Mapping[OutageType, int],
        on: str,
        lasts: int,
        after: Fault | None = None,
        traffic: Traffic = "write",
        **fields: Any,
    ) -> Fault:
        """Add an outage of a type sampled from `weights`. It starts when `after` ends, or once clients are served.

        Meanwhile, clients send one `write`, nothing (`rest`), the whole `workload`, or a `flood` of writes.
        """
        allowed = {(family, shape): weight for (family, shape), weight in weights.items() if family in self.names}
        family, shape = weighted(allowed, self.random)
        at = MILLISECOND if after is None else _at("return", after)
        # A new write would overwrite the one from the previous outage.
        self.traffic[self.next_unit] = traffic if after is None else "rest"
        return self.add(family=family, shape=shape, on=on, at=at, lasts=lasts, outage=True, **fields)

    def kill(self, on: str, at: Trigger, family: Family = "kill") -> Fault:
        return self.add(family=family, on=on, at=at, lasts=self.time(RESTART))

    @property
    def max_down(self) -> int:
        """The number of servers that may be down at once."""
        groups = self.target.model.groups.values()
        return max(limit("kill", tolerance) for tolerance in groups) if "kill" in self.names else 0

    def may_kill_during(self, outage: Fault) -> bool:
        already_down = 1 if outage.family in STOPS else 0
        return self.max_down > already_down

    @property
    def worst_kill(self) -> Family:
        """The allowed type of kill that does the most damage to a pending write."""
        families: tuple[Family, ...] = ("disk.torn", "disk.reorder")
        return next((family for family in families if family in self.names), "kill")


_Scenario = Callable[[_PlanBuilder], None]


def _shuffled_scenarios(plan: _PlanBuilder) -> Iterator[_Scenario]:
    """Yield the supported scenarios from a repeatedly shuffled deck, so that a short run has few duplicates."""
    deck: list[_Scenario] = [_laggard, _laggard, _no_quorum]
    if plan.max_down:
        deck += [_storm, _storm, _storm]
    if plan.target.model.failover:
        deck += [_takeover, _partial_takeover, _partial_takeover]
        deck += [_interruption, _interruption] if plan.max_down else []
    while True:
        yield from plan.random.sample(deck, len(deck))


def _takeover(plan: _PlanBuilder, after: Fault | None = None) -> None:
    """Remove the leader until it is replaced. Restarted followers or fast clocks may elect a successor too early."""
    repeats = after is None and plan.chance(1 / 3)
    # With `repeats`, the next takeover comes at once, when followers may not know of the new leader's first commit.
    linger = MILLISECOND if repeats else plan.time(LINGER)
    outage = plan.outage(LEADER_OUTAGES, "leader", plan.length(FAILOVER), after, linger=linger)
    if plan.chance(1 / 2) and plan.may_kill_during(outage):
        _restart(plan, f"others:{outage.unit}", _at("outage", outage, plan.time(AT_ONCE)))
    _skew_clocks(plan, outage)
    if repeats:
        _takeover(plan, outage)
    elif after is None:
        _sequel(plan, outage)


def _partial_takeover(plan: _PlanBuilder) -> None:
    """Cut only some of the leader's links, so that it may coexist with a successor. The others may restart."""
    outage = plan.outage(PARTIAL_OUTAGES, "leader", plan.length(TIMERS), linger=plan.time(LINGER))
    if plan.chance(1 / 2) and plan.may_kill_during(outage):
        _restart(plan, f"others:{outage.unit}", plan.late_in(outage))
    _skew_clocks(plan, outage)


def _laggard(plan: _PlanBuilder) -> None:
    """A follower misses writes, and begins an election that it cannot finish. It may restart in that state."""
    outage = plan.outage(FOLLOWER_OUTAGES, "follower", plan.length(TIMERS))
    if outage.family not in STOPS and plan.max_down and plan.chance(2 / 3):
        plan.kill(f"unit:{outage.unit}", plan.late_in(outage))
    if not plan.target.model.failover and plan.may_kill_during(outage) and plan.chance(2 / 3):
        # Without a leader each server leads its own requests, and relies on what the others have promised.
        _restart(plan, f"others:{outage.unit}", _at("outage", outage, plan.time(AT_ONCE)))
    _skew_clocks(plan, outage)
    _sequel(plan, outage)


def _interruption(plan: _PlanBuilder) -> None:
    """Interrupt a repair or election just as the outage that caused it ends. Some server must still complete it."""
    weights = NOTICED_AT_ONCE if plan.max_down > 1 else ISOLATED  # The kill below must still be allowed.
    until = Trigger(moment="start", follows=plan.next_unit + 1)  # The first kill below ends the outage.
    # Clients rest, because a write would cause syncs.
    outage = plan.outage(weights, "leader", plan.length(TIMERS), traffic="rest", until=until)
    at = Trigger(moment="sync_start", n=plan.random.randint(*INTERRUPTION_EVENT_RANGE), follows=outage.unit)
    plan.kill("trigger", at, plan.worst_kill)


def _no_quorum(plan: _PlanBuilder) -> None:
    """All requests time out. Afterwards the servers have to find each other again."""
    plan.outage({("partition", "thirds"): 1}, "all", plan.length(TIMERS))


def _storm(plan: _PlanBuilder) -> None:
    """Quick restarts in the middle of requests. Often one server is hit each time, so that it must recover twice."""
    outage = plan.outage(STORM_OUTAGES, "follower", int(plan.random.uniform(*STORM_RANGE_NS)), traffic="workload")
    if not plan.may_kill_during(outage):
        return
    hits_same_server = plan.chance(2 / 3)
    previous = outage
    node = "primaries" if hits_same_server and plan.target.roles else ""
    for _ in range(KILLS_IN_STORM):
        moment: TriggerEvent = "sync_start" if plan.chance(2 / 3) else "after_send"
        at = Trigger(moment=moment, n=plan.random.randint(*STORM_EVENT_RANGE), follows=previous.unit, node=node)
        previous = plan.kill("trigger", at, plan.worst_kill if moment == "sync_start" else "kill")
        node = f"unit:{previous.unit}" if hits_same_server else ""
    if plan.chance(2 / 3):
        _restart(plan, "all", _at("return", outage))


def _flood(plan: _PlanBuilder) -> None:
    """Servers restart in a rare handler. Or all restart just after it, before later writes repair its mistake."""
    servers = len(plan.target.servers)
    until = Trigger(moment="start", follows=plan.next_unit + 1)  # The first kill below ends the outage.
    outage = plan.outage(STORM_OUTAGES, "follower", MAX_DENSE_NS, traffic="flood", until=until)
    # Fires in a handler whose write sequence has occurred at most `n` times in the run.
    rare = Trigger(moment="writes", n=servers, follows=outage.unit)
    if plan.chance(2 / 3):
        _restart(plan, "all", replace(rare, wait=int(log_uniform(plan.random, *AFTER_HANDLER_NS))))
    else:
        for _ in range(servers):
            plan.kill("trigger", rare)


def _loss(plan: _PlanBuilder) -> None:
    """Fail a follower permanently. The other servers must recover from an outage without it."""
    outage = plan.outage(LEADER_OUTAGES, "leader", plan.length(TIMERS))
    plan.add(family="crash", on="follower", at=_at("outage", outage), lasts=outage.lasts)


def _sequel(plan: _PlanBuilder, outage: Fault) -> None:
    """Usually add a fault that makes the others depend on the returning server before it has caught up."""
    sequel = weighted({"none": 2, "restart": 4, "takeover": 1, "partner": 2}, plan.random)
    if sequel == "restart" and plan.max_down:
        restart = _restart(plan, f"others:{outage.unit}", _at("return", outage))
        # Kill all of them but one (`rest:N`) again, so that only one is back soon.
        if plan.max_down >= len(plan.target.servers) - 1 and plan.chance(2 / 3):
            at = Trigger(moment="stop", follows=restart.unit)
            plan.add(family="kill", on=f"rest:{restart.unit}", at=at, lasts=plan.time(STAGGER))
    elif sequel == "takeover" and plan.target.model.failover:
        _takeover(plan, outage)
    elif sequel == "partner" and len(plan.target.servers) > 2:
        # Cut it off again, together with one other server.
        plan.outage({("partition", "with-one"): 1}, f"unit:{outage.unit}", plan.length(TIMERS), outage)


def _restart(plan: _PlanBuilder, on: str, at: Trigger) -> Fault:
    """Restart several servers, in sequence and at random if they may not be down together. Return the last kill."""
    servers = len(plan.target.servers)
    kill = plan.kill(on, at)
    if plan.max_down >= servers - 1:
        return kill
    for _ in range(servers - 1):
        kill = plan.kill(on, Trigger(moment="stop", follows=kill.unit, wait=plan.time(AT_ONCE)))
    return kill


def _skew_clocks(plan: _PlanBuilder, outage: Fault) -> None:
    """Sometimes add the worst clock skew for a lease: the holder's clock is behind, and the others are ahead."""
    model = plan.target.model
    drift = max(tolerance.drift for tolerance in model.groups.values())
    amounts: Mapping[Family, Mapping[str, float]] = {
        "clock.jump": {"delay": clock_step(model, plan.random)},
        "clock.drift": {"rate": drift},
    }
    until = Trigger(moment="stop", follows=outage.unit)
    for family, amount in amounts.items():
        if family in plan.names and plan.chance(1 / 2):
            for selector, shape in (("unit", "behind"), ("others", "ahead")):
                on = f"{selector}:{outage.unit}"
                at = _at("outage", outage, plan.time(AT_ONCE))
                plan.add(family=family, on=on, shape=shape, at=at, lasts=outage.lasts, until=until, **amount)


def _at(moment: TriggerEvent, outage: Fault, wait: int = 0) -> Trigger:
    return Trigger(moment=moment, follows=outage.unit, wait=wait)
