"""Declares the lock service and its resource: their nodes, fault model, monitors and bugs."""

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..system import Deployment, FaultModel, System, Tolerance
from .bugs import PLANTED, Nodes
from .client import LOCKS, RESOURCE
from .invariants import MONITORS


def deploy(servers: int, bug: str | None) -> Deployment:
    """One lock server and one resource. Raises UsageError for another number, or an unknown planted bug."""
    if servers != 2:
        raise UsageError(f"lock_service has two servers, the locks and the resource, not {servers}")
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"lock_service has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    nodes = Nodes() if bug is None else PLANTED[bug][0]
    return Deployment(
        servers={LOCKS: nodes.locks, RESOURCE: nodes.resource},
        groups={LOCKS: "lock-server", RESOURCE: "resource"},
        client=nodes.client,
    )


system = System(
    name="lock_service",
    summary="lock service with leases and fencing tokens, plus the resource it guards",
    deploy=deploy,
    fault_model=FaultModel(
        groups={
            "lock-server": Tolerance(kill=1, pause=1, cut=True, drift=0.2),
            "resource": Tolerance(kill=1, pause=1, cut=True, drift=0.2),
        },
        liveness=5 * SECOND,
        retries=True,
        failover=SECOND,
        note="both servers may be killed or paused, but their disks must survive; an expired lease costs its holder "
        "the lock, but never corrupts the counter",
    ),
    workloads=("increment",),
    servers=2,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)
