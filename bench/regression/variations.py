"""Variations of a stored test that passed. A harmless change to a server can make the test miss its bug:

change                 effect                     variation
a file is renamed      the crash point is gone    use the current crash points
one more random draw   another server leads       permute the servers
a longer timeout       a fault ends too early     stretch all times
another timer period   a fault misses its window  rescale all times, and use other seeds
one more message       the scenario falls apart   run the unshrunk test, or its walk's steps, with other seeds

A *site* is the name of a crash or suspension point. A shrunk test has explicit `requests`, and names its sites in the
triggers of its `schedule`. A test from a search has a `plan` instead, which names them in `blamed`.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace as changed
from difflib import get_close_matches
from itertools import permutations
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.nemesis.cluster.suspension_points import STALL
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.injection.point_kinds import kind_of
from splitbrain.nemesis.plan import Plan
from splitbrain.nemesis.planning.planner import stalls_for
from splitbrain.nemesis.search_tuning import MAX_CRASH_POINT_FAULTS
from splitbrain.support.units import MILLISECOND

from ..definition.choices import as_new_walks, stands_for_walks
from ..definition.recorded_walk import is_reduced, repeats_walk
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runtimes.registry import runtime_kind_for
from ..search.coverage_table import CoverageTable
from ..search.crash_points.planning import first_aim, short_run_of, with_crash_point_plan
from ..search.risky_settings import Run, with_aim
from ..setup.setup import setup_of


class Counts(NamedTuple):
    """How many variations a test gets. They are fixed, so that it has the same result on any machine."""

    shrunk: int
    unshrunk: int
    walks: int


PYTHON_COUNTS: Final = Counts(shrunk=128, unshrunk=24, walks=48)
EXTERNAL_COUNTS: Final = Counts(shrunk=16, unshrunk=6, walks=12)
WALK_SEARCHES: Final = 3
"""The number of other seeds for a test that stands for all the walks of its seed."""
FIRST_SEED: Final = 2_000_000
"""Far from the seeds of searches."""
SCALES: Final = (0.7, 2.0)
"""The range of the factors by which times are rescaled."""
GOLDEN_RATIO: Final = (1 + 5**0.5) / 2
STRETCHES: Final = (1, 2, 4)
"""Time scale factors for a shrunk test. Each uses a different seed."""
NEAREST_SITES: Final = 12
"""How many crash points a shrunk test tries instead of a missing one, most similar names first."""
MAX_RETARGETED_RUNS: Final = 4
"""The limit on runs that retry all crash or suspension points. For crash points, a run without a new one is the last.
"""
MAX_PERMUTED_SERVERS: Final = 3
"""Up to this many servers are fully permuted. More are only rotated, which still lets each be the leader."""


def lost_sites(result: RunResult) -> list[str]:
    """Return the crash or suspension points that the test targets but this run did not hit."""
    targeted = [*filter(None, map(_site_of, result.test.schedule if result.test.requests else ()))]
    targeted += result.plan.blamed
    return list(Counter(targeted) - Counter(sites_hit(result)))


def sites_hit(result: RunResult) -> list[str]:
    """Return the points at which faults began. A fault on another server than its trigger's has no `place`."""
    triggers = {fault.unit: _site_of(fault) for fault in result.test.schedule}
    effects = (effect for effect in result.record.effects if effect.place or effect.count)
    sites = (effect.place.site if effect.place else triggers.get(effect.unit) for effect in effects)
    return [site for site in sites if site]


def retargeted_runs(result: RunResult, run: Run) -> Iterator[RunResult]:
    """Yield runs that target the server's current crash or suspension points instead of the missing ones."""
    test = result.test
    if result.plan.aim is not None:
        yield from _at_all_crash_points(test, run)
        return
    lost = lost_sites(result)[0]
    if kind_of(lost) == STALL:  # A fix moves the locks, so suspend threads at all points.
        plan = result.plan
        stalls = stalls_for(test.timeout)
        if plan.stalls:
            stalls = replace(stalls, endings=plan.stalls.endings, after_checkpoints=plan.stalls.after_checkpoints)
        yield from (
            run(replace(test, seed=test.seed + offset, plan=replace(plan, stalls=stalls)))
            for offset in range(MAX_RETARGETED_RUNS)
        )
        return
    # The sites that servers reached in this run.
    present = sorted({each.type for each in result.moments if each.moment == "point"})
    for site in get_close_matches(lost, present, NEAREST_SITES, cutoff=0):
        schedule = (_at_site(each, site) if _site_of(each) == lost else each for each in test.schedule)
        yield run(replace(test, schedule=tuple(schedule)))


def variations(test: Test, plan: Plan | None = None) -> Iterator[Test]:
    """Yield the variations of a test. `plan` has the faults of its run, and does not affect their number."""
    counts = EXTERNAL_COUNTS if runtime_kind_for(test).is_expensive else PYTHON_COUNTS
    if test.trace:  # A trace fixes every event.
        return
    if is_reduced(test):
        yield from shrunk_variations(test, counts.shrunk)
        return
    if repeats_walk(test):
        yield (test := as_new_walks(test))
    is_walk = stands_for_walks(test) or (test.plan is not None and test.plan.has_walk)
    seed_count = WALK_SEARCHES if stands_for_walks(test) else counts.walks if is_walk else counts.unshrunk
    for seed in range(FIRST_SEED, FIRST_SEED + seed_count):
        # Every second run keeps the recorded faults. The others draw their own, unless the test lists them.
        keeps_faults = seed % 2 == 0 and not (is_walk or test.schedule)
        yield variation(replace(test, plan=plan) if keeps_faults else _in_full(test), seed)


