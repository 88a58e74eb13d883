"""Draws the outline of a run: how it divides its time and its operations between outages and other faults.

Operations cost CPU time, and virtual time costs little. So a system with slow timers gets a longer run with the same
number of operations. No one outline suits all bugs, so each seed draws one of these:

    episodes     one outage, then short faults and dense operations       races, and writes that a kill cuts short
    slow motion  one outage, then the schedule on the scale of `failover`  any faults that outlast the timers
    outages      several outages, with other faults in them                failovers in a row, two faults at once
    scenarios    outages with the faults that known kinds of bugs need     the same, with fewer runs

The last style takes the place of the one before it, wherever the system and the world allow it.
"""

from typing import Final

from msgspec.structs import replace

from splitbrain.support.units import SECOND
from splitbrain.systems.random_streams import stream

from ..plan import Outline
from ..sampling import log_uniform, weighted
from ..selection import NONE, is_swarm
from .outages import QUICK, SHORTEST
from .parameters import Parameters

STYLES: Final = {"episodes": 3, "slow motion": 1, "outages": 5}
WITH_SCENARIOS: Final = {"episodes": 3, "slow motion": 1, "scenarios": 8}
"""The styles by weight."""
PER_SCENARIO: Final = 22
"""About how many operations a scenario takes."""
OUTAGES: Final = (4, 7)
"""The least and the most outages of the style `outages`."""
MOST, LITTLE, NAMED = 0.7, 0.05, 1 / 3
"""The schedule's share of the operations: after one outage, after several, and at least if the user named faults."""
READS_FIRST: Final = 1 / 2
STOPS_WRITING: Final = 1 / 4
"""The shares of runs in which clients only read after the heal, and already in the last two of several outages."""


def outline_of(test: Parameters) -> Outline:
    """The outline that the test's seed draws."""
    if test.version < 3 or test.schedule or test.has_requests or test.faults == NONE:
        return Outline(test.time)
    random = stream(test.seed, "nemesis", "outline")
    model, scale = test.model, _time_scale(test)
    reads_first = random.random() < READS_FIRST
    usual = Outline(test.time, scale, for_schedule=0, reads_first=reads_first, backs_off=model.sockets)
    if model.foreign or model.interval or model.failover is None or scale <= QUICK:
        return usual
    one = 1 if model.failover else 0
    if not test.open_ended:
        return replace(usual, outages=one, for_schedule=NAMED)
    style = weighted(WITH_SCENARIOS if _allows_scenarios(test) else STYLES, random)
    if style == "scenarios":
        count = max(1, test.operations // PER_SCENARIO)
        return replace(usual, outages=count, scenarios=count, reads_first=True)
    if style == "outages":
        count, share = random.randint(*OUTAGES), LITTLE if is_swarm(test.faults) else NAMED
        several = replace(usual, time=test.time + count * scale, outages=count, for_schedule=share)
        stops_writing = random.random() < STOPS_WRITING
        return replace(several, reads_first=True, writes_until=count - 2) if stops_writing else several
    slower = scale / QUICK
    stretch = log_uniform(random, max(1, slower / 3), slower) if style == "slow motion" and test.rate is None else 1
    return replace(usual, time=int((test.time + 2 * scale) * stretch), outages=one, stretch=stretch, for_schedule=MOST)


def _allows_scenarios(test: Parameters) -> bool:
    """Scenarios choose their own families, and wait for events that only the simulator shows."""
    if test.version < 4 or not is_swarm(test.faults) or test.servers < 2 or not test.is_inspected:
        return False
    model = test.model
    return any(tolerance.cut for tolerance in model.groups.values()) and (not model.swarm or "partition" in model.swarm)


def _time_scale(test: Parameters) -> int:
    """The failover time. A service without failovers shows its timers only by the timeout that its clients need."""
    model = test.model
    if model.failover == 0:
        return test.timeout if model.sockets else QUICK
    return model.failover or max(SHORTEST, int(model.tempo * SECOND))
