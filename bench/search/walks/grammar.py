"""Decides which activities, faults and sequels a test allows (bench/runner/walks/ has their tables)."""

from collections import Counter
from dataclasses import dataclass
from itertools import product
from typing import Final

from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.selection import is_swarm, tolerates
from splitbrain.systems.traits import clients_choose_server, retries_requests

from ...definition.test import Test
from ...runner.preparation import resolve, selected_families
from ...runner.prepared_run import deploy
from ...runner.walks.activities import ACTIVITIES
from ...runner.walks.faults import FAULTS, LOST_RESPONSE
from ...runner.walks.sequels import SEQUELS
from ..churn.planning import is_store, supports_churn
from ..crash_points.planning import leaves_faults_open

SEARCH_ONLY_FAMILIES: Final = ("files.errors", "clock.jump")
"""The fault types that a walk adds to the default faults, although random faults may lack them."""


@dataclass(frozen=True)
class Grammar:
    """The choices for the steps in one group of servers. The only group of a system needs no name."""

    group: str
    servers: int
    activities: tuple[str, ...]
    faults: tuple[str, ...]
    sequels: tuple[str, ...]


def supports_walks(test: Test) -> bool:
    """Whether walks may replace the test's faults and requests. Only quorum churn can perform an upgrade."""
    if not (leaves_faults_open(test) and is_store(test)) or test.upgrade:
        return False
    system, _ = resolve(test)
    if not system.fault_model.traced:
        return supports_churn(test)
    groups = system.database.groups.values() if system.database else ()
    has_clients = not groups or any(group.clients for group in groups)
    return system.database is not None and has_clients and not clients_choose_server(system)


def pairs_of(test: Test) -> tuple[tuple[str, str], ...]:
    """Return the activities and faults that any group can combine, in the order of their tables."""
    possible = {pair for grammar in grammars_of(test) for pair in product(grammar.activities, grammar.faults)}
    return tuple(pair for pair in product(ACTIVITIES, FAULTS) if pair in possible)


def grammars_of(test: Test) -> list[Grammar]:
    """Return a grammar for each group that tolerates any of the selected faults."""
    system, _ = resolve(test)
    groups = deploy(system, test).groups
    model = system.fault_model.among(groups)
    selected = selected_families(test).union(SEARCH_ONLY_FAMILIES if is_swarm(test.faults) else ())
    sizes = Counter(groups.values())
    grammars = []
    for group, size in sizes.items():
        tolerance = model.tolerance(group)
        families = {"", *(name for name in FAMILIES if name in selected and tolerates(tolerance, name, model))}
        activities = tuple(
            name
            for name, activity in ACTIVITIES.items()
            if activity.family in families
            and activity.servers <= size
            and not (activity.needs_failover and model.failover == 0)
            and not (activity.needs_files and not model.traced)
        )
        faults = tuple(
            name
            for name, fault in FAULTS.items()
            if fault.family in families
            and not (fault.needs_peers and len(groups) == 1)
            and not (name == LOST_RESPONSE and not (model.retries or retries_requests(system)))
        )
        sequels = tuple(name for name, sequel in SEQUELS.items() if sequel.family in families)
        if faults:
            grammars.append(Grammar(group if len(sizes) > 1 else "", size, activities, faults, sequels))
    return grammars
