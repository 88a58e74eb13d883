"""Decides whether a fault may fire now, so that no more servers are stopped than the fault model allows."""

from collections.abc import Iterable
from dataclasses import replace

from splitbrain.systems.system import FaultModel

from ..family import KILLS, Family
from ..selection import limit
from .cluster_state import ClusterState

FEWEST_REPLICAS = 3
"""With fewer, no majority is left if a damaged server does not start again."""


def admit(
    family: Family, chosen: Iterable[str], cluster: ClusterState, model: FaultModel | None
) -> tuple[tuple[str, ...], str]:
    """Choose among nodes those that may be hit: each counts for the next. Gives the first objection to another, too.

    Without a model every server may be that is not stopped yet.
    """
    admitted, objections = [], []
    for name in chosen:
        objection = objection_to(family, name, cluster, model)
        if objection:
            objections.append(objection)
        else:
            admitted.append(name)
            cluster = after(family, name, cluster)
    return tuple(sorted(admitted)), objections[0] if objections else ""


def objection_to(family: Family, name: str, cluster: ClusterState, model: FaultModel | None) -> str:
    """Why the node may not be stopped in this way now, "" if it may."""
    if name not in cluster.groups:
        return f"{name} is not a server"
    if name not in cluster.up:
        return f"{name} is down already"
    if family == "pause" and name in cluster.paused:
        return f"{name} is paused already"
    if model is None:
        return ""
    objection = _too_many(family, name, cluster, model)
    if objection or family == "pause":
        return objection
    if cluster.spare is not None and not cluster.spare(cluster.up, name):
        return f"the memory of {name} cannot be spared now"
    if family == "disk.loss" and cluster.spare_disk is not None and not cluster.spare_disk(cluster.up, name):
        return f"the disk of {name} cannot be spared now"
    return ""


def after(family: Family, name: str, cluster: ClusterState) -> ClusterState:
    """The cluster with one more node stopped."""
    if family == "pause":
        return replace(cluster, paused=cluster.paused | {name})
    return replace(
        cluster,
        up=cluster.up - {name},
        paused=cluster.paused - {name},
        crashed=cluster.crashed | {name} if family == "crash" else cluster.crashed,
        lost=cluster.lost | {name} if family in ("disk.loss", "corruption") else cluster.lost,
    )


def _too_many(family: Family, name: str, cluster: ClusterState, model: FaultModel) -> str:
    """Which limit of its group the node would exceed, "" if none."""
    group = cluster.groups[name]
    members = {member for member, its in cluster.groups.items() if its == group}
    tolerance = model.tolerance(group)
    kill, pause = limit("kill", tolerance), limit("pause", tolerance)
    starting = cluster.starting - {name}  # which takes programs of others longer than it takes until the next fault
    down, stopped = members - cluster.up | members & starting, members & cluster.paused
    whom = f"the {len(members)} servers" if members == {*cluster.groups} else f"the {len(members)} in group {group}"
    if family in ("power", "upgrade", "members", "deploy"):
        most = limit(family, tolerance)
        if not most:
            return f"the system's `Tolerance` has {family}=0: raise that, or use --beyond-tolerance"
        return f"only {most} of {whom} may be away at once" if len(down | stopped | {name}) > most else ""
    if family == "corruption":
        if len(members) < FEWEST_REPLICAS:
            return f"damage needs {FEWEST_REPLICAS} replicas, so that two are left: add some, or use --beyond-tolerance"
        if damaged := sorted(cluster.lost - {name}):
            return f"only one server may be damaged in a run, and that is {damaged[0]}"
    if not (pause if family == "pause" else kill):
        return f"{name} may not be {'paused' if family == 'pause' else 'killed'}"
    if family in KILLS and len(down) >= kill:
        return f"only {kill} of {whom} may be down at once"
    if family == "pause" and len(stopped) >= pause:
        return f"only {pause} of {whom} may be paused at once"
    most = max(kill, pause)
    if len(down | stopped | {name}) > most:
        return f"only {most} of {whom} may be down or paused at once"
    # Who has lost its disk may have to wait for everybody else before it counts again.
    most = limit(family, tolerance)
    if family == "crash" and len(members & (cluster.crashed | cluster.lost) - {name}) >= most:
        return f"only {most} of {whom} may stop for good or lose a disk"
    if family == "disk.loss":
        # A system that can tell which disk it can spare knows whose state is restored; any other is asked once.
        lost = members & cluster.lost if cluster.spare_disk is None else down & cluster.lost
        if len(lost) >= most:
            return f"only {most} of {whom} may be without a disk"
    if family in ("disk.reorder", "disk.torn") and not most:
        return f"the disk of {name} keeps writes in order and whole"
    return ""
