"""Describes what a walk may do to each group of servers. Moves and themes name what they need of it."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final, Literal

from splitbrain.nemesis.family import FAMILIES, PACKETS
from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.nemesis.selection import allowed, demanded, is_swarm, parse, tolerates
from splitbrain.systems.traits import clients_choose_server, retries_requests

from ..setup.setup import Setup

type Trait = Literal["peers", "failover", "routing", "retries"]
"""There are other servers; a majority of the group takes over; clients choose their server; they repeat requests."""

SEARCH_ONLY_FAMILIES: Final = ("files.errors", "files.full", "clock.jump", "members")
"""The fault types that a walk adds to the default faults, although random faults may lack them."""
NETWORK_FAMILIES: Final = ("packets.delay", "packets.loss", "links.hold")
"""It also adds these for external programs. A system that survives partitions must survive them."""


@dataclass(frozen=True)
class Abilities:
    """The group tolerates the fault types `tolerated`, of which the test has `selected` some."""

    members: tuple[str, ...]
    tolerated: frozenset[str]
    selected: frozenset[str]
    traits: frozenset[Trait]


def abilities_of(setup: Setup, without: Collection[str] = ()) -> Mapping[str, Abilities]:
    """Return the abilities of each group, by its name. The fault types `without` count as not selected."""
    system, groups, model = setup.system, setup.groups, setup.fault_model
    selected = _selected_families(setup).difference(without)
    possible = [name for name in FAMILIES if model.foreign or name not in PACKETS]
    has_routing = clients_choose_server(system) or not model.traced

    def of_group(group: str) -> Abilities:
        members = tuple(name for name in groups if groups[name] == group)
        tolerance = model.tolerance(group)
        tolerated = frozenset(name for name in possible if tolerates(tolerance, name, model))
        conditions: dict[Trait, bool] = {
            "peers": len(groups) > 1,
            "failover": len(members) >= 3 and model.failover != 0,  # None means that its time is unknown.
            "routing": has_routing,
            "retries": has_routing or model.retries or retries_requests(system),
        }
        traits = frozenset(trait for trait, holds in conditions.items() if holds)
        return Abilities(members, tolerated, tolerated & selected, traits)

    return {group: of_group(group) for group in dict.fromkeys(groups.values())}


def _selected_families(setup: Setup) -> set[str]:
    """Return the fault types that the test selects for a walk."""
    faults, model = setup.test.faults, setup.fault_model
    if is_schedule_file(faults):  # The file lists every fault, so a walk may add none.
        return set()
    selected = set(parse(faults, model))
    if is_swarm(faults):  # The test has the default `--faults`.
        selected.update(("kill", "pause", "power"))
        if clients_choose_server(setup.system):  # Lost and late responses test their retries.
            selected.update(("packets.reset", "links.hold"))
    if not model.traced:
        # Add the selected fault types that test stronger guarantees, such as `old-messages`.
        selected.update(demanded(faults, model))
    # A Maelstrom program needs no power failures: a kill already loses its unsynced writes.
    if setup.system.database is None:
        selected.discard("power")
    selected.intersection_update(allowed(model))

    if is_swarm(faults):
        selected.update(SEARCH_ONLY_FAMILIES)
        if model.foreign and "partition" in selected:
            selected.update(NETWORK_FAMILIES)
    return selected
