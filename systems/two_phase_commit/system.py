"""Declares the two-phase commit bank: its nodes, fault model, monitors and bugs."""

from functools import partial

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..system import Deployment, FaultModel, System, Tolerance, everyone
from .bugs import PLANTED, Nodes
from .client import Client
from .invariants import MONITORS
from .messages import MANAGER


def deploy(servers: int, bug: str | None) -> Deployment:
    """One transaction manager and the given number of resource managers, r1, r2, …

    Raises UsageError if there is no planted bug of that name.
    """
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"two_phase_commit has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    nodes = Nodes() if bug is None else PLANTED[bug][0]
    names = tuple(f"r{number}" for number in range(1, servers + 1))
    return Deployment(
        servers={MANAGER: partial(nodes.manager, names), **dict.fromkeys(names, nodes.resource)},
        groups={MANAGER: "transaction-manager", **dict.fromkeys(names, "resource-manager")},
        client=Client,
    )


system = System(
    name="two_phase_commit",
    summary="bank with accounts on several servers, using two-phase commit with presumed abort",
    deploy=deploy,
    fault_model=FaultModel(
        groups={
            "transaction-manager": Tolerance(kill=1, pause=1, cut=True, drift=0.2),
            "resource-manager": Tolerance(kill=everyone, pause=everyone, cut=True, drift=0.2),
        },
        liveness=5 * SECOND,
        failover=0,
        note="any number of servers may be killed or paused, but disks must survive; transactions block while the "
        "transaction manager is down",
        rest=0.5,
    ),
    workloads=("bank",),
    servers=3,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)
