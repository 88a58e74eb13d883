"""Draws scenarios: outages with the further faults that expose a known kind of mistake.

Two faults that are drawn independently seldom meet in the way that a bug needs. A scenario places them on purpose:

    takeover      the leader is away until another one leads; meanwhile the others restart, or clocks run apart
    laggard       a follower is away until its timers have run out, and restarts there
    interruption  the leader is away, and a server is killed in one of the first syncs with which it reacts
    no quorum     no majority can talk, so that all servers give up on each other
    storm         many operations and quick restarts, while a link is cut or a follower is away
    flood         only writes, until a server does something rare, such as a compaction; then servers restart
    loss          a follower stops for good, and the leader is away

The server that returns has old data. So many scenarios have a sequel, in which the others need that server at once.
Scenarios know only roles and the time scale. bench/runner/controllers/scenario.py carries them out, one after the
other.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import chain, islice
from random import Random
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND, SECOND

from ..family import Family
from ..fault import Fault, Trigger, TriggerEvent
from ..plan import Traffic
from ..sampling import log_uniform, weighted
from ..selection import limit
from .outages import Target
from .schedule import clock_step

Way = tuple[Family, str]
"""How an outage takes a server away: a family, and the shape of a partition."""

OF_LEADERS: Final[Mapping[Way, int]] = {
    ("partition", "isolate"): 8,
    ("partition", "sides"): 1,
    ("kill", ""): 1,
    ("pause", ""): 1,
}
IN_PART: Final[Mapping[Way, int]] = {("partition", "link"): 4, ("partition", "deaf"): 1, ("partition", "mute"): 1}
OF_FOLLOWERS: Final[Mapping[Way, int]] = {("partition", "isolate"): 4, ("kill", ""): 1, ("pause", ""): 1}
NOTICED_AT_ONCE: Final[Mapping[Way, int]] = {("kill", ""): 4, ("partition", "isolate"): 1, ("pause", ""): 1}
ISOLATED: Final[Mapping[Way, int]] = {("partition", "isolate"): 1}
IN_STORMS: Final[Mapping[Way, int]] = {("partition", "link"): 4, ("partition", "isolate"): 1, ("kill", ""): 1}
"""The ways by weight. A server that is cut off goes on serving, which finds most."""

FAILOVER: Final = (3 / 2, 3 / 2)
TIMERS: Final = (1 / 2, 1)
"""How long an outage waits for a failover at most, and how long another one lasts. These and the following times are
bounds, as parts of the time scale."""
LINGER: Final = (1 / 200, 1 / 5)
AT_ONCE: Final = (1 / 2000, 1 / 100)
STAGGER: Final = (1 / 10, 1 / 2)
RESTART: Final = (1 / 2000, 1 / 100)
LATE: Final = (0.7, 0.9)
"""When a server restarts whose timers have run out, as parts of the outage."""

DENSE: Final = SECOND
"""The longest outage in which clients send requests at full pace."""
STORM: Final = (DENSE / 2, DENSE)
AFTER_HANDLER: Final = (10 * MILLISECOND, 80 * MILLISECOND)
"""Time to answer the write that a rare handler belongs to, but not to overwrite it."""

KILLS_IN_STORM: Final = 4
IN_REACTION, IN_STORM = (2, 6), (2, 5)
"""The bounds of the number of events for which a kill waits, in an interruption and in a storm."""
FLOOD, LOSS, LAST_RESTART = 2 / 5, 1 / 3, 1 / 3
"""The shares of runs that begin with a flood, that end with a loss, and that restart all servers after the heal."""


def scenarios(
    names: Collection[str], target: Target, count: int, first: int, random: Random
) -> tuple[tuple[Fault, ...], tuple[tuple[int, Traffic], ...]]:
    """The faults of `count` scenarios, numbered from `first`, and the traffic during each of their outages.

    The faults are of the families in `names`, and `partition` must be one of these.
    """
    plan = _Plan(names, target, first, random)
    first_ones: list[_Scenario] = []
    if count > 2 and "between-writes" in names and plan.chance(FLOOD):
        first_ones.append(_flood)  # All servers still have the same log, and would compact it at the same write.
    if target.model.failover:
        first_ones.append(_takeover)  # Each run is to have a failover.
    chosen = list(islice(chain(first_ones, _dealt(plan)), count))
    if count > 2 and "crash" in names and plan.chance(LOSS):
        chosen[-1] = _loss
    for scenario in chosen:
        scenario(plan)
    if "kill" in names and plan.chance(LAST_RESTART):
        plan.kill("all", Trigger(moment="served"))
    return tuple(plan.faults), tuple(plan.traffic.items())


class _Plan:
    """The faults that were drawn so far, and the means to draw more."""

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
        """A time between these parts of the system's time scale (nanoseconds)."""
        return max(MILLISECOND, int(self.target.scale * log_uniform(self.random, *parts)))

    def length(self, parts: tuple[float, float]) -> int:
        """The same for an outage that is not dense."""
        return max(DENSE + MILLISECOND, self.time(parts))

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
        ways: Mapping[Way, int],
        on: str,
        lasts: int,
        after: Fault | None = None,
        traffic: Traffic = "write",
        **fields: Any,
    ) -> Fault:
        """An outage in one of these ways. It begins when clients are served, or else at the end of `after`."""
        allowed = {way: weight for way, weight in ways.items() if way[0] in self.names}
        family, shape = weighted(allowed, self.random)
        at = MILLISECOND if after is None else _at("return", after)
        self.traffic[self.next_unit] = traffic if after is None else "rest"  # A write would replace the last outage's.
        return self.add(family=family, shape=shape, on=on, at=at, lasts=lasts, outage=True, **fields)

    def kill(self, on: str, at: Trigger, family: Family = "kill") -> Fault:
        return self.add(family=family, on=on, at=at, lasts=self.time(RESTART))

    @property
    def most_down(self) -> int:
        """The number of servers that may be down at once."""
        groups = self.target.model.groups.values()
        return max(limit("kill", tolerance) for tolerance in groups) if "kill" in self.names else 0

    def may_kill_during(self, outage: Fault) -> bool:
        return self.most_down > (outage.family != "partition")

    @property
    def worst_kill(self) -> Family:
        """The kill that does most damage to a write that is on its way to the disk."""
        families: tuple[Family, ...] = ("disk.torn", "disk.reorder")
        return next((family for family in families if family in self.names), "kill")


