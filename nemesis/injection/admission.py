"""Decides whether a fault may fire now, so that no more servers are stopped than the fault model allows."""

from collections.abc import Iterable
from dataclasses import replace

from splitbrain.systems.system import FaultModel

from ..family import KILLS, Family
from ..selection import limit
from .cluster_state import ClusterState

MIN_REPLICAS = 3
"""The minimum group size for `corruption`. A smaller group has no majority if the damaged server cannot restart."""


def admit(
    family: Family, chosen: Iterable[str], cluster: ClusterState, model: FaultModel | None
) -> tuple[tuple[str, ...], str]:
    """Return the chosen nodes that may be stopped together, and the reason for the first rejection (or "").

    Nodes are admitted in order, and each counts against the limits for the next. Without a model, there are no limits.
    """
    admitted, reasons = [], []
    for name in chosen:
        reason = rejection_reason(family, name, cluster, model)
        if reason:
            reasons.append(reason)
        else:
            admitted.append(name)
            cluster = state_after(family, name, cluster)
    return tuple(sorted(admitted)), reasons[0] if reasons else ""


def rejection_reason(family: Family, name: str, cluster: ClusterState, model: FaultModel | None) -> str:
    """Return the reason why this fault may not stop the node now, or "" if it may."""
    if name not in cluster.groups:
        return f"{name} is not a server"
    if name not in cluster.up:
        return f"{name} is down already"
    if family == "pause" and name in cluster.paused:
        return f"{name} is paused already"
    if model is None:
        return ""
    reason = _exceeded_limit(family, name, cluster, model)
    if reason or family == "pause":  # A pause loses no data, so the checks below do not apply.
        return reason
    # `spare` and `spare_disk` are the system's optional callbacks: does it survive losing this node's data now?
    if cluster.spare is not None and not cluster.spare(cluster.up, name):
        return f"the memory of {name} cannot be spared now"
    if family == "disk.loss" and cluster.spare_disk is not None and not cluster.spare_disk(cluster.up, name):
        return f"the disk of {name} cannot be spared now"
    return ""


def state_after(family: Family, name: str, cluster: ClusterState) -> ClusterState:
    """Return the cluster's state after the fault has stopped this node."""
    if family == "pause":
        return replace(cluster, paused=cluster.paused | {name})
    return replace(
        cluster,
        up=cluster.up - {name},
        paused=cluster.paused - {name},
        crashed=cluster.crashed | {name} if family == "crash" else cluster.crashed,
        lost=cluster.lost | {name} if family in ("disk.loss", "corruption") else cluster.lost,
    )


def _exceeded_limit(family: Family, name: str, cluster: ClusterState, model: FaultModel) -> str:
    """Describe the group limit that stopping this node would exceed, or return ""."""
    group = cluster.groups[name]
    members = {member for member, member_group in cluster.groups.items() if member_group == group}
    is_whole_cluster = members == {*cluster.groups}
    group_label = f"the {len(members)} servers" if is_whole_cluster else f"the {len(members)} in group {group}"
    tolerance = model.tolerance(group)

    # Starting servers count as down, because an external program may still be starting at the next fault.
    down = (members - cluster.up) | (members & (cluster.starting - {name}))
    paused = members & cluster.paused
    unavailable_count = len(down | paused | {name})

    # These types have their own limit, instead of the limits on kills and pauses.
    if family in ("power", "upgrade", "members", "deploy"):
        maximum = limit(family, tolerance)
        if not maximum:
            return f"the system's `Tolerance` has {family}=0: raise that, or use --beyond-tolerance"
        return f"only {maximum} of {group_label} may be away at once" if unavailable_count > maximum else ""

    if family == "corruption":
        if len(members) < MIN_REPLICAS:
            return f"damage needs {MIN_REPLICAS} replicas, so that two are left: add some, or use --beyond-tolerance"
        if damaged := sorted(cluster.lost - {name}):  # `lost`: the servers with a lost or corrupted disk.
            return f"only one server may be damaged in a run, and that is {damaged[0]}"

    kill_limit, pause_limit = limit("kill", tolerance), limit("pause", tolerance)
    if not (pause_limit if family == "pause" else kill_limit):
        return f"{name} may not be {'paused' if family == 'pause' else 'killed'}"
    if family in KILLS and len(down) >= kill_limit:  # `KILLS`: all types in which a server loses its memory.
        return f"only {kill_limit} of {group_label} may be down at once"
    if family == "pause" and len(paused) >= pause_limit:
        return f"only {pause_limit} of {group_label} may be paused at once"
    combined_limit = max(kill_limit, pause_limit)
    if unavailable_count > combined_limit:
        return f"only {combined_limit} of {group_label} may be down or paused at once"

    # Permanent failures and disk faults have an additional limit.
    maximum = limit(family, tolerance)
    if family == "crash":
        # A server that lost its disk counts as crashed, because it may need all the others to recover.
        failed = members & (cluster.crashed | cluster.lost)
        if len(failed - {name}) >= maximum:
            return f"only {maximum} of {group_label} may stop for good or lose a disk"
    if family == "disk.loss":
        # With `spare_disk`, the system knows when a disk is restored. Otherwise a loss counts for the whole run.
        lost = members & cluster.lost if cluster.spare_disk is None else down & cluster.lost
        if len(lost) >= maximum:
            return f"only {maximum} of {group_label} may be without a disk"
    if family in ("disk.reorder", "disk.torn") and not maximum:
        return f"the disk of {name} keeps writes in order and whole"
    return ""
