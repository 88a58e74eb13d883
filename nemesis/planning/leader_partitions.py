"""A fault schedule that cuts off one leader after another, and gives each deposed leader something to get wrong.

Old messages cross the partitions. If the system has administrative operations, one is requested as each partition
begins, so that it stays uncommitted. Independent random faults rarely line up in these ways.
"""

from random import Random
from typing import Final

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream

from ..fault import Fault
from ..plan import Outline
from ..sampling import log_uniform
from ..selection import SWARM, demanded, parse
from .outages import QUICK_FAILOVER_NS
from .parameters import Parameters
from .schedule import LONGER, SCHEDULE_LENGTH_NS

SHARE: Final = 1 / 8
"""The share of short runs with default faults that get this schedule."""
SHARE_WITH_ADMIN: Final = 1 / 4
"""The same for systems with administrative operations. Their schedule has two variants, with and without a crash."""
SHAPES: Final = ("with-one", "with-one", "isolate", "sides")
"""A run uses one of these. A deposed leader can do the most harm if it keeps a follower."""
DURATION_RANGE, GAP_RANGE = (0.4, 1.0), (0.1, 0.3)
"""The length of a partition and of the time between two, relative to the system's failover time."""
REDELIVERY_INTERVAL_RANGE_NS: Final = (10 * MILLISECOND, 40 * MILLISECOND)
"""The time between two rounds of redelivery."""
CRASH_SHARE: Final = 1 / 2
"""The share of runs with administrative operations in which a server first fails permanently."""


def leader_partitions(test: Parameters, outline: Outline) -> tuple[Fault, ...]:
    """Return this schedule, or () if the test or its seed gets the regular one."""
    # The user has chosen neither fault types, nor a schedule, nor explicit requests.
    is_default = test.faults == SWARM and not (test.schedule or test.has_requests)
    # `outages` is set only for a system with slow timers.
    is_short = outline.outages is None and test.expected_time < SCHEDULE_LENGTH_NS
    if not (is_default and is_short and test.reports_roles and test.servers >= 3 and _can_redeliver(test)):
        return ()
    model = test.model.among(test.groups)
    names = {*parse(SWARM, model), *demanded(SWARM, model)}  # All faults that a default run may use.
    random = stream(test.seed, "nemesis", "leader partitions")
    share = SHARE_WITH_ADMIN if "admin" in names else SHARE
    if not {"partition", "old-messages"} <= names or random.random() >= share:
        return ()
    faults = _partitions(test, names, random)
    return (*faults, *redelivery(test, len(faults)))


def redelivery(test: Parameters, unit: int) -> tuple[Fault, ...]:
    """Return a fault that delivers old messages across partitions for the whole run, or () if it is unsupported."""
    if not _can_redeliver(test):
        return ()
    interval = int(
        log_uniform(stream(test.seed, "nemesis", "redelivery"), *REDELIVERY_INTERVAL_RANGE_NS) * test.model.tempo
    )
    lasts = LONGER * test.expected_time  # Unserved clients make a run take longer than expected.
    return (Fault(unit=unit, family="old-messages", shape="servers", at=0, lasts=lasts, rate=1.0, delay=interval),)


def _can_redeliver(test: Parameters) -> bool:
    """Redelivery needs simulated Python nodes (`is_inspected`) that are not asyncio services."""
    return test.is_inspected and not test.is_service


def _partitions(test: Parameters, names: set[str], random: Random) -> list[Fault]:
    failover = test.model.failover or QUICK_FAILOVER_NS
    # `with-one` cuts off the leader and one follower. The others are a majority only with five servers or more.
    shape = random.choice([name for name in SHAPES if name != "with-one" or test.servers > 4])
    faults: list[Fault] = []
    at = int(failover * random.uniform(*DURATION_RANGE))
    if {"admin", "crash"} <= names and random.random() < CRASH_SHARE:
        faults.append(Fault(unit=0, family="crash", on="one", at=at // 2, lasts=failover))
    while at < LONGER * test.expected_time:
        lasts, gap = (int(failover * random.uniform(*bounds)) for bounds in (DURATION_RANGE, GAP_RANGE))
        faults.append(Fault(unit=len(faults), family="partition", on="primaries", shape=shape, at=at, lasts=lasts))
        if "admin" in names:
            faults.append(Fault(unit=len(faults), family="admin", at=at, lasts=lasts + gap // 2))
        at += lasts + gap
    return faults
