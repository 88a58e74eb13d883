"""Samples the frequency, duration and intensity of faults, once for a sequence of episodes."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from dataclasses import replace as changed
from random import Random

from splitbrain.support.units import MILLISECOND

from ..family import FAMILIES, PACKETS, STOPS, Family
from ..sampling import log_uniform
from ..selection import limit
from .late_responses import RELEASE_BYTES_PER_SECOND
from .parameters import ScheduleContext
from .patterns import STOPPING

GAP_RANGE_NS = (30 * MILLISECOND, 500 * MILLISECOND)
"""The fault-free time between episodes. Schedules sample this and the following ranges log-uniformly."""
DURATION_RANGE_NS = (20 * MILLISECOND, 3000 * MILLISECOND)
"""Fault durations, around typical failure detection timeouts. Shorter faults go unnoticed; longer ones add nothing."""
MESSAGE_FAULT_RANGE_NS = (200 * MILLISECOND, 3000 * MILLISECOND)
"""Message and packet faults last longer: they rarely block progress, and a low rate takes time to have an effect."""
DELAY_RANGE_NS = (2 * MILLISECOND, 1000 * MILLISECOND)
PACKET_DELAY_RANGE_NS = (1 * MILLISECOND, 200 * MILLISECOND)
"""From another rack to another continent."""
JITTER = (0.01, 1.0)
"""The variation of packet delays, as a fraction of the delay."""
BANDWIDTH = (2_000, 1_000_000)
"""In bytes per second. The limits are low, because runs use little bandwidth."""
DISK_STALL_RANGE_NS = (100 * MILLISECOND, 2000 * MILLISECOND)
"""How long before a power failure the disk stops."""


@dataclass(frozen=True)
class Profile:
    """The parameters that a sequence of episodes samples once. Times are nanoseconds.

    Attributes:
        families: The fault types.
        gap: The mean fault-free time between episodes.
        lasts: The mean duration of each fault type.
        rates: `Fault.rate` for each type. `delays`, `jitters` and `bandwidths` set the corresponding fields.
        spread: The fraction by which each gap and duration may differ from its mean.
        turns: The fault types that alternate: each episode has only one of them.
    """

    families: tuple[Family, ...]
    gap: int
    lasts: Mapping[Family, int]
    rates: Mapping[Family, float]
    delays: Mapping[Family, int]
    jitters: Mapping[Family, int]
    bandwidths: Mapping[Family, int]
    spread: float
    turns: tuple[Family, ...] = ()


def sample_profile(families: Sequence[Family], run: ScheduleContext, random: Random) -> Profile:
    duration, interval = run.duration, run.model.interval

    def within(low: float, high: float, most: float = math.inf) -> int:
        """Sample from `low` to `high`. `most` lowers the upper bound, so that the result fits a short run."""
        return int(log_uniform(random, low, max(low, min(high, most))))

    def passes(low: float, high: float, most: float) -> int:
        """Return the mean length of a gap or a fault: the model's `interval` if it has one, or else a sample."""
        return int(min(interval, most)) if interval else within(low, high, most)

    profile = Profile(
        families=tuple(families),
        gap=passes(*GAP_RANGE_NS, most=duration / 4),
        lasts={family: passes(*_duration_range(family), most=duration / 2) for family in families},
        rates={
            family: round(log_uniform(random, *rate), 4) for family in families if (rate := FAMILIES[family].rate_range)
        },
        delays=dict.fromkeys(
            ("messages.delay", "messages.duplicate", "clock.jump"), within(*DELAY_RANGE_NS, most=duration / 2)
        ),
        jitters={},
        bandwidths={},
        spread=1 if interval else 0.5,
        turns=_alternating_families(families, run),
    )
    # Each of the next three types has its own episodes, so it is the only one in `families`.
    if "links.hold" in families:
        return changed(profile, bandwidths={"links.hold": random.choice((0, within(*RELEASE_BYTES_PER_SECOND)))})
    if "power" in families:
        disk_stall = within(*DISK_STALL_RANGE_NS)
        # The disk stall must fit into the fault, which may be half as long as `lasts`.
        lasts = profile.lasts["power"] + int(2 * disk_stall / run.model.tempo)
        return changed(profile, delays={"power": disk_stall}, lasts={"power": lasts})
    if "clients.timeout" in families:
        return changed(profile, delays={"clients.timeout": within(*DELAY_RANGE_NS)})
    return _with_packets(profile, random) if any(family in PACKETS for family in families) else profile


def _alternating_families(families: Sequence[Family], run: ScheduleContext) -> tuple[Family, ...]:
    """Return the fault types that must alternate: kills and pauses, if only one external server may be unavailable.

    An external program would still be restarting at the episode's next fault, which could then have no effect.
    """
    if run.beyond_tolerance or not run.model.foreign:
        return ()
    sizes = Counter(run.groups.values())
    tolerances = {group: run.model.tolerance(group) for group in sizes}
    max_unavailable = sum(
        min(size, max(limit(stop, tolerances[group]) for stop in STOPPING)) for group, size in sizes.items()
    )
    return tuple(family for family in families if family in STOPS) if max_unavailable == 1 else ()


def _with_packets(profile: Profile, random: Random) -> Profile:
    """Add the parameters of packet faults to the profile."""
    delay = int(log_uniform(random, *PACKET_DELAY_RANGE_NS))
    delays: dict[Family, int] = dict.fromkeys(("packets.delay", "packets.reorder"), delay)
    return changed(
        profile,
        delays={**profile.delays, **delays},
        jitters={"packets.delay": int(delay * log_uniform(random, *JITTER))},
        bandwidths={"packets.bandwidth": int(log_uniform(random, *BANDWIDTH))},
    )


def _duration_range(family: Family) -> tuple[float, float]:
    return MESSAGE_FAULT_RANGE_NS if family.startswith(("messages.", "packets.")) else DURATION_RANGE_NS