def variation(test: Test, seed: int) -> Test:
    """Return the test with another seed, and with its faults and requests at rescaled times.

    Consecutive seeds spread their factors evenly, which hits a periodic window more surely than random factors would.
    """
    if repeats_walk(test):  # Its recorded times and servers fit only its own seed.
        return replace(as_new_walks(test), seed=seed)
    lowest, highest = SCALES
    factor = lowest * (highest / lowest) ** (seed * GOLDEN_RATIO % 1)
    if test.plan is not None:
        faults = tuple(_rescaled_fault(fault, factor) for fault in test.plan.faults)
        return replace(test, seed=seed, plan=replace(test.plan, faults=faults))
    return replace(_stretched(test, factor) if test.requests or test.schedule else test, seed=seed)


def shrunk_variations(test: Test, rescaled_count: int) -> Iterator[Test]:
    """Yield a shrunk test with stretched times and permuted servers, and then with rescaled times."""
    for offset, factor in enumerate(STRETCHES):
        others = _with_other_servers(_stretched(replace(test, seed=test.seed + offset), factor))
        yield from (other for other in dict.fromkeys(others) if other != test)
    # The recorded order of the servers matters if the leader does not depend on the seed, so it gets every second run.
    orders = [*dict.fromkeys(_with_other_servers(test))]
    for number in range(rescaled_count):
        order = test if number % 2 == 0 else orders[number // 2 % len(orders)]
        yield variation(order, FIRST_SEED + number)


def _in_full(test: Test) -> Test:
    """Replace a search's short first run with a whole crash-point run. Its one fault hits few of the bug's windows."""
    if test.plan is None or test.plan.aim is None:
        return test
    unplanned = setup_of(replace(test, plan=None))
    short, aim = short_run_of(unplanned), first_aim(unplanned)
    is_short = short is not None and short.plan == test.plan
    return with_crash_point_plan(unplanned.test, aim, CoverageTable()) if is_short and aim else test


def _at_all_crash_points(test: Test, run: Run) -> Iterator[RunResult]:
    tried: Counter[str] = Counter()
    for offset in range(MAX_RETARGETED_RUNS):
        retargeted = with_aim(
            test, only=(), blamed=(), spared=(), most=MAX_CRASH_POINT_FAULTS, tried=tuple(sorted(tried.items()))
        )
        result = run(replace(retargeted, seed=test.seed + offset))
        yield result
        if tried.keys() >= {*sites_hit(result)}:
            return
        tried.update(sites_hit(result))


def _site_of(fault: Fault) -> str:
    return fault.at.type if isinstance(fault.at, Trigger) and fault.at.moment == "point" else ""


def _at_site(fault: Fault, site: str) -> Fault:
    assert isinstance(fault.at, Trigger)
    return replace(fault, at=replace(fault.at, type=site, n=1))


def _stretched(test: Test, factor: float) -> Test:
    """Multiply the times of the faults and requests. Timeouts and the length of the run never shrink."""
    longer = max(1, factor)
    requests = tuple(
        changed(each, at=each.at and _scaled(each.at, factor), timeout=each.timeout and _scaled(each.timeout, longer))
        for each in test.requests
    )
    schedule = tuple(_rescaled_fault(fault, factor) for fault in test.schedule)
    # A fixed server may no longer respond before its power fails. The client's next request then follows a timeout.
    power_failures = sum(fault.family == "power" for fault in schedule)
    time = _scaled(test.time + power_failures * test.timeout, longer)
    return replace(test, time=time, timeout=_scaled(test.timeout, longer), requests=requests, schedule=schedule)


def _rescaled_fault(fault: Fault, factor: float) -> Fault:
    at = fault.at
    at = _scaled(at, factor) if isinstance(at, int) else replace(at, after=_scaled(at.after, factor))
    return replace(fault, at=at, lasts=_scaled(fault.lasts, factor), by=_scaled(fault.by, factor))


def _scaled(time: int, factor: float) -> int:
    """A very short time does not shrink, because it would be rejected as lacking a unit."""
    return max(round(time * factor), min(time, MILLISECOND))


def _with_other_servers(test: Test) -> Iterator[Test]:
    """Yield the test and, if all servers are in one group, copies with the servers permuted."""
    yield test
    groups = setup_of(test).groups
    if len({*groups.values()}) > 1:
        return
    indexes = range(len(groups))
    rotations = ((*indexes[first:], *indexes[:first]) for first in indexes)
    # The first order is the original one.
    _, *orders = permutations(indexes) if len(indexes) <= MAX_PERMUTED_SERVERS else rotations
    yield from (_permuted(test, [*groups], order) for order in orders)


def _permuted(test: Test, servers: Sequence[str], order: Sequence[int]) -> Test:
    """Permute the servers and their round-robin clients: if n1 becomes n3 of three, c0 becomes c2 and c3 becomes c5."""
    count = len(servers)
    threads = [thread - thread % count + order[thread % count] for thread in range(test.clients)]
    names = {old: servers[new] for old, new in zip(servers, order, strict=True)}
    names |= {f"c{old}": f"c{new}" for old, new in enumerate(threads)}
    requests = tuple(changed(each, thread=threads[each.thread or 0]) for each in test.requests)
    schedule = tuple(_renamed(fault, names) for fault in test.schedule)
    return replace(test, clients=max(threads) + 1, requests=requests, schedule=schedule)


def _renamed(fault: Fault, names: Mapping[str, str]) -> Fault:
    def selector(text: str) -> str:
        return re.sub(r"[^\s,>]+", lambda word: names.get(word[0], word[0]), text)

    at, until = (
        replace(each, node=selector(each.node)) if isinstance(each, Trigger) else each
        for each in (fault.at, fault.until)
    )
    return replace(fault, on=selector(fault.on), at=at, until=until)
