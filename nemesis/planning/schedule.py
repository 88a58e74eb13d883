"""The faults of a run, drawn from its seed.

A drawn schedule is a row of episodes with quiet gaps between them, so that faults meet each other and the system can
still make progress. A long run has several, one after the other. Each draws its own parameters, log-uniformly: they
differ by orders of magnitude in how often, how long and how hard, and by default in which families they use at all
(swarm testing: Groce, Zhang, Eide, Chen, Regehr, ISSTA 2012), because all faults at once hide what one of them alone
would show.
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

from ..family import CLASSIC, CLOCKS, FAMILIES, KILLS, PACKETS, STOPS, Family
from ..fault import Fault, Trigger, TriggerEvent
from ..partitions import SHAPES
from ..sampling import log_uniform, weighted
from ..selection import DEMANDS, PATTERNS, PLANNER, is_swarm, limit, parse
from .late_responses import PACE, late_answers
from .patterns import DRAW, STOPPING, PatternContext

SECTION = 10_000 * MILLISECOND
"""About how long a schedule is: a longer run has several, each with parameters, families and patterns of its own."""
LONGER = 3
"""How many times longer than expected a long run may take, since clients that are not served ask less."""
OVERTIME = 1.25
"""For how many times the expected time a short run has faults. Most take longer still, and serve clients after that."""
EARLY, DRAWS = 0.6, 20
"""In this part of the first schedule each named family begins, if one of so many draws has it so."""

GAP = (30 * MILLISECOND, 500 * MILLISECOND)
"""The quiet time between episodes. This and the following are the bounds between which a run draws, log-uniformly."""
LASTS = (20 * MILLISECOND, 3000 * MILLISECOND)
"""Around the times after which systems take a node for dead: shorter goes unnoticed, longer is only repetition."""
MESSAGES_LAST = (200 * MILLISECOND, 3000 * MILLISECOND)
"""Disturbed messages hardly stop anything, and a low rate takes time to hit one."""
DELAY = (2 * MILLISECOND, 1000 * MILLISECOND)
PACKET_DELAY = (1 * MILLISECOND, 200 * MILLISECOND)
"""From another rack to another continent."""
JITTER = (0.01, 1.0)
"""The part of a delay by which packets differ."""
BANDWIDTH = (2_000, 1_000_000)
"""Bytes a second. Little of it is ever used."""
FAR_JUMPS, FURTHEST = 2 / 3, 1 / 2
"""The share of runs in which clocks jump by more than DELAY, and the share of these with the furthest jump."""

TRIGGERED = 1 / 3
"""The share of faults that wait for an event: these hit short windows, as during a sync, far sooner than timed ones."""
MOMENTS: Mapping[TriggerEvent, tuple[int, int]] = {
    "before_send": (2, 100),
    "after_send": (3, 100),
    "deliver": (2, 100),
    "invoke": (2, 10),
    "complete": (2, 10),
    "role": (2, 3),
}
"""Moments of triggers: their weight, and the largest n that is drawn."""
AT_CLIENTS: Sequence[TriggerEvent] = ("invoke", "complete")
"""The only ones where servers are programs that are not ours."""
SYNCS: Mapping[TriggerEvent, tuple[int, int]] = {"sync_start": (1, 10), "sync_done": (1, 10)}
"""Further ones for kills, which lose what is not yet synced."""
AT_DISK = 1 / 3
"""The share of the kills of traced programs that wait for the disk."""
DISK_MOMENTS: Mapping[tuple[TriggerEvent, str], int] = {
    ("writes", "after_send"): 4,
    ("writes", "other"): 1,
    ("sync_start", ""): 2,
    ("sync_done", ""): 1,
}
"""Their moments and types by weight. A program that sends and then writes may have promised what it has not stored."""
AT_BLOCKED_WRITE = 1 / 3
BLOCKED = (2 * MILLISECOND, 20 * MILLISECOND)
"""The share of a single server's other kills that come while a write is blocked, and how long it was blocked then."""

AT_TRIGGER = 1 / 2
"""The share of faults waiting for an event at a server that hit this very server."""
MESSAGE_AIMS = {"all": 6, "primaries": 2, "one": 2}
AIMS = {"primaries": 5, "one": 3, "minority": 2}
"""Selectors by weight. Whoever leads is hit most: there is no split brain without cutting off a primary."""
SHAPE_WEIGHTS = {"isolate": 3, "sides": 3, "link": 2, "thirds": 0, "with-one": 0, "deaf-fully": 0}
"""Weights of partition shapes, 1 for those not named: an old primary that clients still reach is what finds most.
Those of weight 0 come in patterns."""

