"""Adds short faults inside outages, and chains outages back to back, because many bugs need two faults at once.

An *outage* keeps a server unavailable until another has taken over, and for `linger` more. A follower that forgets its
promise in a restart, for example, does harm only while the isolated old leader still relies on that promise:

    outage        ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░░░░░░░░░░     the leader is cut off
    events        outage    failover    return
    short faults     ▓▓       ▓           ▓▓                   a follower, the new leader, the old one restart
    next outage                         ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓     the new leader fails just as the old one returns

`Target.scale` is the time within which the system's timers expire. An outage that is no longer than that is *timed*: it
expects no failover. A *rare handler* is one whose sequence of disk writes has seldom occurred, such as a compaction.
`model.foreign` means external programs.

The generators yield faults with `unit=0`, and `with_combined_faults` numbers them. Like all faults, they are kept
within the fault model when they fire (injection/admission.py).
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from random import Random
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND

from ..family import KILLS, STOPS, Family
from ..fault import Fault, Trigger, TriggerEvent
from ..sampling import log_uniform, weighted
from ..selection import limit
from .outages import Target
from .schedule import clock_step

CHAINED_SHARE: Final = 2 / 3
"""The share of outages that start when the previous one ends, instead of after clients are served again."""
IMMEDIATE_SHARE: Final = 1 / 2
"""The share of chained outages that give the returning server no time to catch up."""

SHORT_FAULTS: Final = {0: 1, 1: 4, 2: 2}
FEW_SHORT_FAULTS: Final = {0: 1, 1: 1}
"""Weights for the number of short faults in an outage. External programs get fewer, because they restart slowly."""
TRIGGER_AND_TARGET_WEIGHTS: Final[Mapping[tuple[TriggerEvent, str], int]] = {
    ("outage", "follower"): 3,
    ("outage", "others"): 3,
    ("outage", "unit"): 3,
    ("failover", "leader"): 2,
    ("failover", "follower"): 1,
    ("failover", "others"): 1,
    ("return", "unit"): 2,
    ("return", "all"): 1,
}
"""Weights for a short fault's trigger event and target. `unit` is the outage's server, and `others` are the rest."""
FAMILY_WEIGHTS: Final[Mapping[Family, int]] = {"kill": 4, "disk.reorder": 1, "disk.torn": 1, "pause": 1, "partition": 1}
DISK_FAULTS: Final[Sequence[Family]] = ("disk.torn", "disk.reorder")
"""The disk faults, most severe first."""
SHAPES: Final = ("isolate", "link", "deaf", "mute")

WAIT_RANGES: Final[Mapping[TriggerEvent, tuple[float, float]]] = {
    "outage": (1 / 500, 1 / 3),
    "failover": (1 / 10_000, 1 / 10),
    "return": (1 / 10_000, 1 / 10),
}
"""The delay between an event and its fault. This and the following ranges are fractions of `Target.scale`."""
ELECTION: Final = (1 / 10, 1 / 2)
NOTICED: Final = (1 / 3, 2 / 3)
"""The delay of a *late* fault, which gives the servers time to notice the outage first.