_Scenario = Callable[[_Plan], None]


def _dealt(plan: _Plan) -> Iterator[_Scenario]:
    """The scenarios that the system allows, dealt like cards, so that a short run seldom has one kind twice."""
    deck: list[_Scenario] = [_laggard, _laggard, _no_quorum]
    if plan.most_down:
        deck += [_storm, _storm, _storm]
    if plan.target.model.failover:
        deck += [_takeover, _partial_takeover, _partial_takeover]
        deck += [_interruption, _interruption] if plan.most_down else []
    while True:
        yield from plan.random.sample(deck, len(deck))


def _takeover(plan: _Plan, after: Fault | None = None) -> None:
    """The leader is away until another one leads. Followers that restart or have fast clocks may elect it too early."""
    goes_on = after is None and plan.chance(1 / 3)
    linger = MILLISECOND if goes_on else plan.time(LINGER)  # The followers may not even know of the first commit.
    outage = plan.outage(OF_LEADERS, "leader", plan.length(FAILOVER), after, linger=linger)
    if plan.chance(1 / 2) and plan.may_kill_during(outage):
        _restart(plan, f"others:{outage.unit}", _at("outage", outage, plan.time(AT_ONCE)))
    _clocks_apart(plan, outage)
    if goes_on:
        _takeover(plan, outage)
    elif after is None:
        _sequel(plan, outage)


def _partial_takeover(plan: _Plan) -> None:
    """The leader loses only some links, so it may go on beside its successor. Those that still hear it restart."""
    outage = plan.outage(IN_PART, "leader", plan.length(TIMERS), linger=plan.time(LINGER))
    if plan.chance(1 / 2) and plan.may_kill_during(outage):
        _restart(plan, f"others:{outage.unit}", plan.late_in(outage))
    _clocks_apart(plan, outage)


def _laggard(plan: _Plan) -> None:
    """A follower misses writes, and begins an election that it cannot finish. It may restart in that state."""
    outage = plan.outage(OF_FOLLOWERS, "follower", plan.length(TIMERS))
    if outage.family == "partition" and plan.most_down and plan.chance(2 / 3):
        plan.kill(f"unit:{outage.unit}", plan.late_in(outage))
    if not plan.target.model.failover and plan.may_kill_during(outage) and plan.chance(2 / 3):
        # Without a leader each server leads its own requests, and relies on what the others have promised.
        _restart(plan, f"others:{outage.unit}", _at("outage", outage, plan.time(AT_ONCE)))
    _clocks_apart(plan, outage)
    _sequel(plan, outage)


def _interruption(plan: _Plan) -> None:
    """A repair or an election is cut short, and its reason vanishes in the same moment. Somebody has to finish it."""
    ways = NOTICED_AT_ONCE if plan.most_down > 1 else ISOLATED
    until = Trigger(moment="start", follows=plan.next_unit + 1)
    outage = plan.outage(ways, "leader", plan.length(TIMERS), traffic="rest", until=until)  # A write would cause syncs.
    at = Trigger(moment="sync_start", n=plan.random.randint(*IN_REACTION), follows=outage.unit)
    plan.kill("trigger", at, plan.worst_kill)


