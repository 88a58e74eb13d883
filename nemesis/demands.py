"""Draws the faults that demand more of a system than to survive a schedule of episodes.

Each has a source of chance of its own, so the schedule of a seed is the same with and without them.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from random import Random

from ..support.units import MILLISECOND
from ..systems.system import FaultModel
from .draws import log_uniform
from .fault import Fault, Trigger
from .selection import limit

SHARES: Mapping[str, float] = {"between-writes": 1 / 3, "old-messages": 1 / 3, "patient-clients": 1 / 2, "away": 1}
"""The share of runs of the swarm in which each takes part."""

KILLS = 10
"""The number of kills between writes in a run, at most."""
DOWN = (5 * MILLISECOND, 300 * MILLISECOND)
"""How long a server is down after such a kill. The test is its recovery, so a long absence adds nothing."""
RARE = (2, 4)
"""A sequence of writes is rare until it came this often for each server."""
COMMON = 1000
OLD_RATE = (0.2, 1.0)


@dataclass(frozen=True)
class Draw:
    """The servers and their fault model, the first free unit, and the expected length of the fault phase."""

    model: FaultModel
    servers: int
    first: int
    duration: int
    random: Random


def demands(
    names: Collection[str],
    schedule: Sequence[Fault],
    *,
    model: FaultModel,
    groups: Mapping[str, str],
    duration: int,
    root: int,
    swarm: bool,
) -> tuple[Fault, ...]:
    """The faults of these names, to be added to the schedule. The `swarm` draws which names take part."""
    first = 1 + max((fault.unit for fault in schedule), default=-1)
    model = model.among(groups)
    drawn: list[Fault] = []
    for name, draw in _DRAW.items():
        random = Random(f"{root} {name}")
        if name in names and (random.random() < SHARES[name] or not swarm):
            drawn += draw(Draw(model, len(groups), first + len(drawn), duration, random))
    return tuple(drawn)


def _between_writes(draw: Draw) -> list[Fault]:
    """Kills in handlers that write several times. All but two wait for a rare handler, such as a compaction.

    The first waits from the start, so that the handlers are counted from then on. When the others begin to wait, the
    common handlers are known.
    """
    random = draw.random
    since = int(draw.duration * random.uniform(0.1, 0.5))
    rare = random.randint(*RARE) * draw.servers
    common = [(0, COMMON), (int(draw.duration * random.uniform(0.5, 1)), COMMON)]
    down = log_uniform(random, *DOWN) * draw.model.tempo
    return [
        Fault(
            unit=unit,
            family="kill",
            at=Trigger(moment="writes", n=n, after=after),
            lasts=int(down * random.uniform(0.5, 1.5)),
            on="trigger",
        )
        for unit, (after, n) in enumerate([*[(since, rare)] * (KILLS - len(common)), *common], draw.first)
    ]


def _old_messages(draw: Draw) -> list[Fault]:
    """One fault from the start, since only messages that arrived while it was active can be repeated."""
    rate = round(log_uniform(draw.random, *OLD_RATE), 4)
    return [Fault(unit=draw.first, family="old-messages", at=0, lasts=draw.duration, rate=rate)]


def _patient_clients(draw: Draw) -> list[Fault]:
    return [Fault(unit=draw.first, family="patient-clients", at=0, lasts=2 * draw.duration)]


def _away(draw: Draw) -> list[Fault]:
    """The leaders go away, then others. So each server is needed once."""
    model = draw.model
    if model.liveness is None:
        return []
    paused = any(each.away and limit("pause", each) for each in model.groups.values())
    return [
        Fault(
            unit=draw.first + turn,
            family="pause" if paused else "kill",
            at=Trigger(moment="served", wait=model.repair),
            lasts=2 * model.liveness,
            on=on,
        )
        for turn, on in enumerate(("all", f"others:{draw.first}"))
    ]


_DRAW: Mapping[str, Callable[[Draw], list[Fault]]] = {
    "between-writes": _between_writes,
    "old-messages": _old_messages,
    "patient-clients": _patient_clients,
    "away": _away,
}
