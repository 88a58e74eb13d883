"""Describes what a walk may do to each group of servers. Moves and themes name what they need of it."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final, Literal

from splitbrain.nemesis.family import FAMILIES, PACKETS
from splitbrain.nemesis.selection import is_swarm, tolerates
from splitbrain.systems.traits import clients_choose_server, retries_requests

from ..definition.test import Test
from ..runner.preparation import resolve, selected_families
from ..runner.prepared_run import deploy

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


def abilities_of(test: Test, without: Collection[str] = ()) -> Mapping[str, Abilities]:
    """Return the abilities of each group, by its name. The fault types `without` count as not selected."""
    system, _ = resolve(test)
    groups = deploy(system, test).groups
    model = system.fault_model.among(groups)
    selected = selected_families(test)
    if is_swarm(test.faults):
        selected.update(SEARCH_ONLY_FAMILIES)
        if model.foreign and "partition" in selected:
            selected.update(NETWORK_FAMILIES)
    selected.difference_update(without)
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