FURTHER = 1 / 5
"""The share of runs of the swarm in which each further family or pattern takes part."""
SHARES = {"admin": 1 / 2}
"""The families and patterns with another share than that."""
ALONE = 1 / 2
"""The share of runs with the pattern `leaders` in which nothing else disturbs it."""
LATE_ANSWERS = 2 / 5
"""The share of a database's schedules that consist of the pattern `late-answers`."""
LATE_ANSWERS_WITHOUT_FAILOVER = 1 / 5
"""That share for a store with `failover=0`. No other default fault holds responses or shortens client timeouts."""
DEPOSING = ("leaders", "moving", "late", *KILLS)
"""The further families and patterns that take leaders away."""
UNSYNCED = (100 * MILLISECOND, 2000 * MILLISECOND)
"""How long before a power failure the disk stops."""
POWER_AIMS = {"all": 3, "majority": 2, "primaries": 2, "one": 1}


@dataclass(frozen=True)
class Profile:
    """What one schedule draws once: its families, and around which values the parameters of its faults are drawn.

    `gap` is the quiet time between episodes, `lasts` how long faults of a family last, `delays` the largest extra
    delay of a message or of its duplicate, and the largest step of a clock, all in nanoseconds; `rates` are
    probabilities per message or packet and how much faster a clock runs, `jitters` and `bandwidths` as in `Fault`.
    `spread` is the part by which each gap and each length may differ from these. `turns` are the families of which each
    episode has one.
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
class Run:
    """What the faults of one schedule are drawn for; see `plan`. `first` is the number of the first of them."""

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
    """The faults of one run: schedules that follow each other until its end.

    `faults` is `swarm` (a random non-empty part of the families and patterns that the fault model allows), `none`, or
    families and patterns joined by commas, all of which are used. `groups` is the group of every server, `messages` the
    names of the classes of messages. `duration` is how long the run is expected to be under faults, in nanoseconds: all
    of them are over a little later, so that a run which took much longer, since clients were hardly served, serves them
    after that. A long run has more. `version` is that of the planner.

    Raises UsageError if `faults` names something that does not exist or is beyond the fault model.
    """
    model = model.among(groups)
    names = parse(faults, model, beyond_tolerance=beyond_tolerance)
    names = tuple(name for name in names if name not in (*DEMANDS, "stall"))
    if not is_swarm(faults) and model.foreign and version > 1:
        names = tuple(name for name in names if name != "leaders")  # It consists of outages there (outages.py).
    if not names:
        return ()
    if not is_swarm(faults) and "late-answers" in names and len(groups) < 2:
        raise UsageError("faults: late-answers needs a leader and other servers: use --servers 3 or more")
    expected = int(duration / model.tempo)
    schedules = 1 if model.interval else max(1, round(expected / SECTION))
    if schedules == 1 and not model.interval:
        expected = int(OVERTIME * expected)
    section = expected // schedules
    run = Run(model, groups, messages, int(section * (1 - model.rest)), beyond_tolerance, version)
    planned: list[Fault] = []
    start, end = 0, expected if schedules == 1 else int(LONGER * expected)
    while start < end:
        run = changed(run, first=_next_unit(planned, 0))
        if is_swarm(faults) or version == 1 or start:
            drawn = _schedule(run, names, is_swarm(faults), random)
        else:
            drawn = _with_each_family(run, names, random)
        planned += [_between(start, start + run.duration, fault) for fault in drawn]
        start += section
        if any(fault.family == "crash" for fault in drawn):
            names = tuple(name for name in names if name != "crash")
    if version > 2:
        planned = _with_far_jumps(planned, model, random)
    return tuple(planned if model.tempo == 1 else (_stretched(fault, model.tempo) for fault in planned))


def upgrades(servers: Sequence[str], duration: int, first: int, tempo: float) -> tuple[Fault, ...]:
    """A rolling upgrade in the first two thirds of a run, numbered from `first`."""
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
    """How far clocks jump at most: often as far as the model allows, else anything down to a second (nanoseconds)."""
    furthest = _furthest_jump(model)
    if furthest <= DELAY[1] or random.random() < FURTHEST:
        return furthest
    return int(log_uniform(random, DELAY[1], furthest))


def _furthest_jump(model: FaultModel) -> int:
    return max((tolerance.jump for tolerance in model.groups.values()), default=0)


def _with_far_jumps(faults: list[Fault], model: FaultModel, random: Random) -> list[Fault]:
    """In most runs, clocks jump further than messages are delayed, if the model allows that."""
    if _furthest_jump(model) <= DELAY[1] or random.random() >= FAR_JUMPS:
        return faults
    step = clock_step(model, random)
    return [replace(fault, delay=step) if fault.family == "clock.jump" else fault for fault in faults]


def _between(start: int, end: int, fault: Fault) -> Fault:
    """A fault, whose own times begin at 0, of the schedule from `start` to `end`: none goes on into the next one."""
    at = fault.at
    if isinstance(at, int):
        return replace(fault, at=at + start, lasts=min(fault.lasts, end - start - at))
    return replace(fault, at=replace(at, after=at.after + start), by=end)


def _schedule(run: Run, names: Sequence[str], swarm: bool, random: Random) -> list[Fault]:
    """Rows of episodes, each in the order in which faults begin or are armed, then patterns. With `swarm`, a part of
    what is named."""
    classic = [family for family in CLASSIC if family in names]
    further = [name for name in (*FAMILIES, *PATTERNS) if name in names and name not in CLASSIC]
    drawn = _drawn(run, _part(classic, random) if swarm and classic else classic, run.first, random)
    # Each name has a source of its own, so that what is drawn for one does not depend on which others there are.
    root = random.getrandbits(64)
    sources = {name: Random(f"{root} {name}") for name in further}
    late = sources.pop("late-answers", None)
    if swarm and classic:
        sources = {name: source for name, source in sources.items() if source.random() < SHARES.get(name, FURTHER)}
        if "leaders" in sources and sources["leaders"].random() < ALONE:
            sources, drawn = {"leaders": sources["leaders"]}, []
    # `late-answers` needs a leader that no other fault deposes. Simulated runs are many, so it joins the calm ones.
    if late is not None and len(run.groups) > 1:
        calm = sources.keys().isdisjoint(DEPOSING) and all(fault.family.startswith("messages.") for fault in drawn)
        if swarm and run.model.foreign and late.random() < _late_answers_share(run):
            sources, drawn = {"late-answers": late}, []
        elif calm or not swarm:
            sources["late-answers"] = late
    for name, source in sources.items():
        drawn += _further(run, name, _next_unit(drawn, run.first), source)
    return drawn


def _late_answers_share(run: Run) -> float:
    is_store_without_failover = run.model.failover == 0 and not run.model.application
    return LATE_ANSWERS_WITHOUT_FAILOVER if run.version >= 7 and is_store_without_failover else LATE_ANSWERS


def _with_each_family(run: Run, names: Sequence[str], random: Random) -> list[Fault]:
    """A schedule in which each named family has a fault at a fixed time, early enough for the run to come to it.

    A trigger may never fire, and a run may be shorter than expected. Of several draws, the best is taken.
    """
    named = [family for family in FAMILIES if family in names]
    best: tuple[int, list[Fault]] = -1, []
    for _ in range(DRAWS):
        drawn, turns = _schedule(run, names, False, random), 0
        of_patterns = {unit for fault in drawn if fault.refers_to for unit in (fault.unit, *fault.refers_to)}
        early = [fault for fault in drawn if fault.begins <= EARLY * run.duration and fault.unit not in of_patterns]
        for family in named:
            own = [fault for fault in early if fault.family == family]
            turns += bool(own)
            if own and all(isinstance(fault.at, Trigger) for fault in own):
                timed = replace(own[0], at=own[0].begins, on="one" if own[0].on == "trigger" else own[0].on)
                drawn[drawn.index(own[0])] = timed
        if turns == len(named):
            return drawn
        best = max(best, (turns, drawn), key=lambda each: each[0])
    return best[1]


def _most(family: Family, run: Run) -> int | None:
    """How many faults of a family a run has at most, None for any number. Who has stopped for good stays so: what came
    after as many crashes as the system bears would only be kills, and leave it no time to serve."""
    if family != "crash" or run.beyond_tolerance:
        return None
    return sum(limit(family, run.model.tolerance(group)) for group in {*run.groups.values()})


def _stretched(fault: Fault, tempo: float) -> Fault:
    """The fault in a time that passes more slowly."""
    at = fault.at
    if isinstance(at, Trigger):
        at = replace(at, after=int(at.after * tempo), wait=int(at.wait * tempo))
    else:
        at = int(at * tempo)
    return replace(fault, at=at, lasts=int(fault.lasts * tempo), by=int(fault.by * tempo))


def _further(run: Run, name: str, first: int, random: Random) -> list[Fault]:
    """The faults of a further family, as a row of episodes of their own, or of a pattern."""
    for family in FAMILIES:
        if family == name:
            return _drawn(run, [family], first, random)[: _most(family, run)]
    start = int(random.uniform(0, run.duration / 4))
    return {**DRAW, "late-answers": late_answers}[name](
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


def _drawn(run: Run, families: Sequence[Family], first: int, random: Random) -> list[Fault]:
    """A row of episodes of these families, numbered from `first`."""
    if not families:
        return []
    profile = _profile(families, run, random)
    aims = {family: _aims(family, run) for family in profile.families}
    weights = run.model.shapes or {name: SHAPE_WEIGHTS.get(name, 1) for name in SHAPES}
    shapes = {name: weight for name, weight in weights.items() if SHAPES[name].servers <= len(run.groups)}
    drawn = []
    for unit, (family, start, lasts) in enumerate(_episodes(profile, run, random), start=first):
        if family == "partition" and not shapes:
            continue  # one server, which nobody is cut from
        at = _when(family, start, run.model, random)
        on = _whom(at, aims[family], random)
        if family == "kill" and run.model.traced:
            at, on = _aimed_at_disk(at, on, start, run)
        shape = weighted(shapes, random) if family == "partition" else ""
        if family == "links.hold":
            on = random.choice((f"{on} > all", f"all > {on}"))
        drawn.append(
            Fault(
                unit=unit,
                family=family,
                at=at,
                lasts=lasts,
                on=on if not shape or SHAPES[shape].aimed else "all",
                shape=shape,
                rate=profile.rates.get(family, 0.0),
                delay=profile.delays.get(family, 0),
                jitter=profile.jitters.get(family, 0),
                bandwidth=profile.bandwidths.get(family, 0),
            )
        )
    return drawn


def _profile(families: Sequence[Family], run: Run, random: Random) -> Profile:
    duration, interval = run.duration, run.model.interval

    def within(low: float, high: float, most: float = math.inf) -> int:
        return int(log_uniform(random, low, max(low, min(high, most))))

    def passes(low: float, high: float, most: float) -> int:
        return int(min(interval, most)) if interval else within(low, high, most)

    profile = Profile(
        families=tuple(families),
        gap=passes(*GAP, most=duration / 4),
        lasts={family: passes(*_lengths(family), most=duration / 2) for family in families},
        rates={family: round(log_uniform(random, *rate), 4) for family in families if (rate := FAMILIES[family].rate)},
        delays=dict.fromkeys(("messages.delay", "messages.duplicate", "clock.jump"), within(*DELAY, most=duration / 2)),
        jitters={},
        bandwidths={},
        spread=1 if interval else 0.5,
        turns=_turns(families, run),
    )
    if "links.hold" in families:
        return changed(profile, bandwidths={"links.hold": random.choice((0, within(*PACE)))})
    if "power" in families:
        unsynced = within(*UNSYNCED)  # is part of the fault, which may be half as long as `lasts`
        lasts = profile.lasts["power"] + int(2 * unsynced / run.model.tempo)
        return changed(profile, delays={"power": unsynced}, lasts={"power": lasts})
    if "clients.timeout" in families:
        return changed(profile, delays={"clients.timeout": within(*DELAY)})
    return _with_packets(profile, random) if any(family in PACKETS for family in families) else profile


def _turns(families: Sequence[Family], run: Run) -> tuple[Family, ...]:
    """The families that would keep each other from having an effect: those that stop servers, if only one server may be
    away. A program that is not ours takes longer to start again than it takes until the next fault of an episode."""
    if run.beyond_tolerance or not run.model.foreign:
        return ()
    sizes = Counter(run.groups.values())
    tolerances = {group: run.model.tolerance(group) for group in sizes}
    away = sum(min(size, max(limit(each, tolerances[group]) for each in STOPPING)) for group, size in sizes.items())
    return tuple(family for family in families if family in STOPS) if away == 1 else ()


def _with_packets(profile: Profile, random: Random) -> Profile:
    """The profile with what faults of packets need."""
    delay = int(log_uniform(random, *PACKET_DELAY))
    delays: dict[Family, int] = dict.fromkeys(("packets.delay", "packets.reorder"), delay)
    return changed(
        profile,
        delays={**profile.delays, **delays},
        jitters={"packets.delay": int(delay * log_uniform(random, *JITTER))},
        bandwidths={"packets.bandwidth": int(log_uniform(random, *BANDWIDTH))},
    )


def _lengths(family: Family) -> tuple[float, float]:
    return MESSAGES_LAST if family.startswith(("messages.", "packets.")) else LASTS


def _episodes(profile: Profile, run: Run, random: Random) -> Iterator[tuple[Family, int, int]]:
    """Family, start and length of every fault: one of each family, or of those that take turns, all begun before the
    first ends; then a gap."""

    def about(time: int) -> int:
        return int(time * random.uniform(1 - profile.spread, 1 + profile.spread))

    duration, turns = run.duration, list[Family]()
    start = int(random.uniform(0, min(profile.gap, duration / 10)))
    while start < duration:
        if profile.turns and not turns:
            turns = (
                random.sample(profile.turns, len(profile.turns)) if run.version > 1 else [random.choice(profile.turns)]
            )
        left_out = {*profile.turns} - {turns.pop()} if turns else ()
        lasts = {family: about(around) for family, around in profile.lasts.items() if family not in left_out}
        first = random.choice(tuple(lasts))
        begins = {family: start + int(random.uniform(0, lasts[first])) for family in lasts if family != first}
        begins[first] = start
        for family in sorted(begins, key=begins.__getitem__):
            if begins[family] < duration:
                yield family, begins[family], lasts[family]
        end = max(begins[family] + lasts[family] for family in begins)
        start = end + about(profile.gap)


def _when(family: Family, start: int, model: FaultModel, random: Random) -> int | Trigger:
    if random.random() >= TRIGGERED:
        return start
    moments = {**MOMENTS, **SYNCS} if family in KILLS else MOMENTS
    if model.foreign:
        moments = {moment: moments[moment] for moment in AT_CLIENTS}
    moment = weighted({moment: weight for moment, (weight, _) in moments.items()}, random)
    return Trigger(moment=moment, n=int(log_uniform(random, 1, moments[moment][1] + 1)), after=start)


def _whom(at: int | Trigger, aims: Mapping[str, int], random: Random) -> str:
    at_server = isinstance(at, Trigger) and at.moment not in ("invoke", "complete")
    return "trigger" if at_server and random.random() < AT_TRIGGER else weighted(aims, random)


def _aimed_at_disk(at: int | Trigger, on: str, start: int, run: Run) -> tuple[int | Trigger, str]:
    """When a kill of a traced program comes, and whom it hits. Some wait for a write or a sync, and hit that server.

    If one thread writes while another one answers, the write usually wins the race. So some kills block a write first.
    Only a single server gets these, because replicas would still have the data.

    The draws are seeded by the kill's time, so that all other faults are those that the seed gives in real time.
    """
    random = Random(start)
    target = "all" if on == "all" else "trigger"
    if random.random() < AT_DISK:
        (moment, type_), n = weighted(DISK_MOMENTS, random), random.randint(1, 5)
        return Trigger(moment=moment, type=type_, n=n, after=start), target
    if run.version > 3 and len(run.groups) == 1 and random.random() < AT_BLOCKED_WRITE:
        type_, wait = random.choice(("after_send", "other")), int(log_uniform(random, *BLOCKED))
        return Trigger(moment="writes", type=type_, after=start, wait=wait), target
    return at, on


def _aims(family: Family, run: Run) -> Mapping[str, int]:
    """Selectors by weight. All servers, or all of a group, are stopped at once only where some group survives that."""
    if family == "power":
        return POWER_AIMS
    if FAMILIES[family].rate or family in (*CLOCKS, *PACKETS):
        return MESSAGE_AIMS
    sizes = Counter(run.groups.values())
    survives = run.beyond_tolerance or any(
        limit(family, run.model.tolerance(group)) >= size for group, size in sizes.items()
    )
    if family == "partition" or not survives:
        return AIMS
    return {**AIMS, "all": 1, "group": 1} if len(sizes) > 1 else {**AIMS, "all": 1}


def _part(families: Sequence[Family], random: Random) -> tuple[Family, ...]:
    """A non-empty part of the families, in order; all parts are equally likely."""
    chosen = random.randrange(1, 2 ** len(families))
    return tuple(family for position, family in enumerate(families) if chosen >> position & 1)


def _next_unit(faults: Sequence[Fault], first: int) -> int:
    """Return the next free fault id. Ids have gaps where `_drawn` skipped a partition."""
    return max((fault.unit + 1 for fault in faults), default=first)
