"""Declares the versioned store: its nodes, fault model, monitors and bugs."""

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..system import Deployment, FaultModel, System, Tolerance
from .bugs import PLANTED, Nodes
from .client import SERVER
from .invariants import MONITORS


def deploy(servers: int, bug: str | None) -> Deployment:
    """One server. Raises UsageError for more, or if there is no planted bug of that name."""
    if servers != 1:
        raise UsageError(f"versioned has one server, not {servers}")
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"versioned has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    nodes = Nodes() if bug is None else PLANTED[bug][0]
    return Deployment(servers={SERVER: nodes.server}, groups={SERVER: "server"}, client=nodes.client)


system = System(
    name="versioned",
    summary="single-server key-value store with versioned, conditional puts (MIT 6.5840, lab 2)",
    deploy=deploy,
    fault_model=FaultModel(
        groups={"server": Tolerance(kill=1, pause=1, cut=True, drift=0.2)},
        liveness=2 * SECOND,
        failover=0,
        note="the server may be killed or paused, but its disk must survive; the store is unavailable while it is down",
    ),
    workloads=("versioned",),
    servers=1,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)
