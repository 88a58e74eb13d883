"""Generates *outages*: faults that keep a server unavailable until another one has taken over.

Regular faults last up to about three seconds, which a system with a 10 s failover does not even notice. Its outage
might isolate the leader for up to 30 s (`lasts`), and end 2 s (`linger`) after a new one is elected. Outages come
first, and postpone the regular faults (bench/runner/controllers/outage.py). combinations.py adds faults inside them.

The planner calls `slow_outages` if it has already chosen their number, as it does for Python nodes and services with
slow timers. Otherwise it calls `outages`. Both depend on these fields of the fault model:

    failover   the declared failover time: 0 if there is no failover, and None if it is unknown
    foreign    whether the servers are external programs
    tempo      the factor by which durations grow for a slower system
    interval   a fixed mean fault length, which Maelstrom programs and running clusters have
"""

from collections.abc import Collection, Mapping, Sequence
from random import Random
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.system import FaultModel

from ..family import STOPS, Family
from ..fault import Fault
from ..sampling import log_uniform, weighted
from ..selection import allowed
from .schedule import SCHEDULE_LENGTH_NS

DEFAULT_OUTAGE_LIMIT_NS: Final = 80 * SECOND
"""An outage's time limit if no failover time is declared: a one-minute timer, plus time to observe its effects."""
MIN_OUTAGE_LIMIT_NS: Final = 3 * SECOND
"""The minimum time limit. The regular schedule covers shorter faults."""
OUTAGE_LIMIT_FACTOR: Final = 3
"""An outage's time limit as a multiple of the declared failover time."""
QUICK_FAILOVER_NS: Final = SECOND
"""Many regular faults outlast a failover of this length, so no outage is needed."""
LINGER_RANGE_NS: Final = (400 * MILLISECOND, 800 * MILLISECOND)
"""The range for the minimum time that an outage continues after the failover."""
MAX_TEMPO: Final = 6  # The largest factor by which that range is stretched.

SHARE: Final = 1 / 3
"""The share of runs with an outage if servers report no roles. Such an outage may last until its time limit."""
SHARE_WITH_ROLES: Final = 1 / 2
"""The share for nodes and services that report roles. Database runs are few, so with roles they all have outages."""
FULL_LIMIT_SHARE: Final = 2 / 3
"""Without roles or a failover time, the share of outages with the full time limit, which covers shorter timers too."""
UNTIL_SERVED_SHARE: Final = 1 / 2
"""The share of outages without roles that end when clients are served again. That signal can be misleading."""
FAMILY_WEIGHTS: Final[Mapping[Family, int]] = {"partition": 4, "kill": 1, "pause": 1}
"""Partitions find the most bugs, because an isolated server keeps serving."""
SHAPE_WEIGHTS: Final = {"isolate": 3, "sides": 1}

LEADER_SHARE: Final = 2 / 5
"""The share of a slow system's later outages that target the leader and wait for a failover."""
SLOW_LINGER: Final = (1 / 10, 1 / 2)
TIMED_DURATION_RANGE: Final = (2 / 3, 1)
"""As fractions of `Target.scale`: the time after a failover, and the length of a timed outage, which awaits none."""
TIMED_PARTITION_WEIGHTS: Final = {
    ("follower", "isolate"): 4,
    ("leader", "link"): 4,
    ("leader", "deaf"): 1,
    ("leader", "mute"): 1,
    ("previous", "with-one"): 2,
    ("one", "link"): 1,
    ("all", "thirds"): 1,
}
"""Weights for the target and shape of a timed partition. `previous` is the previous outage's target."""


class Target(Struct, frozen=True):
    """The system for which outages are generated.

    `roles` is whether its servers report their roles. `scale` is its *time scale*: the time within which its timers
    expire, as far as that is known (nanoseconds).
    """

    model: FaultModel
    servers: Sequence[str]
    roles: bool
    scale: int = MIN_OUTAGE_LIMIT_NS


def outage_limit(model: FaultModel) -> int:
    """Return the maximum time that an outage waits for a failover, in nanoseconds."""
    return (
        DEFAULT_OUTAGE_LIMIT_NS
        if model.failover is None
        else max(MIN_OUTAGE_LIMIT_NS, OUTAGE_LIMIT_FACTOR * model.failover)
    )


