"""Variants of a regression test that passed. A harmless change to a server can make the test miss its bug:

change                 effect                     variant
a file is renamed      the crash point is gone    use the current crash points
one more random draw   another server leads       permute the servers
a longer timeout       a fault ends too early     stretch all times, and use different seeds

A *site* is the name of a crash or suspension point. A shrunk test has explicit `requests`, and names its sites in the
triggers of its `schedule`. A test from a search has a `plan` instead, which names them in `blamed`.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace as changed
from difflib import get_close_matches
from itertools import permutations
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.cluster.suspension_points import STALL
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.nemesis.injection.point_kinds import kind_of
from splitbrain.nemesis.planning.planner import stalls_for
from splitbrain.nemesis.search_tuning import MAX_CRASH_POINT_FAULTS

from ..definition.test import Test
from ..run import RunResult
from ..runner.preparation import resolve
from ..runner.prepared_run import deploy
from ..search.risky_settings import Run, with_aim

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
    return list(Counter(targeted) - Counter(_sites_hit(result)))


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


def variants(test: Test) -> Iterator[Test]:
    """Yield the test with different seeds. A shrunk test also gets stretched times and permuted servers."""
    if test.trace:  # A trace fixes every event.
        return
    for offset, factor in enumerate(STRETCHES):
        seeded = replace(test, seed=test.seed + offset)
        others = _with_other_servers(_stretched(seeded, factor)) if test.requests else [seeded]
        yield from (variant for variant in dict.fromkeys(others) if variant != test)


def _at_all_crash_points(test: Test, run: Run) -> Iterator[RunResult]:
    tried: Counter[str] = Counter()
    for offset in range(MAX_RETARGETED_RUNS):
        retargeted = with_aim(
            test, only=(), blamed=(), spared=(), most=MAX_CRASH_POINT_FAULTS, tried=tuple(sorted(tried.items()))
        )
        result = run(replace(retargeted, seed=test.seed + offset))
        yield result
        if tried.keys() >= {*_sites_hit(result)}:
            return
        tried.update(_sites_hit(result))


def _sites_hit(result: RunResult) -> list[str]:
    return [each.place.site for each in result.record.effects if each.place]


def _site_of(fault: Fault) -> str:
    return fault.at.type if isinstance(fault.at, Trigger) and fault.at.moment == "point" else ""


def _at_site(fault: Fault, site: str) -> Fault:
    assert isinstance(fault.at, Trigger)
    return replace(fault, at=replace(fault.at, type=site, n=1))


def _stretched(test: Test, factor: int) -> Test:
    def longer(fault: Fault) -> Fault:
        at = fault.at * factor if isinstance(fault.at, int) else replace(fault.at, after=fault.at.after * factor)
        return replace(fault, at=at, lasts=fault.lasts * factor, by=fault.by * factor)

    requests = tuple(
        changed(each, at=each.at and each.at * factor, timeout=each.timeout and each.timeout * factor)
        for each in test.requests
    )
    schedule = tuple(map(longer, test.schedule))
    # A fixed server may no longer respond before its power fails. The client's next request then follows a timeout.
    power_failures = sum(fault.family == "power" for fault in schedule)
    time = test.time + power_failures * test.timeout
    return replace(test, time=time * factor, timeout=test.timeout * factor, requests=requests, schedule=schedule)


def _with_other_servers(test: Test) -> Iterator[Test]:
    """Yield the test and, if all servers are in one group, copies with the servers permuted."""
    yield test
    groups = deploy(resolve(test)[0], test).groups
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