`ELECTION` applies in an outage that waits for a failover, and `NOTICED` in a timed one.
"""
LATE_SHARE, LATE_SHARE_IF_TIMED = 1 / 3, 5 / 6
"""The share of late faults in these two types of outage."""
RESTART_RANGE: Final = (1 / 1000, 1 / 10)
ABSENCE_RANGE: Final = (1 / 20, 1 / 2)
"""Fault durations. A restart tests persistence, so it is short. A pause or partition must last until it is noticed."""
AFTER_HANDLER: Final = (1 / 1000, 1 / 100)  # The delay from a rare handler to the restart of all servers.

CLOCK_SKEW_SHARES: Final[Mapping[Family, float]] = {"clock.jump": 1 / 2, "clock.drift": 1 / 2}
SYNC_KILL_SHARE: Final = 1 / 2
RARE_KILL_SHARE: Final = 1 / 4
"""The shares of outages with clock skew, with a kill during a sync, and with a kill in a rare handler."""
POWER_FAILURE_SHARE: Final = 2 / 3
CRASH_SHARE: Final = 1 / 2
"""The shares of runs in which all servers restart after a rare handler, and of long chains with a crash at the end."""
MAX_SYNCS: Final = 20  # A kill during a sync waits for at most this many syncs.


class _Context(Struct, frozen=True):
    """The inputs for generating faults: the system, the run's fault types and patterns, and the random stream."""

    target: Target
    names: Collection[str]
    random: Random

    def sample_duration(self, parts: tuple[float, float]) -> int:
        """Sample a duration in nanoseconds between these fractions of the system's time scale."""
        return max(MILLISECOND, int(self.target.scale * log_uniform(self.random, *parts)))

    def sample_trigger(self, moment: TriggerEvent, outage: Fault) -> Trigger:
        """Return a trigger soon after an event of the outage, or sometimes later, once the servers have noticed it."""
        is_timed = outage.lasts <= self.target.scale
        may_be_late = moment == "outage" and not self.target.model.foreign
        is_late = may_be_late and self.random.random() < (LATE_SHARE_IF_TIMED if is_timed else LATE_SHARE)
        wait = (
            self.sample_duration(NOTICED if is_timed else ELECTION)
            if is_late
            else self.sample_duration(WAIT_RANGES[moment])
        )
        return Trigger(moment=moment, follows=outage.unit, wait=wait)


def with_combined_faults(
    outages: Sequence[Fault], names: Collection[str], target: Target, random: Random
) -> tuple[Fault, ...]:
    """Return the outages, some of them chained, followed by the faults inside them."""
    if not outages:
        return ()
    context = _Context(target, names, random)
    chain = _chained(outages, context)
    generators = (_short_faults, _clock_skews, _kills_at_syncs, _rare_kills)
    inside = [fault for outage in chain for generate in generators for fault in generate(outage, context)]
    inside += _power_failure(chain[-1], context)
    if len(chain) > 2:
        inside += _crash(chain[-1], context)
    return (*chain, *(replace(fault, unit=unit) for unit, fault in enumerate(inside, chain[-1].unit + 1)))


def _chained(outages: Sequence[Fault], context: _Context) -> list[Fault]:
    """Return the outages, with some changed to start at the `return` of the previous one."""
    random, model = context.random, context.target.model
    chain = [outages[0]]
    for previous, outage in pairwise(outages):
        # Leave some outages unchained, and all that follow a kill or pause of an external program. It counts as down
        # until it serves again, so no other server could be stopped at its return.
        if random.random() >= CHAINED_SHARE or (model.foreign and previous.family in STOPS):
            chain.append(outage)
            continue
        wait = 0 if random.random() < IMMEDIATE_SHARE else context.sample_duration(WAIT_RANGES["return"])
        # The remaining servers may be unable to take over yet, and waiting for external programs is expensive.
        lasts = min(outage.lasts, 2 * context.target.scale) if model.foreign else outage.lasts
        chain.append(replace(outage, at=Trigger(moment="return", follows=previous.unit, wait=wait), lasts=lasts))
    return chain


def _short_faults(outage: Fault, context: _Context) -> Iterator[Fault]:
    """Generate restarts, pauses and partitions that an outage's events trigger."""
    random, model = context.random, context.target.model
    has_failover = outage.linger and outage.lasts > context.target.scale and not model.foreign
    weights = {
        (event, on): weight
        for (event, on), weight in TRIGGER_AND_TARGET_WEIGHTS.items()
        if has_failover or event != "failover"
    }
    for _ in range(weighted(FEW_SHORT_FAULTS if model.foreign else SHORT_FAULTS, random)):
        moment, selector = weighted(weights, random)
        families = {
            family: weight for family, weight in FAMILY_WEIGHTS.items() if _can_hit(family, selector, outage, context)
        }
        if not families:
            continue
        family = weighted(families, random)
        yield Fault(
            unit=0,
            family=family,
            at=context.sample_trigger(moment, outage),
            lasts=context.sample_duration(RESTART_RANGE if family in KILLS else ABSENCE_RANGE),
            on=f"{selector}:{outage.unit}" if selector in ("unit", "others") else selector,
            shape=random.choice(SHAPES) if family == "partition" else "",
        )


