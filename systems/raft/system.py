"""Declares the Raft store: its nodes, fault model, monitors and bugs."""

from dataclasses import replace
from functools import partial

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..key_value import KeyValueClient
from ..knobs import Knob
from ..replica_knobs import with_replica_knobs
from ..system import Deployment, FaultModel, System, Tolerance, everyone, minority, one_of_many
from .admin import OPERATIONS, Administrator, opinion
from .bugs import CLIENTS, PLANTED
from .invariants import MONITORS
from .messages import BATCH, COMPACT
from .server import FEWEST, Server

KNOBS = {"compact_after": Knob(default=COMPACT, low=1, high=64), "batch_size": Knob(default=BATCH, low=1, high=64)}


def deploy(servers: int, bug: str | None, administered: bool = False, **knobs: int) -> Deployment:
    """Deploy the initial members s1, s2, … With `administered`, add an administrator that changes the membership.

    Raise UsageError for an unknown bug.
    """
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"raft has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    server = Server if bug is None else PLANTED[bug][0]
    names = tuple(f"s{number}" for number in range(1, servers + 1))
    return Deployment(
        servers=dict.fromkeys(names, with_replica_knobs(partial(server, names), knobs)),
        groups=dict.fromkeys(names, "server"),
        client=partial(CLIENTS.get(bug or "", KeyValueClient), names),
        admin=partial(Administrator, names) if administered else None,
    )


MEMBERSHIP = ("overlapping-changes", "changes-too-soon", "leaves-too-soon")
"""The planted bugs that need changes of the members."""

system = System(
    name="raft",
    summary="key-value store replicated with Raft (Ongaro and Ousterhout; MIT 6.5840, labs 3 and 4)",
    deploy=deploy,
    knobs=KNOBS,
    fault_model=FaultModel(
        groups={"server": Tolerance(kill=everyone, pause=everyone, cut=True, crash=minority, drift=0.2, jump=SECOND)},
        liveness=5 * SECOND,
        retries=True,
        failover=SECOND,
        note="any number of servers may be down or unreachable if their disks survive, and a minority may fail "
        "permanently; availability requires a majority",
        leaders=True,
    ),
    workloads=("register", "kv"),
    servers=5,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items() if name not in MEMBERSHIP},
)


membership = replace(
    system,
    name="raft_membership",
    summary="the Raft store with membership changes and leadership transfers",
    deploy=partial(deploy, administered=True),
    fault_model=replace(
        system.fault_model,
        groups={"server": Tolerance(kill=everyone, pause=everyone, crash=one_of_many, drift=0.2, jump=SECOND)},
        note="like raft, except that only one server may fail permanently, because the cluster can shrink to "
        f"{FEWEST} members",
        admin=OPERATIONS,
        excerpt=opinion,
    ),
    bugs={name: PLANTED[name][1] for name in MEMBERSHIP},
)
