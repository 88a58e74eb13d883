"""Draws outages: faults that take a server away until another one has taken over.

The faults of a schedule last three seconds at most, which a system with slower timers does not even notice. An outage
comes before them, and the run waits for it (bench/runner/controllers/outage.py). Other faults are put into it in
combinations.py.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Final

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.system import FaultModel

from ..family import Family
from ..fault import Fault
from ..sampling import log_uniform, weighted
from ..selection import allowed
from .schedule import SECTION

LONGEST: Final = 80 * SECOND
"""The bound where the failover time is not stated: a timer of one minute, and time to see what follows from it."""
SHORTEST: Final = 3 * SECOND
"""Shorter lengths are those of the schedule."""
MARGIN: Final = 3
"""The bound where the failover time is stated, as a multiple of it."""
QUICK: Final = SECOND
"""Many faults of a schedule outlast a failover of this length, so that no outage is needed."""
LINGER: Final = (400 * MILLISECOND, 800 * MILLISECOND)
"""The least time for which an outage goes on after the failover."""
MOST_TEMPO: Final = 6

SHARE: Final = 1 / 3
"""The share of runs with an outage, where it may last to its bound because servers tell no roles."""
SHARE_WITH_ROLES: Final = 1 / 2
"""The same for nodes and services that tell their roles. Runs of databases are few, so each of them has outages."""
FULL: Final = 2 / 3
"""The share of outages of unknown length that have the longest one. It covers all shorter timers too."""
WATCHED: Final = 1 / 2
"""The share of outages without roles that end when clients are served again. This sign can mislead."""
FAMILY_WEIGHTS: Final[Mapping[Family, int]] = {"partition": 4, "kill": 1, "pause": 1}
"""A server that is cut off goes on serving, which finds most."""
SHAPE_WEIGHTS: Final = {"isolate": 3, "sides": 1}

OF_LEADERS: Final = 2 / 5
"""The share of a slow system's further outages that take the leader away."""
SLOW_LINGER: Final = (1 / 10, 1 / 2)
TIMED: Final = (2 / 3, 1)
"""As parts of its time scale: the time after a failover, and the length of an outage that does not wait for one."""
PARTIAL: Final = {
    ("follower", "isolate"): 4,
    ("leader", "link"): 4,
    ("leader", "deaf"): 1,
    ("leader", "mute"): 1,
    ("previous", "with-one"): 2,
    ("one", "link"): 1,
    ("all", "thirds"): 1,
}
"""The targets and shapes of such partitions, by weight. `previous` is the server that was away last."""


@dataclass(frozen=True)
class Target:
    """The system that outages are drawn for. `roles` says whether its servers tell who leads.

    `scale` is the time within which its timers run out, as far as that is known (nanoseconds).
    """

    model: FaultModel
    servers: Sequence[str]
    roles: bool
    scale: int = SHORTEST


def bound(model: FaultModel) -> int:
    """The longest time that a fault waits for a failover (nanoseconds)."""
    return LONGEST if model.failover is None else max(SHORTEST, MARGIN * model.failover)


def outages(
    names: Collection[str], target: Target, *, swarm: bool, first: int, duration: int, random: Random
) -> tuple[Fault, ...]:
    """The outages of a run with these families and patterns, numbered from `first`.

    `duration` is the expected length of the fault phase without them, in nanoseconds.
    """
    model = target.model
    families = _families(names, target)
    if not families:
        return ()
    if model.foreign and "leaders" in names and not swarm:
        turns, gap = [*families], int(2 * SECOND * model.tempo)
        times = range(MILLISECOND, max(duration, len(turns) * gap), gap)
        return tuple(
            _outage(first + turn, turns[turn % len(turns)], at, target, random) for turn, at in enumerate(times)
        )
    if model.failover is not None and model.failover <= (0 if model.foreign else QUICK):
        return ()
    if model.foreign and target.roles:
        stops = [family for family in families if family != "partition"]
        left_out = random.choice(stops) if swarm and len(stops) > 1 else None
        chosen = [family for family in families if family != left_out]
    else:
        share = SHARE_WITH_ROLES if target.roles else SHARE
        chances = 1 if model.interval else max(1, duration / model.tempo / SECTION)
        certain = model.failover is not None and (model.foreign or model.interval or not swarm)
        chosen = [weighted(families, random)] if certain or random.random() > (1 - share) ** chances else []
    return tuple(_outage(unit, family, MILLISECOND, target, random) for unit, family in enumerate(chosen, first))


def slow_outages(names: Collection[str], target: Target, count: int, first: int, random: Random) -> tuple[Fault, ...]:
    """So many outages for a system with slow timers, numbered from `first`.

    The first takes the leader away, if servers replace each other. Others may hit a follower, or cut only some links.
    """
    families, model = _families(names, target), target.model
    drawn = []
    for unit in range(first, first + count if families else first):
        outage = _outage(unit, weighted(families, random), MILLISECOND, target, random)
        linger = max(outage.linger, int(target.scale * log_uniform(random, *SLOW_LINGER)))
        if model.failover and (unit == first or random.random() < OF_LEADERS):
            drawn.append(replace(outage, linger=linger if outage.linger else 0))
            continue
        # No failover need come, so this outage lasts only until all timers have run out.
        timed = replace(outage, lasts=int(target.scale * random.uniform(*TIMED)), linger=linger, timeout=0)
        on, shape = weighted(PARTIAL, random) if outage.family == "partition" else ("follower", "")
        on = on if on != "previous" else f"unit:{unit - 1}" if drawn else "one"
        drawn.append(replace(timed, on=on, shape=shape, linger=0 if on == "follower" else linger))
    return tuple(drawn)


def _families(names: Collection[str], target: Target) -> dict[Family, int]:
    """The families of the run's outages, by weight."""
    named = allowed(target.model) if "leaders" in names else names
    return {family: weight for family, weight in FAMILY_WEIGHTS.items() if family in named and len(target.servers) > 1}


def _outage(unit: int, family: Family, at: int, target: Target, random: Random) -> Fault:
    model = target.model
    real_time = model.foreign or model.interval
    shape = "isolate" if real_time else weighted(SHAPE_WEIGHTS, random)
    linger = int(random.uniform(*LINGER) * (MOST_TEMPO if model.interval else min(model.tempo, MOST_TEMPO)))
    lasts, on = bound(model), "leader"
    if not target.roles:
        # Many programs begin with their first server as the leader, or with their last.
        on = weighted({target.servers[0]: 2, "primaries": 3, target.servers[-1]: 1}, random)
        if model.failover is None and random.random() >= FULL:
            lasts = int(log_uniform(random, SHORTEST, lasts))
        if not real_time and random.random() >= WATCHED:
            linger = 0
    patient = not real_time and random.random() < 1 / 3
    return Fault(
        unit=unit,
        family=family,
        at=at,
        lasts=lasts,
        on=on,
        shape=shape if family == "partition" else "",
        outage=True,
        linger=linger,
        timeout=int(log_uniform(random, lasts / 16, lasts / 4)) if patient else 0,
    )
