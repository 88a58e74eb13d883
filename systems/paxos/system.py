"""Declares the Paxos store: its nodes, fault model, monitors and bugs."""

from collections.abc import Mapping
from functools import partial

import msgspec

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..key_value import KeyValueClient
from ..knobs import Knob
from ..node import Node
from ..replica_knobs import with_replica_knobs
from ..system import Deployment, FaultModel, System, Tolerance, everyone, minority, one_of_many
from .bugs import PLANTED
from .invariants import MONITORS
from .messages import BATCH
from .server import Server

KNOBS = {"snapshot_lag": Knob(default=BATCH, low=0, high=64)}


def deploy(servers: int, bug: str | None, **knobs: int) -> Deployment:
    """Deploy the servers s1, s2, … Raise UsageError for an unknown bug."""
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"paxos has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    server = Server if bug is None else PLANTED[bug][0]
    names = [f"s{number}" for number in range(1, servers + 1)]
    return Deployment(
        servers=dict.fromkeys(names, with_replica_knobs(partial(server, names), knobs)),
        groups=dict.fromkeys(names, "server"),
        client=partial(KeyValueClient, names),
    )


class Disk(msgspec.Struct, frozen=True):
    """Whether a server's disk is initialized, and the servers in its replica group."""

    durable: bool
    peers: tuple[str, ...]


def disk_of(node: Node) -> Disk:
    """Extract the part of a server's state that `spare` and `spare_disk` need."""
    assert isinstance(node, Server)
    return Disk(node.replica.durable, node.replica.peers)


def spare(disks: Mapping[str, Disk], name: str) -> bool:
    """Return whether the server may be killed. Until its disk is initialized, a restart looks like disk loss."""
    return name in disks and disks[name].durable


def spare_disk(disks: Mapping[str, Disk], name: str) -> bool:
    """Return whether the server's disk may be lost. Recovery requires all of the group's disks to be initialized."""
    return name in disks and all(spare(disks, peer) for peer in disks[name].peers)


system = System(
    name="paxos",
    summary="key-value store replicated with Multi-Paxos (Lamport; MIT 6.824 and UW dslabs, lab 3)",
    deploy=deploy,
    knobs=KNOBS,
    fault_model=FaultModel(
        groups={
            "server": Tolerance(
                kill=everyone,
                pause=everyone,
                cut=True,
                crash=minority,
                lose=one_of_many,
                torn=True,
                drift=0.2,
                jump=SECOND,
            )
        },
        liveness=5 * SECOND,
        retries=True,
        failover=SECOND,
        note="any number of servers may be down or unreachable, and a minority may fail permanently; one disk at a "
        "time may be lost while all other servers are up, and its server counts as failed; availability "
        "requires a majority",
        spare=spare,
        spare_disk=spare_disk,
        excerpt=disk_of,
        leaders=True,
        last_partition=True,
    ),
    workloads=("register", "kv"),
    servers=5,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)