def outages(
    names: Collection[str], target: Target, *, swarm: bool, first: int, duration: int, random: Random
) -> tuple[Fault, ...]:
    """Generate the outages of a run with the fault types and patterns in `names`, with ids from `first`.

    `swarm` means that these are the default faults, not the user's choice. `duration` is the expected length of the
    fault phase without outages, in nanoseconds.
    """
    model = target.model
    families = _families(names, target)
    if not families:
        return ()

    # For external programs, the `leaders` pattern is a series of outages that rotate through the fault types.
    if model.foreign and "leaders" in names and not swarm:
        rotation = [*families]
        gap = int(2 * SECOND * model.tempo)
        times = range(MILLISECOND, max(duration, len(rotation) * gap), gap)
        return tuple(
            _outage(first + turn, rotation[turn % len(rotation)], at, target, random) for turn, at in enumerate(times)
        )

    needs_no_outage = model.failover is not None and model.failover <= (0 if model.foreign else QUICK_FAILOVER_NS)
    if needs_no_outage:
        return ()

    if model.foreign and target.roles:  # One outage per type. Default runs get a kill or a pause, but not both.
        stops = [family for family in families if family in STOPS]
        left_out = random.choice(stops) if swarm and len(stops) > 1 else None
        chosen = [family for family in families if family != left_out]
    else:
        share = SHARE_WITH_ROLES if target.roles else SHARE
        # At most one outage. Each schedule of a long run is one chance, and `(1 - share) ** chances` is the probability
        # that all of them miss.
        chances = 1 if model.interval else max(1, duration / model.tempo / SCHEDULE_LENGTH_NS)
        is_certain = model.failover is not None and (model.foreign or model.interval or not swarm)
        chosen = [weighted(families, random)] if is_certain or random.random() > (1 - share) ** chances else []
    return tuple(_outage(unit, family, MILLISECOND, target, random) for unit, family in enumerate(chosen, first))


def slow_outages(names: Collection[str], target: Target, count: int, first: int, random: Random) -> tuple[Fault, ...]:
    """Generate `count` outages for a system with slow timers, with ids from `first`.

    If the system has failover, the first targets the leader. Later ones may target a follower, or cut only some links.
    """
    families = _families(names, target)
    model = target.model
    if not families:
        return ()

    faults = []
    for unit in range(first, first + count):
        outage = _outage(unit, weighted(families, random), MILLISECOND, target, random)
        linger = max(outage.linger, int(target.scale * log_uniform(random, *SLOW_LINGER)))
        if model.failover and (unit == first or random.random() < LEADER_SHARE):
            faults.append(replace(outage, linger=linger if outage.linger else 0))
            continue
        # There may be no failover, so this outage lasts only until the timers have expired.
        timed = replace(
            outage, lasts=int(target.scale * random.uniform(*TIMED_DURATION_RANGE)), linger=linger, timeout=0
        )
        on, shape = weighted(TIMED_PARTITION_WEIGHTS, random) if outage.family == "partition" else ("follower", "")
        if on == "previous":
            on = f"unit:{unit - 1}" if faults else "one"
        faults.append(replace(timed, on=on, shape=shape, linger=0 if on == "follower" else linger))
    return tuple(faults)


def _families(names: Collection[str], target: Target) -> dict[Family, int]:
    """Return the weighted fault types that the run's outages may use."""
    usable = allowed(target.model) if "leaders" in names else names
    return {family: weight for family, weight in FAMILY_WEIGHTS.items() if family in usable and len(target.servers) > 1}


def _outage(unit: int, family: Family, at: int, target: Target, random: Random) -> Fault:
    """Generate an outage of the leader, or of a guessed one. It begins once clients are served, from `at` on."""
    model = target.model
    real_time = model.foreign or model.interval
    shape = "isolate" if real_time else weighted(SHAPE_WEIGHTS, random)
    linger = int(random.uniform(*LINGER_RANGE_NS) * (MAX_TEMPO if model.interval else min(model.tempo, MAX_TEMPO)))
    lasts = outage_limit(model)
    on = "leader"
    if not target.roles:  # Neither the leader nor the failover is visible, so guess the target and the duration.
        # Many programs begin with their first server as the leader, or with their last.
        on = weighted({target.servers[0]: 2, "primaries": 3, target.servers[-1]: 1}, random)
        if model.failover is None and random.random() >= FULL_LIMIT_SHARE:
            lasts = int(log_uniform(random, MIN_OUTAGE_LIMIT_NS, lasts))
        if not real_time and random.random() >= UNTIL_SERVED_SHARE:
            linger = 0  # Without `linger`, it takes all of `lasts`.
    # In some outages, clients get a longer timeout.
    extends_timeout = not real_time and random.random() < 1 / 3
    return Fault(
        unit=unit,
        family=family,
        at=at,
        lasts=lasts,
        on=on,
        shape=shape if family == "partition" else "",
        outage=True,
        linger=linger,
        timeout=int(log_uniform(random, lasts / 16, lasts / 4)) if extends_timeout else 0,
    )
