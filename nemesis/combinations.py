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

from splitbrain.support.units import MILLISECOND, SECOND

from .draws import log_uniform, weighted
from .family import Family
from .fault import Fault, Moment, Trigger
from .outages import SHORTEST, Target
from .schedule import clock_step
from .selection import limit

CHAINED: Final = 2 / 3
"""The share of outages that begin as the one before them ends, and not after clients were served again."""
AT_ONCE: Final = 1 / 2
"""The share of these that leave the server that returns no time at all to catch up."""
LAGGARD: Final = 1 / 3
"""The share of chains that begin with a follower. It lacks the latest writes when the leader goes."""

SHORT_FAULTS: Final = {0: 1, 1: 3, 2: 2}
FEW_SHORT_FAULTS: Final = {0: 1, 1: 1}
"""The number of short faults in an outage, by weight. Programs of others get few, since each costs a slow start."""
AIMS: Final[Mapping[tuple[Moment, str], int]] = {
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
SHAPES: Final = ("isolate", "link", "deaf", "mute")

WAIT: Final[Mapping[Moment, tuple[float, float]]] = {
    "outage": (1 / 500, 1 / 3),
    "failover": (1 / 10_000, 1 / 10),
    "return": (1 / 10_000, 1 / 10),
}
"""How long after its moment a fault begins. This and the next two are bounds, as parts of the failover time."""
RESTART: Final = (1 / 1000, 1 / 10)
ABSENCE: Final = (1 / 20, 1 / 2)
"""A restart tests what a server remembers, so it is short. A pause or a partition must be noticed."""

WRONG_CLOCKS: Final[Mapping[Family, float]] = {"clock.jump": 1 / 2, "clock.drift": 1 / 2}
RARE_KILLS: Final = 1 / 4
"""The shares of outages with wrong clocks, and with kills between the writes of elections and of catching up."""


@dataclass(frozen=True)
class _Draw:
    """The system, the families and patterns of the run, and the source of chance."""

    target: Target
    names: Collection[str]
    random: Random

    @property
    def failover(self) -> int:
        """The system's time scale: its failover time, or a guess (nanoseconds)."""
        model = self.target.model
        return model.failover or max(SHORTEST, int(model.tempo * SECOND))

    def time(self, parts: tuple[float, float]) -> int:
        return max(MILLISECOND, int(self.failover * log_uniform(self.random, *parts)))


def combined(outages: Sequence[Fault], names: Collection[str], target: Target, random: Random) -> tuple[Fault, ...]:
    """The outages, some of them chained, and then the faults inside of them, numbered after the last outage."""
    if not outages:
        return ()
    draw = _Draw(target, names, random)
    chain = _chained(outages, draw)
    inside = [
        fault
        for outage in chain
        for fault in (*_short_faults(outage, draw), *_wrong_clocks(outage, draw), *_rare_kills(outage, draw))
    ]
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
        if isinstance(chain[-1].at, int) and draw.target.roles and not model.foreign and random.random() < LAGGARD:
            chain[-1] = replace(before, on="follower", lasts=draw.time(ABSENCE), linger=0)
        wait = 0 if random.random() < AT_ONCE else draw.time(WAIT["return"])
        # The servers that remain may be unable to take over yet. Waiting in vain for real ones would cost much.
        lasts = min(outage.lasts, 2 * draw.failover) if model.foreign else outage.lasts
        chain.append(replace(outage, at=Trigger(moment="return", follows=before.unit, wait=wait), lasts=lasts))
    return chain


def _short_faults(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """Restarts, pauses and partitions at the moments of an outage."""
    random, model = draw.random, draw.target.model
    has_failover = outage.linger and not model.foreign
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
            at=Trigger(moment=moment, follows=outage.unit, wait=draw.time(WAIT[moment])),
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
    """Clocks that are wrong for the whole outage, when a lease has to end in time."""
    random, model = draw.random, draw.target.model
    drift = max((tolerance.drift for tolerance in model.groups.values()), default=0)
    for family, share in WRONG_CLOCKS.items():
        amount = drift if family == "clock.drift" else clock_step(model, random)
        if family in draw.names and amount and random.random() < share:
            yield Fault(
                unit=0,
                family=family,
                at=Trigger(moment="outage", follows=outage.unit),
                lasts=outage.lasts,
                until=Trigger(moment="stop", follows=outage.unit),
                rate=amount if family == "clock.drift" else 0,
                delay=int(amount) if family == "clock.jump" else 0,
            )


def _rare_kills(outage: Fault, draw: _Draw) -> Iterator[Fault]:
    """Kills between the writes of handlers that have hardly run before the outage."""
    if "between-writes" in draw.names and draw.random.random() < RARE_KILLS:
        servers = len(draw.target.servers)
        at = Trigger(moment="writes", n=2 * servers, follows=outage.unit)
        for _ in range(draw.random.randint(1, servers)):
            yield Fault(unit=0, family="kill", at=at, lasts=draw.time(RESTART), on="trigger")
