"""Draws the faults that combine with outages: short faults inside of them, and outages that follow each other.

    outage        ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░░░░░░░░░░     the leader is cut off
    moments       outage    failover    return
    short faults     ▓▓       ▓           ▓▓                   a follower, the new leader, the old one restart
    next outage                         ▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓▓     the new leader goes just as the old one returns

Many bugs need two faults: a follower that forgets its promise matters only while the old leader relies on it. Like all
faults, these are kept within the fault model when they fire (admission.py).
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from random import Random
from typing import Final

from msgspec.structs import replace

from splitbrain.support.units import MILLISECOND

from ..family import Family
from ..fault import Fault, Trigger, TriggerEvent
from ..sampling import log_uniform, weighted
from ..selection import limit
from .outages import Target
from .schedule import clock_step

CHAINED: Final = 2 / 3
"""The share of outages that begin as the one before them ends, and not after clients were served again."""
AT_ONCE: Final = 1 / 2
"""The share of these that leave the server that returns no time at all to catch up."""

SHORT_FAULTS: Final = {0: 1, 1: 4, 2: 2}
FEW_SHORT_FAULTS: Final = {0: 1, 1: 1}
"""The number of short faults in an outage, by weight. Programs of others get few, since each costs a slow start."""
AIMS: Final[Mapping[tuple[TriggerEvent, str], int]] = {
    ("outage", "follower"): 3,
    ("outage", "others"): 3,
    ("outage", "unit"): 3,
    ("failover", "leader"): 2,
    ("failover", "follower"): 1,
    ("failover", "others"): 1,
    ("return", "unit"): 2,
    ("return", "all"): 1,
}
"""When a short fault comes and whom it hits, by weight. `unit` is the server that is away, `others` are the rest."""
FAMILY_WEIGHTS: Final[Mapping[Family, int]] = {"kill": 4, "disk.reorder": 1, "disk.torn": 1, "pause": 1, "partition": 1}
DAMAGE: Final[Sequence[Family]] = ("disk.torn", "disk.reorder")
"""The faults of the disk, the worst first."""
SHAPES: Final = ("isolate", "link", "deaf", "mute")

WAIT: Final[Mapping[TriggerEvent, tuple[float, float]]] = {
    "outage": (1 / 500, 1 / 3),
    "failover": (1 / 10_000, 1 / 10),
    "return": (1 / 10_000, 1 / 10),
}
"""How long after its moment a fault begins. This and the other times are bounds, as parts of the time scale."""
ELECTION: Final = (1 / 10, 1 / 2)
NOTICED: Final = (1 / 3, 2 / 3)
"""The same for a fault in the course of an outage that waits for a failover, and of one that does not."""
LATE, LATE_IF_TIMED = 1 / 3, 5 / 6
"""The shares of faults that come so late."""
RESTART: Final = (1 / 1000, 1 / 10)
ABSENCE: Final = (1 / 20, 1 / 2)
"""A restart tests what a server remembers, so it is short. A pause or a partition must be noticed."""
AFTER_HANDLER: Final = (1 / 1000, 1 / 100)

WRONG_CLOCKS: Final[Mapping[Family, float]] = {"clock.jump": 1 / 2, "clock.drift": 1 / 2}
AT_SYNCS: Final = 1 / 2
RARE_KILLS: Final = 1 / 4
"""The shares of outages with wrong clocks, with a kill in a sync, and with a kill in a rare handler."""
POWER_FAILURE: Final = 2 / 3
CRASH: Final = 1 / 2
"""The shares of runs in which all servers restart after a rare handler, and of long chains with a crash at the end."""
MOST_SYNCS: Final = 20


@dataclass(frozen=True)
class _Draw:
    """The system, the families and patterns of the run, and the source of chance."""

    target: Target
    names: Collection[str]
    random: Random

    def time(self, parts: tuple[float, float]) -> int:
        """A time between these parts of the system's time scale (nanoseconds)."""
        return max(MILLISECOND, int(self.target.scale * log_uniform(self.random, *parts)))

    def at(self, moment: TriggerEvent, outage: Fault) -> Trigger:
        """A time soon after a moment of the outage. Or in its course, once the servers have noticed it."""
        is_timed = outage.lasts <= self.target.scale
        may_be_late = moment == "outage" and not self.target.model.foreign
        is_late = may_be_late and self.random.random() < (LATE_IF_TIMED if is_timed else LATE)
        wait = self.time(NOTICED if is_timed else ELECTION) if is_late else self.time(WAIT[moment])
        return Trigger(moment=moment, follows=outage.unit, wait=wait)


def combined(outages: Sequence[Fault], names: Collection[str], target: Target, random: Random) -> tuple[Fault, ...]:
    """The outages, some of them chained, and then the faults inside of them, numbered after the last outage."""
    if not outages:
        return ()
    draw = _Draw(target, names, random)
    chain = _chained(outages, draw)
    kinds = (_short_faults, _wrong_clocks, _kills_at_syncs, _rare_kills)
    inside = [fault for outage in chain for kind in kinds for fault in kind(outage, draw)]
    inside += _power_failure(chain[-1], draw)
    if len(chain) > 2:
        inside += _crash(chain[-1], draw)
    return (*chain, *(replace(fault, unit=unit) for unit, fault in enumerate(inside, chain[-1].unit + 1)))


