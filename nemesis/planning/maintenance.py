"""Adds an operator's actions to the schedule of external servers: administrative operations and graceful restarts.

Damage to files shows only after a restart, so some operations are followed by a stop of the same server:

    admin      compact      step_down     compact       read_only ▓▓▓
    stop          kill ▓                     deploy ▓
"""

from collections.abc import Iterator, Sequence
from itertools import count, cycle
from random import Random
from typing import Final

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream
from splitbrain.systems.traits import has_service_faults

from ..fault import Fault, Trigger
from ..plan import Plan
from ..sampling import log_uniform, weighted
from ..search_tuning import DOWNTIME_NS, instant_delay
from ..selection import parse
from .parameters import Parameters

OPERATION_INTERVAL_NS: Final = 2 * SECOND
DEPLOY_INTERVAL_NS: Final = 8 * SECOND
"""The mean times between faults. They shrink in a short run, so that each fault occurs `MIN_COUNT` times."""
MIN_COUNT: Final = 2
DURATION_RANGE_NS: Final = (20 * MILLISECOND, SECOND)
"""The time until an operation's undo step. It is short, because the operation may keep clients from being served."""
STOP_SHARE: Final = 1 / 4
STOP_DELAY_RANGE_NS: Final = (MILLISECOND, 300 * MILLISECOND)
"""The share of operations whose server is stopped, and the time from the operation's start until then."""
DEPLOY_SHARE: Final = 1 / 2
"""The share of runs with the default faults that have separate deploys."""
SELECTORS: Final = {"primaries": 2, "one": 1}


def with_maintenance(plan: Plan, test: Parameters) -> Plan:
    """Return the plan with these faults. They have their own random streams, so all other draws stay the same."""
    if not test.model.foreign or test.schedule or test.suite == 0:
        return plan
    model = test.model.among(test.groups)
    names = parse(test.faults, model, beyond_tolerance=test.beyond_tolerance)
    ids = count(1 + max((fault.unit for fault in plan.faults), default=-1))
    faults = list(plan.faults)
    if "admin" in names:
        stops = [name for name in ("kill", "power", "deploy") if name in names]
        faults += _operations(test, stops, ids)
    if "deploy" in names and not has_service_faults(model):  # An application has rolling deploys instead.
        faults += _deploys(test, ids, is_required="deploy" in test.faults or not faults)
    return replace(plan, faults=tuple(faults))


def _operations(test: Parameters, stops: Sequence[str], ids: Iterator[int]) -> Iterator[Fault]:
    random = stream(test.seed, "nemesis", "admin")
    names = random.sample(sorted(test.model.admin), len(test.model.admin))
    times = _times(test.expected_time, OPERATION_INTERVAL_NS, MIN_COUNT * len(names), random)
    for at, name in zip(times, cycle(names)):
        unit = next(ids)
        lasts = int(log_uniform(random, *DURATION_RANGE_NS))
        yield Fault(unit=unit, family="admin", type=name, on=weighted(SELECTORS, random), at=at, lasts=lasts)
        if stops and random.random() < STOP_SHARE:
            stop = random.choice(stops)
            wait = int(log_uniform(random, *STOP_DELAY_RANGE_NS))
            trigger = Trigger(moment="start", follows=unit, after=at, wait=wait)
            disk_stall = instant_delay(stop)
            yield Fault(unit=next(ids), family=stop, on=f"unit:{unit}", at=trigger, lasts=DOWNTIME_NS, delay=disk_stall)


def _deploys(test: Parameters, ids: Iterator[int], *, is_required: bool) -> Iterator[Fault]:
    random = stream(test.seed, "nemesis", "deploys")
    if random.random() < DEPLOY_SHARE or is_required:
        interval = OPERATION_INTERVAL_NS if is_required else DEPLOY_INTERVAL_NS
        for at in _times(test.expected_time, interval, MIN_COUNT, random):
            yield Fault(unit=next(ids), family="deploy", on=weighted(SELECTORS, random), at=at, lasts=DOWNTIME_NS)


def _times(duration: int, interval: int, min_count: int, random: Random) -> list[int]:
    """Divide the run into slots of about `interval`, and return a random time in each."""
    slots = max(min_count, duration // interval)
    return [int((slot + random.random()) * duration / slots) for slot in range(slots)]
