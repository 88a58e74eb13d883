"""Generates a run's `Outline`: how it divides its time and operations between outages and other faults.

Operations cost CPU time, whereas virtual time is cheap. A system with slow timers therefore gets a longer run with the
same number of operations. No single outline suits all bugs, so each seed picks a style:

    style        faults                                                    tests
    episodes     one outage, then short faults and dense operations        races, and writes that a kill interrupts
    slow motion  one outage, then the schedule on the scale of `failover`  any faults that outlast the timers
    outages      several outages, with other faults inside them            repeated failovers, two faults at once
    scenarios    outages with the faults that known bug classes need       the same, in fewer runs

`scenarios` replaces `outages` wherever the system and the mode support it.

An *outage* keeps a server unavailable until the system's timers expire. `failover` is the declared failover time: 0 if
there is no failover, and None if it is unknown.
"""

from typing import Final

from msgspec.structs import replace

from splitbrain.support.units import SECOND
from splitbrain.systems.random_streams import stream

from ..plan import Outline
from ..sampling import log_uniform, weighted
from ..selection import NONE, is_swarm
from .outages import MIN_OUTAGE_LIMIT_NS, QUICK_FAILOVER_NS
from .parameters import Parameters

STYLES: Final = {"episodes": 3, "slow motion": 1, "outages": 5}
STYLES_WITH_SCENARIOS: Final = {"episodes": 3, "slow motion": 1, "scenarios": 8}
"""The styles by weight."""
OPERATIONS_PER_SCENARIO: Final = 22
"""About how many operations a scenario takes."""
OUTAGE_COUNT_RANGE: Final = (4, 7)
"""The range for the number of outages in the `outages` style."""
SHARE_AFTER_ONE, SHARE_AFTER_SEVERAL, SHARE_IF_EXPLICIT = 0.7, 0.05, 1 / 3
"""The regular schedule's share of operations: after one outage, after several, and with explicit faults or time."""
READS_FIRST_SHARE: Final = 1 / 2
STOPS_WRITING_SHARE: Final = 1 / 4
"""The shares of runs in which clients stop writing after fault injection, or already for the last two outages."""


def outline_of(test: Parameters) -> Outline:
    """Return the seed's outline. A test without generated faults or requests gets a plain one."""
    if test.schedule or test.has_requests or test.faults == NONE:
        return Outline(test.time)
    random = stream(test.seed, "nemesis", "outline")
    model = test.model
    scale = _time_scale(test)
    reads_first = random.random() < READS_FIRST_SHARE
    # `for_schedule` is the share of operations reserved for the regular schedule. `sockets` marks simulated services,
    # whose clients back off so that rejected requests do not use up the operations.
    default = Outline(test.time, scale, for_schedule=0, reads_first=reads_first, backs_off=model.sockets)
    # Styles need timers that are known to be slow. They do not apply to external programs or a fixed fault `interval`.
    if model.foreign or model.interval or model.failover is None or scale <= QUICK_FAILOVER_NS:
        return default
    leader_outages = 1 if model.failover else 0
    if not test.open_ended:  # The user set `--time`, so the run cannot be lengthened.
        return replace(default, outages=leader_outages, for_schedule=SHARE_IF_EXPLICIT)
    style = weighted(STYLES_WITH_SCENARIOS if _allows_scenarios(test) else STYLES, random)
    if style == "scenarios":
        count = max(1, test.operations // OPERATIONS_PER_SCENARIO)
        return replace(default, outages=count, scenarios=count, reads_first=True)
    if style == "outages":
        count = random.randint(*OUTAGE_COUNT_RANGE)
        share = SHARE_AFTER_SEVERAL if is_swarm(test.faults) else SHARE_IF_EXPLICIT
        several = replace(default, time=test.time + count * scale, outages=count, for_schedule=share)
        stops_writing = random.random() < STOPS_WRITING_SHARE
        return replace(several, reads_first=True, writes_until=count - 2) if stops_writing else several

    # `episodes` and `slow motion` differ only in `stretch`. Regular faults suit a failover of 1 s, so for one of 12 s,
    # slow motion makes them 4 to 12 times as long.
    max_stretch = scale / QUICK_FAILOVER_NS
    # Slow motion also slows the clients, which would contradict an explicit `--rate`.
    stretch = (
        log_uniform(random, max(1, max_stretch / 3), max_stretch) if style == "slow motion" and test.rate is None else 1
    )
    return replace(
        default,
        time=int((test.time + 2 * scale) * stretch),
        outages=leader_outages,
        stretch=stretch,
        for_schedule=SHARE_AFTER_ONE,
    )


def _allows_scenarios(test: Parameters) -> bool:
    """Scenarios choose their own fault types, and wait for events that only the simulator can observe."""
    if not is_swarm(test.faults) or test.servers < 2 or not test.is_inspected:
        return False
    model = test.model
    # They need partitions. A non-empty `model.swarm` restricts the default fault types.
    return any(tolerance.cut for tolerance in model.groups.values()) and (not model.swarm or "partition" in model.swarm)


def _time_scale(test: Parameters) -> int:
    """Return the failover time or an estimate. For a service without failover, the client timeout is the only hint."""
    model = test.model
    if model.failover == 0:
        return test.timeout if model.sockets else QUICK_FAILOVER_NS
    return model.failover or max(MIN_OUTAGE_LIMIT_NS, int(model.tempo * SECOND))
