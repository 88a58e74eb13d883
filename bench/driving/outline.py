"""The outline of a run: how it divides its time and its operations between outages and the schedule of other faults.

Operations cost CPU time, and virtual time costs little. So a system with slow timers gets a longer run with the same
number of operations. No one outline suits all bugs, so each seed draws one of these:

    episodes     one outage, then short faults and dense operations       races, and writes that a kill cuts short
    slow motion  one outage, then the schedule on the scale of `failover`  any faults that outlast the timers
    outages      two or three outages, with other faults in them           several failovers in a row
"""

from dataclasses import dataclass, replace
from typing import Final

from splitbrain.nemesis.draws import log_uniform, weighted
from splitbrain.nemesis.outages import QUICK
from splitbrain.nemesis.selection import NONE, SWARM
from splitbrain.systems.random_streams import stream
from splitbrain.systems.system import FaultModel

from ..definition.test import Test

STYLES: Final = {"episodes": 3, "slow motion": 1, "outages": 5}
OUTAGES: Final = {2: 2, 3: 1}
"""The styles, and the numbers of outages in the last style, by weight."""
MOST, LITTLE, NAMED = 0.7, 0.05, 1 / 3
"""The schedule's share of the operations: after one outage, after several, and at least if the user named faults."""
READS_FIRST: Final = 1 / 2
STOPS_WRITING: Final = 1 / 5
"""The shares of runs in which clients only read after the heal, and already after the first of several outages."""


@dataclass(frozen=True)
class Outline:
    """The default is the outline of a handwritten plan, and of the first two planners.

    `time` is the longest fault phase, without the time that outages wait (nanoseconds). `outages` is their number, or
    None if the system has not stated a slow failover. `stretch` is how many times slower the schedule and the clients
    are. `for_schedule` is the share of the operations that the outages leave, after equal shares for each of them; with
    None each takes what it needs. `reads_first` and `stops_writing` count only in a run with outages (only_reads.py).
    With `backs_off`, clients rest after failures (backoff.py).
    """

    time: int
    outages: int | None = None
    stretch: float = 1
    for_schedule: float | None = None
    reads_first: bool = False
    stops_writing: bool = False
    backs_off: bool = False


def outline_of(test: Test, model: FaultModel) -> Outline:
    """The outline that the test's seed draws."""
    if test.planner < 3 or test.schedule or test.requests or test.faults == NONE:
        return Outline(test.time)
    random = stream(test.seed, "nemesis", "outline")
    usual = Outline(test.time, for_schedule=0, reads_first=random.random() < READS_FIRST, backs_off=model.sockets)
    if model.foreign or model.interval or model.failover is None or model.failover <= QUICK:
        return usual
    if not test.open_ended:
        return replace(usual, outages=1, for_schedule=NAMED)
    time = test.time + 2 * model.failover
    style = weighted(STYLES, random)
    if style == "outages":
        share = LITTLE if test.faults == SWARM else NAMED
        several = replace(usual, time=time, outages=weighted(OUTAGES, random), for_schedule=share)
        return replace(several, reads_first=True, stops_writing=True) if random.random() < STOPS_WRITING else several
    slower = model.failover / QUICK
    stretch = log_uniform(random, max(1, slower / 3), slower) if style == "slow motion" and test.rate is None else 1
    return replace(usual, time=int(time * stretch), outages=1, stretch=stretch, for_schedule=MOST)