def _no_quorum(plan: _Plan) -> None:
    """All requests time out. Afterwards the servers have to find each other again."""
    plan.outage({("partition", "thirds"): 1}, "all", plan.length(TIMERS))


def _storm(plan: _Plan) -> None:
    """Quick restarts in the middle of requests. Often one server is hit each time, so that it must recover twice."""
    outage = plan.outage(IN_STORMS, "follower", int(plan.random.uniform(*STORM)), traffic="workload")
    if not plan.may_kill_during(outage):
        return
    hits_one = plan.chance(2 / 3)
    before, node = outage, "primaries" if hits_one and plan.target.roles else ""
    for _ in range(KILLS_IN_STORM):
        moment: TriggerEvent = "sync_start" if plan.chance(2 / 3) else "after_send"
        at = Trigger(moment=moment, n=plan.random.randint(*IN_STORM), follows=before.unit, node=node)
        before = plan.kill("trigger", at, plan.worst_kill if moment == "sync_start" else "kill")
        node = f"unit:{before.unit}" if hits_one else ""
    if plan.chance(2 / 3):
        _restart(plan, "all", _at("return", outage))


def _flood(plan: _Plan) -> None:
    """Servers restart in a rare handler. Or all restart just after it, before later writes repair its mistake."""
    servers = len(plan.target.servers)
    until = Trigger(moment="start", follows=plan.next_unit + 1)
    outage = plan.outage(IN_STORMS, "follower", DENSE, traffic="flood", until=until)
    rare = Trigger(moment="writes", n=servers, follows=outage.unit)
    if plan.chance(2 / 3):
        _restart(plan, "all", replace(rare, wait=int(log_uniform(plan.random, *AFTER_HANDLER))))
    else:
        for _ in range(servers):
            plan.kill("trigger", rare)


def _loss(plan: _Plan) -> None:
    """A follower stops for good. The others must overcome an outage without it."""
    outage = plan.outage(OF_LEADERS, "leader", plan.length(TIMERS))
    plan.add(family="crash", on="follower", at=_at("outage", outage), lasts=outage.lasts)


def _sequel(plan: _Plan, outage: Fault) -> None:
    """Perhaps a fault that makes the others depend on the server that returns, before it has caught up."""
    sequel = weighted({"none": 2, "restart": 4, "takeover": 1, "partner": 2}, plan.random)
    if sequel == "restart" and plan.most_down:
        restart = _restart(plan, f"others:{outage.unit}", _at("return", outage))
        if plan.most_down >= len(plan.target.servers) - 1 and plan.chance(2 / 3):  # Only one of them is back soon.
            at = Trigger(moment="stop", follows=restart.unit)
            plan.add(family="kill", on=f"rest:{restart.unit}", at=at, lasts=plan.time(STAGGER))
    elif sequel == "takeover" and plan.target.model.failover:
        _takeover(plan, outage)
    elif sequel == "partner" and len(plan.target.servers) > 2:
        plan.outage({("partition", "with-one"): 1}, f"unit:{outage.unit}", plan.length(TIMERS), outage)


def _restart(plan: _Plan, on: str, at: Trigger) -> Fault:
    """A restart of several servers. If they may not be down at once, random ones of them restart in a row."""
    servers = len(plan.target.servers)
    kill = plan.kill(on, at)
    for _ in range(0 if plan.most_down >= servers - 1 else servers - 1):
        kill = plan.kill(on, Trigger(moment="stop", follows=kill.unit, wait=plan.time(AT_ONCE)))
    return kill


def _clocks_apart(plan: _Plan, outage: Fault) -> None:
    """In some outages, the worst clocks for a lease: its holder's is behind, and those of the others are ahead."""
    model = plan.target.model
    drift = max(tolerance.drift for tolerance in model.groups.values())
    amounts: Mapping[Family, Mapping[str, float]] = {
        "clock.jump": {"delay": clock_step(model, plan.random)},
        "clock.drift": {"rate": drift},
    }
    until = Trigger(moment="stop", follows=outage.unit)
    for family, amount in amounts.items():
        if family in plan.names and plan.chance(1 / 2):
            for whom, shape in (("unit", "behind"), ("others", "ahead")):
                on, at = f"{whom}:{outage.unit}", _at("outage", outage, plan.time(AT_ONCE))
                plan.add(family=family, on=on, shape=shape, at=at, lasts=outage.lasts, until=until, **amount)


def _at(moment: TriggerEvent, outage: Fault, wait: int = 0) -> Trigger:
    return Trigger(moment=moment, follows=outage.unit, wait=wait)
