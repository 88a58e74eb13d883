"""Generates the short random faults that make up most runs. Start at `plan`.

Faults come in *episodes*: one fault of each type, overlapping so that they interact. Gaps let the system make progress:

    partition   ▓▓▓▓▓▓▓▓          ▓▓▓▓▓▓▓      ▓▓▓▓▓▓▓▓▓
    kill           ▓▓▓          ▓▓▓▓                  ▓▓▓▓
                episode   gap   episode   gap  episode

A *schedule* is about ten seconds of this, and a long run has several in a row. The common types (`BASIC_FAULTS`) share
their episodes. Other types, and *patterns* of related faults (patterns.py), are generated separately and laid on top.

Each schedule samples its own parameters log-uniformly, so frequency, duration and intensity vary by orders of
magnitude. By default (`swarm`) it also uses only a random subset of the fault types, because all faults together hide
bugs that one alone would expose (swarm testing: Groce, Zhang, Eide, Chen, Regehr, ISSTA 2012).

In the fault model, `foreign` means external programs, and `traced` that they run in simulated mode. `tempo` multiplies
all times for a slower system. `interval`, if set, fixes the mean length of faults and gaps. `rest` is the fault-free
fraction at the end of each schedule.
"""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from dataclasses import replace as changed
from random import Random

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.system import FaultModel

from ..family import BASIC_FAULTS, CLOCKS, FAMILIES, KILLS, PACKETS, STOPS, Family
from ..fault import Fault, Trigger, TriggerEvent
from ..partitions import SHAPES
from ..sampling import log_uniform, weighted
from ..selection import DEMANDS, PATTERNS, PLANNER, is_swarm, limit, parse
from .late_responses import RELEASE_BYTES_PER_SECOND, late_responses
from .patterns import PATTERN_GENERATORS, STOPPING, PatternContext

SCHEDULE_LENGTH_NS = 10_000 * MILLISECOND
"""The approximate length of one schedule. Each has separate parameters, fault types and patterns."""
LONGER = 3
"""A long run has faults for this multiple of its expected time, because unserved clients send fewer requests."""
OVERTIME = 1.25
"""A short run has faults for this multiple of its expected time. Most take even longer, and then serve clients."""
EARLY_FRACTION, MAX_ATTEMPTS = 0.6, 20
"""The planner tries up to `MAX_ATTEMPTS` times to start each requested fault type within this fraction of the first
schedule.
"""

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
FAR_JUMP_SHARE, MAX_JUMP_SHARE = 2 / 3, 1 / 2
"""The share of runs in which clocks jump by more than DELAY_RANGE_NS, and the share of these with the maximum jump."""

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
SHAPE_WEIGHTS = {"isolate": 3, "sides": 3, "link": 2, "thirds": 0, "with-one": 0, "deaf-fully": 0}
"""Partition shape weights; the default is 1. A deposed primary that clients still reach exposes the most bugs. Shapes
with weight 0 are left to patterns.
"""

EXTRA_SHARE = 1 / 5
"""The share of `swarm` schedules that include each pattern, and each fault type outside `BASIC_FAULTS`."""
SHARES = {"admin": 1 / 2}
"""Overrides of `EXTRA_SHARE`."""
LEADERS_ALONE_SHARE = 1 / 2
"""Of the schedules with the `leaders` pattern, the share that have no other faults."""
LATE_RESPONSE_SHARE = 2 / 5
"""The share of a database's schedules that consist of the pattern `late-answers`."""
LATE_RESPONSE_SHARE_WITHOUT_FAILOVER = 1 / 5
"""That share for a store with `failover=0`. No other default fault holds responses or shortens client timeouts."""
DEPOSING = ("leaders", "moving", "late", *KILLS)
"""The fault types and patterns outside the basic episodes that depose leaders."""
DISK_STALL_RANGE_NS = (100 * MILLISECOND, 2000 * MILLISECOND)
"""How long before a power failure the disk stops."""
POWER_SELECTORS = {"all": 3, "majority": 2, "primaries": 2, "one": 1}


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


@dataclass(frozen=True)
class ScheduleContext:
    """The inputs for generating one schedule; see `plan`. `first` is the id of its first fault."""

    model: FaultModel
    groups: Mapping[str, str]
    messages: Sequence[str]
    duration: int
    beyond_tolerance: bool
    version: int
    first: int = 0