def _chained(outages: Sequence[Fault], draw: _Draw) -> list[Fault]:
    """The outages, of which some begin at the `return` of the one before."""
    random, model = draw.random, draw.target.model
    chain = [outages[0]]
    for before, outage in pairwise(outages):
        # A program of others counts as away until it serves again, so no further server could be stopped at once.
        if random.random() >= CHAINED or (model.foreign and before.family != "partition"):
            chain.append(outage)
            continue
        wait = 0 if random.random() < AT_ONCE else draw.time(WAIT["return"])
        # The servers that remain may be unable to take over yet. Waiting in vain for real ones would cost much.
        lasts = min(outage.lasts, 2 * draw.target.scale) if model.foreign else outage.lasts
        chain.append(replace(outage, at=Trigger(moment="return", follows=before.unit, wait=wait), lasts=lasts))
    return chain


def _short_faults(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """Restarts, pauses and partitions at the moments of an outage."""
    random, model = draw.random, draw.target.model
    has_failover = outage.linger and outage.lasts > draw.target.scale and not model.foreign
    aims = {aim: weight for aim, weight in AIMS.items() if has_failover or aim[0] != "failover"}
    for _ in range(weighted(FEW_SHORT_FAULTS if model.foreign else SHORT_FAULTS, random)):
        moment, whom = weighted(aims, random)
        families = {family: weight for family, weight in FAMILY_WEIGHTS.items() if _can_hit(family, whom, outage, draw)}
        if not families:
            continue
        family = weighted(families, random)
        yield Fault(
            unit=0,
            family=family,
            at=draw.at(moment, outage),
            lasts=draw.time(ABSENCE if family in ("pause", "partition") else RESTART),
            on=f"{whom}:{outage.unit}" if whom in ("unit", "others") else whom,
            shape=random.choice(SHAPES) if family == "partition" else "",
        )


def _can_hit(family: Family, whom: str, outage: Fault, draw: _Draw) -> bool:
    """Whether the run has this family, and it would add something to the outage."""
    if family not in draw.names:
        return False
    if family == "partition":
        return whom in ("follower", "leader")
    stopped = 0 if outage.family == "partition" else 1
    return any(limit(family, tolerance) > stopped for tolerance in draw.target.model.groups.values())


def _wrong_clocks(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """Clocks that are wrong until the outage is over, while a lease has to end in time."""
    random, model = draw.random, draw.target.model
    drift = max((tolerance.drift for tolerance in model.groups.values()), default=0)
    start = Trigger(moment="outage", follows=outage.unit)
    for family, share in WRONG_CLOCKS.items():
        amount = drift if family == "clock.drift" else clock_step(model, random)
        if family in draw.names and amount and random.random() < share:
            yield Fault(
                unit=0,
                family=family,
                at=start if family == "clock.drift" else draw.at("outage", outage),
                lasts=outage.lasts,
                until=Trigger(moment="stop", follows=outage.unit),
                rate=amount if family == "clock.drift" else 0,
                delay=int(amount) if family == "clock.jump" else 0,
            )


def _kills_at_syncs(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """A kill while a write is on its way to the disk. At any other time, a fault of the disk is only a kill."""
    damage = [family for family in DAMAGE if family in draw.names]
    if damage and not draw.target.model.foreign and draw.random.random() < AT_SYNCS:
        at = Trigger(moment="sync_start", n=int(log_uniform(draw.random, 1, MOST_SYNCS)), follows=outage.unit)
        yield Fault(unit=0, family=damage[0], at=at, lasts=draw.time(RESTART), on="trigger")


def _rare_kills(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """A kill between the writes of a handler that has hardly run so far, such as that of a vote."""
    if "between-writes" in draw.names and draw.random.random() < RARE_KILLS:
        yield Fault(unit=0, family="kill", at=_rare_handler(outage, draw), lasts=draw.time(RESTART), on="trigger")


def _power_failure(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """All servers restart just after a rare handler, such as a compaction, before later writes repair its mistake."""
    if "between-writes" in draw.names and draw.random.random() < POWER_FAILURE:
        at = replace(_rare_handler(outage, draw), wait=draw.time(AFTER_HANDLER))
        yield Fault(unit=0, family="kill", at=at, lasts=draw.time(RESTART), on="all")


def _rare_handler(outage: Fault, draw: _Draw) -> Trigger:
    return Trigger(moment="writes", n=len(draw.target.servers), follows=outage.unit)


def _crash(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """A follower that stops for good. The others must then overcome the outage without it."""
    if "crash" in draw.names and draw.random.random() < CRASH:
        at = Trigger(moment="outage", follows=outage.unit)
        yield Fault(unit=0, family="crash", at=at, lasts=outage.lasts, on="follower")
