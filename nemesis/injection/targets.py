"""Selects a fault's targets at the moment when it starts. A schedule says only "the leader" or "a minority"."""

from random import Random

from msgspec.structs import replace

from splitbrain.systems.system import FaultModel

from ..cluster.state import PRIMARY_ROLES, ClusterState
from ..cluster.target_selection import is_fallback
from ..family import type_of
from ..fault import Fault, Unit
from ..faults.fault_type import Targeting
from ..faults.stops import dispensable_servers


def resolve(
    fault: Fault, cluster: ClusterState, model: FaultModel, random: Random, *, beyond_tolerance: bool = False
) -> Unit:
    """Select the nodes or links that a fault affects, within the fault model unless `beyond_tolerance` is set.

    All randomness comes from `random`, so equal arguments give equal results.
    """
    targeting = Targeting(cluster, model, random, beyond_tolerance)
    if fault.until_served:
        if not (servers := dispensable_servers(fault.on, targeting)):
            return Unit(fault=fault, downgraded="no further server may be unavailable")
        fault = replace(fault, on=",".join(servers))
    unit = type_of(fault.family).resolve(fault, targeting)
    if selector := _unmatched_selector(unit, cluster):
        unit = replace(unit, unmatched=selector)
    # An outage lasts until a failover, and then for `linger` more. Roles may show that failover if the system reports
    # leaders or consists of external programs (`foreign`).
    if fault.outage and (model.leaders or model.foreign):
        hits_leader = any(cluster.roles.get(name) in PRIMARY_ROLES for name in unit.chosen)
        if fault.on == "leader" and fault.linger and cluster.leaders and not hits_leader:
            # The outage began during an election and hit a follower, so there is no failover to wait for.
            return replace(unit, fault=replace(unit.fault, lasts=min(fault.lasts, fault.linger), linger=0))
        return replace(unit, deposes=hits_leader)
    return unit


def _unmatched_selector(unit: Unit, cluster: ClusterState) -> str:
    first, *second = unit.fault.ends
    if is_fallback(first, unit.chosen, cluster):
        return first
    if second and is_fallback(second[0], [receiver for _, receiver in unit.grudge], cluster):
        return second[0]
    return ""