def plan(
    faults: str,
    *,
    model: FaultModel,
    groups: Mapping[str, str],
    messages: Sequence[str],
    duration: int,
    random: Random,
    beyond_tolerance: bool = False,
    version: int = PLANNER,
) -> tuple[Fault, ...]:
    """Generate a run's faults, as consecutive schedules.

    Raises UsageError if `faults` names something that is unknown or beyond the fault model.

    Args:
        faults: `swarm` (a random non-empty subset of what the fault model allows), `none`, or comma-separated fault
            types and patterns, all of which are used.
        groups: The group of every server.
        messages: The names of the message classes.
        duration: The expected length of the fault phase, in nanoseconds. The faults end somewhat later (`OVERTIME`,
            `LONGER`), so that a run that overruns because its clients were blocked can then serve them.
        version: The planner version.
    """
    model = model.among(groups)
    names = parse(faults, model, beyond_tolerance=beyond_tolerance)
    names = tuple(name for name in names if name not in (*DEMANDS, "stall"))  # planner.py adds these.
    if not is_swarm(faults) and model.foreign and version > 1:
        # For external programs, this pattern consists of outages (outages.py).
        names = tuple(name for name in names if name != "leaders")
    if not names:
        return ()
    if not is_swarm(faults) and "late-answers" in names and len(groups) < 2:
        raise UsageError("faults: late-answers needs a leader and other servers: use --servers 3 or more")

    # Plan at tempo 1, and stretch the result at the end.
    expected = int(duration / model.tempo)
    schedule_count = 1 if model.interval else max(1, round(expected / SCHEDULE_LENGTH_NS))
    if schedule_count == 1 and not model.interval:
        expected = int(OVERTIME * expected)
    schedule_length = expected // schedule_count
    run = ScheduleContext(model, groups, messages, int(schedule_length * (1 - model.rest)), beyond_tolerance, version)

    planned: list[Fault] = []
    start = 0
    end = expected if schedule_count == 1 else int(LONGER * expected)
    while start < end:
        run = changed(run, first=_next_unit(planned, 0))
        # Default faults and later schedules (`start` > 0) may miss a type. Otherwise every named type must occur.
        if is_swarm(faults) or version == 1 or start:
            schedule_faults = _schedule(run, names, is_swarm(faults), random)
        else:
            schedule_faults = _with_each_family(run, names, random)
        planned += [_shift_into(start, start + run.duration, fault) for fault in schedule_faults]
        start += schedule_length
        if any(fault.family == "crash" for fault in schedule_faults):  # Permanent, so only one schedule has any.
            names = tuple(name for name in names if name != "crash")

    if version > 2:
        planned = _with_far_jumps(planned, model, random)
    return tuple(planned if model.tempo == 1 else (_stretched(fault, model.tempo) for fault in planned))