def _can_hit(family: Family, selector: str, outage: Fault, context: _Context) -> bool:
    """Return whether the run uses this fault type, and it could have an effect during the outage."""
    if family not in context.names:
        return False
    if family not in STOPS:
        return selector in ("follower", "leader")
    stopped = 1 if outage.family in STOPS else 0  # The servers that the outage itself has stopped.
    return any(limit(family, tolerance) > stopped for tolerance in context.target.model.groups.values())


def _clock_skews(outage: Fault, context: _Context) -> Iterator[Fault]:
    """Generate clock skew that lasts until the outage ends. This tests whether a lease expires in time."""
    random, model = context.random, context.target.model
    drift = max((tolerance.drift for tolerance in model.groups.values()), default=0)
    start = Trigger(moment="outage", follows=outage.unit)
    for family, share in CLOCK_SKEW_SHARES.items():
        amount = drift if family == "clock.drift" else clock_step(model, random)
        if family in context.names and amount and random.random() < share:
            yield Fault(
                unit=0,
                family=family,
                at=start if family == "clock.drift" else context.sample_trigger("outage", outage),
                lasts=outage.lasts,
                until=Trigger(moment="stop", follows=outage.unit),
                rate=amount if family == "clock.drift" else 0,
                delay=int(amount) if family == "clock.jump" else 0,
            )


def _kills_at_syncs(outage: Fault, context: _Context) -> Iterator[Fault]:
    """Sometimes generate a disk fault during a sync. Without a pending write, it would be an ordinary kill."""
    disk_faults = [family for family in DISK_FAULTS if family in context.names]
    if disk_faults and not context.target.model.foreign and context.random.random() < SYNC_KILL_SHARE:
        at = Trigger(moment="sync_start", n=int(log_uniform(context.random, 1, MAX_SYNCS)), follows=outage.unit)
        yield Fault(unit=0, family=disk_faults[0], at=at, lasts=context.sample_duration(RESTART_RANGE), on="trigger")


def _rare_kills(outage: Fault, context: _Context) -> Iterator[Fault]:
    """Sometimes generate a kill between the writes of a rarely run handler, such as the one for votes."""
    if "between-writes" in context.names and context.random.random() < RARE_KILL_SHARE:
        yield Fault(
            unit=0,
            family="kill",
            at=_rare_handler(outage, context),
            lasts=context.sample_duration(RESTART_RANGE),
            on="trigger",
        )


def _power_failure(outage: Fault, context: _Context) -> Iterator[Fault]:
    """Sometimes restart all servers right after a rare handler, such as a compaction, before writes mask its bug."""
    if "between-writes" in context.names and context.random.random() < POWER_FAILURE_SHARE:
        at = replace(_rare_handler(outage, context), wait=context.sample_duration(AFTER_HANDLER))
        yield Fault(unit=0, family="kill", at=at, lasts=context.sample_duration(RESTART_RANGE), on="all")


def _rare_handler(outage: Fault, context: _Context) -> Trigger:
    """Return a trigger for a handler whose write sequence has occurred at most once per server, on average."""
    return Trigger(moment="writes", n=len(context.target.servers), follows=outage.unit)


def _crash(outage: Fault, context: _Context) -> Iterator[Fault]:
    """Sometimes fail a follower permanently. The other servers must recover from the outage without it."""
    if "crash" in context.names and context.random.random() < CRASH_SHARE:
        at = Trigger(moment="outage", follows=outage.unit)
        yield Fault(unit=0, family="crash", at=at, lasts=outage.lasts, on="follower")
