"""Declares the sharded store: its nodes, fault model, monitors and bugs."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..node import Node
from ..paxos.replica import PaxosReplica
from ..paxos.system import KNOBS as PAXOS_KNOBS
from ..paxos.system import Disk, spare, spare_disk
from ..raft.replica import RaftReplica
from ..raft.system import KNOBS as RAFT_KNOBS
from ..replica_knobs import with_replica_knobs
from ..system import Deployment, FaultModel, System, Tolerance, everyone, minority, one_of_many
from .bugs import PLANTED
from .client import ShardClient
from .configuration import FIRST, Configuration, after, shard_of
from .invariants import MONITORS
from .logs import Log
from .master import MasterServer
from .server import GroupServer

GROUPS = ("g1", "g2", "g3")
"""The replica groups. At first all but the last have joined."""


def deploy(servers: int, bug: str | None, replica: type[Log] = PaxosReplica, **knobs: int) -> Deployment:
    """Deploy `servers` replicas for the shard master (m1, m2, …) and for each group (g1s1, g1s2, …).

    `replica` selects the consensus protocol. Raise UsageError for an unknown bug.
    """
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"sharded has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    group_server, master_server = (GroupServer, MasterServer) if bug is None else PLANTED[bug][0]
    masters = [f"m{number}" for number in range(1, servers + 1)]
    groups = {group: [f"{group}s{number}" for number in range(1, servers + 1)] for group in GROUPS}
    master = partial(master_server, masters, first_two(groups), replica=replica)
    return Deployment(
        servers={
            **dict.fromkeys(masters, with_replica_knobs(master, knobs)),
            **{
                name: with_replica_knobs(partial(group_server, group, names, masters, replica=replica), knobs)
                for group, names in groups.items()
                for name in names
            },
        },
        groups={
            **dict.fromkeys(masters, "master"),
            **{name: group for group, names in groups.items() for name in names},
        },
        client=partial(ShardClient, masters, groups),
        shard_path=lambda key: ("store", "shards", shard_of(key)),
    )


def first_two(groups: Mapping[str, list[str]]) -> list[Configuration]:
    """Return the master's initial history: the empty configuration, then a join for each group except the last."""
    history = [FIRST]
    for group in GROUPS[:-1]:
        joined = after(history[-1], "join", (group, tuple(groups[group])))
        assert joined is not None
        history.append(joined)
    return history


def disk_of(node: Node) -> Disk:
    """Extract the state that `spare` and `spare_disk` need. A Raft disk always counts as initialized."""
    assert isinstance(node, GroupServer | MasterServer)
    replica = node.replica
    return Disk(replica.durable, replica.peers) if isinstance(replica, PaxosReplica) else Disk(True, ())


def tolerance(**more: Any) -> Mapping[str, Tolerance]:
    """Return the same tolerance for every group, extended by the fields in `more`."""
    return dict.fromkeys(
        ("master", *GROUPS), Tolerance(kill=everyone, pause=everyone, cut=True, drift=0.2, jump=SECOND, **more)
    )


system = System(
    name="sharded",
    summary="sharded key-value store: a shard master and replica groups on Paxos (MIT 6.824 and UW dslabs, lab 4)",
    deploy=deploy,
    knobs=PAXOS_KNOBS,
    fault_model=FaultModel(
        groups=tolerance(crash=minority, lose=one_of_many, torn=True),
        liveness=5 * SECOND,
        retries=True,
        failover=SECOND,
        note="any number of servers may be down or unreachable; in each group, a minority may fail permanently, or "
        "one disk at a time may be lost while the rest of the group is up; serving a shard requires a majority "
        "of its group, and moving it requires majorities of both groups",
        spare=spare,
        spare_disk=spare_disk,
        excerpt=disk_of,
        leaders=True,
    ),
    workloads=("sharded",),
    servers=3,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)

on_raft = replace(
    system,
    name="sharded_raft",
    summary="the sharded store, replicated with Raft (MIT 6.5840, lab 5)",
    deploy=partial(deploy, replica=RaftReplica),
    knobs=RAFT_KNOBS,
    fault_model=replace(
        system.fault_model,
        groups=tolerance(crash=minority),
        note="any number of servers may be down or unreachable, and a minority of each group may fail permanently if "
        "the other disks survive; serving a shard requires a majority of its group, and moving it requires "
        "majorities of both groups",
        spare_disk=None,
    ),
)
