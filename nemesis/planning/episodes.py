"""Generates a sequence of overlapping random faults.

Faults come in *episodes*: one fault of each type, overlapping so that they interact. Gaps let the system make progress:

    partition   ▓▓▓▓▓▓▓▓          ▓▓▓▓▓▓▓      ▓▓▓▓▓▓▓▓▓
    kill           ▓▓▓          ▓▓▓▓                  ▓▓▓▓
                episode   gap   episode   gap  episode
"""

from collections.abc import Iterator, Sequence
from random import Random

from ..family import Family
from ..fault import Fault
from ..partitions import SHAPES
from ..sampling import weighted
from .parameters import ScheduleContext
from .placement import sample_selector, sample_start, selector_weights, with_disk_trigger
from .profile import Profile, sample_profile

SHAPE_WEIGHTS = {"isolate": 3, "sides": 3, "link": 2, "thirds": 0, "with-one": 0, "deaf-fully": 0}
"""Partition shape weights; the default is 1. A deposed primary that clients still reach exposes the most bugs. Shapes
with weight 0 are left to patterns.
"""


def episode_faults(run: ScheduleContext, families: Sequence[Family], first: int, random: Random) -> list[Fault]:
    """Generate a sequence of episodes with these fault types, with ids from `first`."""
    if not families:
        return []
    profile = sample_profile(families, run, random)
    selectors = {family: selector_weights(family, run) for family in profile.families}
    weights = run.model.shapes or {name: SHAPE_WEIGHTS.get(name, 1) for name in SHAPES}
    shapes = {name: weight for name, weight in weights.items() if SHAPES[name].servers <= len(run.groups)}
    faults = []
    for unit, (family, start, lasts) in enumerate(_episodes(profile, run, random), start=first):
        if family == "partition" and not shapes:
            continue  # There are too few servers for any of the shapes.
        at = sample_start(family, start, run.model, random)
        on = sample_selector(at, selectors[family], random)
        if family == "kill" and run.model.traced:
            at, on = with_disk_trigger(at, on, start, run)
        shape = weighted(shapes, random) if family == "partition" else ""
        if family == "links.hold":  # Hold the targets' outgoing or incoming traffic.
            on = random.choice((f"{on} > all", f"all > {on}"))
        faults.append(
            Fault(
                unit=unit,
                family=family,
                at=at,
                lasts=lasts,
                on=on if not shape or SHAPES[shape].targeted else "all",
                shape=shape,
                rate=profile.rates.get(family, 0.0),
                delay=profile.delays.get(family, 0),
                jitter=profile.jitters.get(family, 0),
                bandwidth=profile.bandwidths.get(family, 0),
            )
        )
    return faults


def _episodes(profile: Profile, run: ScheduleContext, random: Random) -> Iterator[tuple[Family, int, int]]:
    """Yield each fault's type, start and duration. In an episode, all faults start before the first one ends."""

    def about(time: int) -> int:
        return int(time * random.uniform(1 - profile.spread, 1 + profile.spread))

    duration = run.duration
    turns = list[Family]()  # The alternating types that have not had their episode in this round.
    start = int(random.uniform(0, min(profile.gap, duration / 10)))
    while start < duration:
        if profile.turns and not turns:
            turns = random.sample(profile.turns, len(profile.turns))
        left_out = {*profile.turns} - {turns.pop()} if turns else ()
        durations = {family: about(mean) for family, mean in profile.lasts.items() if family not in left_out}

        # One fault opens the episode, and the others start at random times during it.
        opening_family = random.choice(tuple(durations))
        start_times = {
            family: start + int(random.uniform(0, durations[opening_family]))
            for family in durations
            if family != opening_family
        }
        start_times[opening_family] = start
        for family in sorted(start_times, key=start_times.__getitem__):
            if start_times[family] < duration:
                yield family, start_times[family], durations[family]
        end = max(start_times[family] + durations[family] for family in start_times)
        start = end + about(profile.gap)