def upgrades(servers: Sequence[str], duration: int, first: int, tempo: float) -> tuple[Fault, ...]:
    """Generate a rolling upgrade in the first two thirds of a run, with ids from `first`."""
    slot = 2 * duration // (3 * len(servers))
    return tuple(
        Fault(
            unit=first + turn,
            family="upgrade",
            on=name,
            at=Trigger(moment="complete", after=turn * slot + slot // 2),
            lasts=max(1, min(slot // 3, int(500 * MILLISECOND * tempo))),
        )
        for turn, name in enumerate(servers)
    )


def clock_step(model: FaultModel, random: Random) -> int:
    """Sample a maximum clock jump in nanoseconds: often the model's limit, otherwise between a second and that."""
    furthest = _furthest_jump(model)
    if furthest <= DELAY_RANGE_NS[1] or random.random() < MAX_JUMP_SHARE:
        return furthest
    return int(log_uniform(random, DELAY_RANGE_NS[1], furthest))


def _furthest_jump(model: FaultModel) -> int:
    return max((tolerance.jump for tolerance in model.groups.values()), default=0)


def _with_far_jumps(faults: list[Fault], model: FaultModel, random: Random) -> list[Fault]:
    """In most runs, make clock jumps larger than message delays, if the model allows it."""
    if _furthest_jump(model) <= DELAY_RANGE_NS[1] or random.random() >= FAR_JUMP_SHARE:
        return faults
    step = clock_step(model, random)
    return [replace(fault, delay=step) if fault.family == "clock.jump" else fault for fault in faults]


def _shift_into(start: int, end: int, fault: Fault) -> Fault:
    """Shift a fault into the schedule from `start` to `end`, and make it end by `end`."""
    at = fault.at
    if isinstance(at, int):
        return replace(fault, at=at + start, lasts=min(fault.lasts, end - start - at))
    return replace(fault, at=replace(at, after=at.after + start), by=end)


def _schedule(run: ScheduleContext, names: Sequence[str], swarm: bool, random: Random) -> list[Fault]:
    """Generate one schedule: episodes of the `BASIC_FAULTS` types, episodes for each other type, then patterns.

    With `swarm`, use a random subset of `names`.
    """
    basic = [family for family in BASIC_FAULTS if family in names]
    extra_names = [name for name in (*FAMILIES, *PATTERNS) if name in names and name not in BASIC_FAULTS]
    faults = _episode_faults(run, _random_subset(basic, random) if swarm and basic else basic, run.first, random)

    # `streams` has the extra names to generate. Each has its own random stream, so that they are independent.
    root = random.getrandbits(64)
    streams = {name: Random(f"{root} {name}") for name in extra_names}
    late_stream = streams.pop("late-answers", None)
    if swarm and basic:
        streams = {name: stream for name, stream in streams.items() if stream.random() < SHARES.get(name, EXTRA_SHARE)}
        if "leaders" in streams and streams["leaders"].random() < LEADERS_ALONE_SHARE:
            streams = {"leaders": streams["leaders"]}
            faults = []

    # `late-answers` needs a leader that no other fault deposes. For external programs, it sometimes replaces all other
    # faults. Simulated runs are cheap, so there it can wait for a schedule without such faults.
    if late_stream is not None and len(run.groups) > 1:
        keeps_leader = streams.keys().isdisjoint(DEPOSING) and all(
            fault.family.startswith("messages.") for fault in faults
        )
        if swarm and run.model.foreign and late_stream.random() < _late_response_share(run):
            streams = {"late-answers": late_stream}
            faults = []
        elif keeps_leader or not swarm:
            streams["late-answers"] = late_stream
    for name, stream in streams.items():
        faults += _extra_faults(run, name, _next_unit(faults, run.first), stream)
    return faults


def _late_response_share(run: ScheduleContext) -> float:
    is_store_without_failover = run.model.failover == 0 and not run.model.application
    return (
        LATE_RESPONSE_SHARE_WITHOUT_FAILOVER if run.version >= 7 and is_store_without_failover else LATE_RESPONSE_SHARE
    )


def _with_each_family(run: ScheduleContext, names: Sequence[str], random: Random) -> list[Fault]:
    """Generate a schedule in which each named fault type occurs early and at a fixed time.

    A trigger may never fire, and a run may be shorter than expected. If no attempt covers every type, return the best.
    """
    named = [family for family in FAMILIES if family in names]
    best_faults: list[Fault] = []
    best_covered = -1
    for _ in range(MAX_ATTEMPTS):
        faults = _schedule(run, names, False, random)
        # Faults that refer to each other belong to a pattern, and must keep their triggers.
        pattern_units = {unit for fault in faults if fault.refers_to for unit in (fault.unit, *fault.refers_to)}
        early = [
            fault
            for fault in faults
            if fault.begins <= EARLY_FRACTION * run.duration and fault.unit not in pattern_units
        ]

        # Count the types that occur early. If all such faults of a type wait for triggers, give one a fixed time.
        covered = 0
        for family in named:
            candidates = [fault for fault in early if fault.family == family]
            if not candidates:
                continue
            covered += 1
            if all(isinstance(fault.at, Trigger) for fault in candidates):
                faults[faults.index(candidates[0])] = _without_trigger(candidates[0])

        if covered == len(named):
            return faults
        if covered > best_covered:
            best_covered, best_faults = covered, faults
    return best_faults


def _without_trigger(fault: Fault) -> Fault:
    return replace(fault, at=fault.begins, on="one" if fault.on == "trigger" else fault.on)


def _max_count(family: Family, run: ScheduleContext) -> int | None:
    """Return the maximum number of faults of this type in a run, or None if it is unlimited.

    Crashes are permanent. Beyond the model's limit they would become kills, and leave the system no time to serve.
    """
    if family != "crash" or run.beyond_tolerance:
        return None
    return sum(limit(family, run.model.tolerance(group)) for group in {*run.groups.values()})


def _stretched(fault: Fault, tempo: float) -> Fault:
    """Multiply a fault's start time, duration and deadline by `tempo`."""
    at = fault.at
    if isinstance(at, Trigger):
        at = replace(at, after=int(at.after * tempo), wait=int(at.wait * tempo))
    else:
        at = int(at * tempo)
    return replace(fault, at=at, lasts=int(fault.lasts * tempo), by=int(fault.by * tempo))


def _extra_faults(run: ScheduleContext, name: str, first: int, random: Random) -> list[Fault]:
    """Generate a pattern, or separate episodes for a fault type outside `BASIC_FAULTS`."""
    for family in FAMILIES:
        if family == name:
            return _episode_faults(run, [family], first, random)[: _max_count(family, run)]
    start = int(random.uniform(0, run.duration / 4))
    generate = late_responses if name == "late-answers" else PATTERN_GENERATORS[name]
    return generate(
        PatternContext(
            groups=run.groups,
            model=run.model,
            messages=run.messages,
            beyond_tolerance=run.beyond_tolerance,
            first=first,
            start=start,
            end=run.duration,
            random=random,
            version=run.version,
        )
    )


def _episode_faults(run: ScheduleContext, families: Sequence[Family], first: int, random: Random) -> list[Fault]:
    """Generate a sequence of episodes with these fault types, with ids from `first`."""
    if not families:
        return []
    profile = _sample_profile(families, run, random)
    selectors = {family: _selector_weights(family, run) for family in profile.families}
    weights = run.model.shapes or {name: SHAPE_WEIGHTS.get(name, 1) for name in SHAPES}
    shapes = {name: weight for name, weight in weights.items() if SHAPES[name].servers <= len(run.groups)}
    faults = []
    for unit, (family, start, lasts) in enumerate(_episodes(profile, run, random), start=first):
        if family == "partition" and not shapes:
            continue  # There are too few servers for any of the shapes.
        at = _sample_start(family, start, run.model, random)
        on = _sample_selector(at, selectors[family], random)
        if family == "kill" and run.model.traced:
            at, on = _with_disk_trigger(at, on, start, run)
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


def _sample_profile(families: Sequence[Family], run: ScheduleContext, random: Random) -> Profile:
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


def _episodes(profile: Profile, run: ScheduleContext, random: Random) -> Iterator[tuple[Family, int, int]]:
    """Yield each fault's type, start and duration. In an episode, all faults start before the first one ends."""

    def about(time: int) -> int:
        return int(time * random.uniform(1 - profile.spread, 1 + profile.spread))

    duration = run.duration
    turns = list[Family]()  # The alternating types that have not had their episode in this round.
    start = int(random.uniform(0, min(profile.gap, duration / 10)))
    while start < duration:
        if profile.turns and not turns:
            turns = (
                random.sample(profile.turns, len(profile.turns)) if run.version > 1 else [random.choice(profile.turns)]
            )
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


def _sample_start(family: Family, start: int, model: FaultModel, random: Random) -> int | Trigger:
    if random.random() >= TRIGGERED_SHARE:
        return start
    events = {**TRIGGER_EVENTS, **SYNC_EVENTS} if family in KILLS else TRIGGER_EVENTS
    if model.foreign:
        events = {moment: events[moment] for moment in CLIENT_EVENTS}
    moment = weighted({moment: weight for moment, (weight, _) in events.items()}, random)
    return Trigger(moment=moment, n=int(log_uniform(random, 1, events[moment][1] + 1)), after=start)


def _sample_selector(at: int | Trigger, weights: Mapping[str, int], random: Random) -> str:
    at_server = isinstance(at, Trigger) and at.moment not in ("invoke", "complete")
    return "trigger" if at_server and random.random() < TRIGGER_TARGET_SHARE else weighted(weights, random)


def _with_disk_trigger(at: int | Trigger, on: str, start: int, run: ScheduleContext) -> tuple[int | Trigger, str]:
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
    if run.version > 3 and len(run.groups) == 1 and random.random() < BLOCKED_WRITE_SHARE:
        type_ = random.choice(("after_send", "other"))
        wait = int(log_uniform(random, *BLOCKED_RANGE_NS))
        return Trigger(moment="writes", type=type_, after=start, wait=wait), target
    return at, on


def _selector_weights(family: Family, run: ScheduleContext) -> Mapping[str, int]:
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


def _random_subset(families: Sequence[Family], random: Random) -> tuple[Family, ...]:
    """Return a uniformly random non-empty subset of the fault types, in their original order."""
    bitmask = random.randrange(1, 2 ** len(families))
    return tuple(family for position, family in enumerate(families) if bitmask >> position & 1)


def _next_unit(faults: Sequence[Fault], first: int) -> int:
    """Return the next free fault id. Ids have gaps where `_episode_faults` skipped a partition."""
    return max((fault.unit + 1 for fault in faults), default=first)
