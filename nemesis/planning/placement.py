"""Samples when a random fault starts, at a time or at a trigger, and which servers it targets."""

from collections import Counter
from collections.abc import Mapping, Sequence
from random import Random

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.system import FaultModel

from ..family import CLOCKS, FAMILIES, KILLS, PACKETS, Family
from ..fault import Trigger, TriggerEvent
from ..sampling import log_uniform, weighted
from ..selection import limit
from .parameters import ScheduleContext

TRIGGERED_SHARE = 1 / 3
"""The share of faults that wait for an event: these hit short windows, as during a sync, far sooner than timed ones."""
TRIGGER_EVENTS: Mapping[TriggerEvent, tuple[int, int]] = {
    "before_send": (2, 100),
    "after_send": (3, 100),
    "deliver": (2, 100),
    "invoke": (2, 10),
    "complete": (2, 10),
    "role": (2, 3),
}
"""For each trigger event, its weight and the maximum `Trigger.n`."""
CLIENT_EVENTS: Sequence[TriggerEvent] = ("invoke", "complete")
"""The only events in `TRIGGER_EVENTS` that can be observed for external programs."""
SYNC_EVENTS: Mapping[TriggerEvent, tuple[int, int]] = {"sync_start": (1, 10), "sync_done": (1, 10)}
"""Additional trigger events for kills, which lose unsynced writes."""
DISK_TRIGGER_SHARE = 1 / 3
"""The share of a traced program's kills that a disk event triggers."""
DISK_EVENT_WEIGHTS: Mapping[tuple[TriggerEvent, str], int] = {
    ("writes", "after_send"): 4,
    ("writes", "other"): 1,
    ("sync_start", ""): 2,
    ("sync_done", ""): 1,
}
"""Weights for these events. A program that sends and then writes may have acknowledged data that it has not stored."""
BLOCKED_WRITE_SHARE = 1 / 3
BLOCKED_RANGE_NS = (2 * MILLISECOND, 20 * MILLISECOND)
"""The share of a single server's other kills that first block a write, and the range for how long they block it."""

TRIGGER_TARGET_SHARE = 1 / 2
"""Of the faults that an event at a server triggers, the share that target this server."""
MESSAGE_SELECTORS = {"all": 6, "primaries": 2, "one": 2}
SERVER_SELECTORS = {"primaries": 5, "one": 3, "minority": 2}
"""Selector weights. Leaders are targeted most, because a split brain requires cutting off a primary."""
POWER_SELECTORS = {"all": 3, "majority": 2, "primaries": 2, "one": 1}


def sample_start(family: Family, start: int, model: FaultModel, random: Random) -> int | Trigger:
    if random.random() >= TRIGGERED_SHARE:
        return start
    events = {**TRIGGER_EVENTS, **SYNC_EVENTS} if family in KILLS else TRIGGER_EVENTS
    if model.foreign:
        events = {moment: events[moment] for moment in CLIENT_EVENTS}
    moment = weighted({moment: weight for moment, (weight, _) in events.items()}, random)
    return Trigger(moment=moment, n=int(log_uniform(random, 1, events[moment][1] + 1)), after=start)


def sample_selector(at: int | Trigger, weights: Mapping[str, int], random: Random) -> str:
    at_server = isinstance(at, Trigger) and at.moment not in ("invoke", "complete")
    return "trigger" if at_server and random.random() < TRIGGER_TARGET_SHARE else weighted(weights, random)


def with_disk_trigger(at: int | Trigger, on: str, start: int, run: ScheduleContext) -> tuple[int | Trigger, str]:
    """Return the `at` and `on` for a kill of a traced program. Some kills wait for a server to write or sync.

    If one thread writes while another one responds, the write usually wins the race, so some kills first block a write.
    Only a single server gets these, because replicas would still have the data.

    The kill's start time seeds these choices, so that all other faults are the same as in real mode.
    """
    random = Random(start)
    target = "all" if on == "all" else "trigger"
    if random.random() < DISK_TRIGGER_SHARE:
        (moment, type_), n = weighted(DISK_EVENT_WEIGHTS, random), random.randint(1, 5)
        return Trigger(moment=moment, type=type_, n=n, after=start), target
    if len(run.groups) == 1 and random.random() < BLOCKED_WRITE_SHARE:
        type_ = random.choice(("after_send", "other"))
        wait = int(log_uniform(random, *BLOCKED_RANGE_NS))
        return Trigger(moment="writes", type=type_, after=start, wait=wait), target
    return at, on


def selector_weights(family: Family, run: ScheduleContext) -> Mapping[str, int]:
    """Return the selector weights. All servers, or a whole group, are stopped only if some group tolerates that.

    Power failures and runs with `beyond_tolerance` are exempt from this rule.
    """
    if family == "power":
        return POWER_SELECTORS
    if FAMILIES[family].rate_range or family in (*CLOCKS, *PACKETS):
        return MESSAGE_SELECTORS
    sizes = Counter(run.groups.values())
    may_stop_group = run.beyond_tolerance or any(
        limit(family, run.model.tolerance(group)) >= size for group, size in sizes.items()
    )
    if family == "partition" or not may_stop_group:
        return SERVER_SELECTORS
    return {**SERVER_SELECTORS, "all": 1, "group": 1} if len(sizes) > 1 else {**SERVER_SELECTORS, "all": 1}
