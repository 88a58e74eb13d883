"""Declares MapReduce: its nodes, fault model, monitors and bugs."""

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..system import Deployment, FaultModel, System, Tolerance, everyone
from .bugs import PLANTED, Nodes
from .client import Client
from .invariants import MONITORS
from .messages import COORDINATOR


def deploy(servers: int, bug: str | None) -> Deployment:
    """One coordinator and the given number of workers, w1, w2, …

    Raises UsageError if there is no planted bug of that name.
    """
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"mapreduce has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    nodes = Nodes() if bug is None else PLANTED[bug][0]
    names = [f"w{number}" for number in range(1, servers + 1)]
    return Deployment(
        servers={COORDINATOR: nodes.coordinator, **dict.fromkeys(names, nodes.worker)},
        groups={COORDINATOR: "coordinator", **dict.fromkeys(names, "worker")},
        client=Client,
    )


system = System(
    name="mapreduce",
    summary="word counts and inverted indexes on workers that may crash, stall or be slow (Dean & Ghemawat 2004)",
    deploy=deploy,
    fault_model=FaultModel(
        groups={
            "worker": Tolerance(kill=everyone, pause=everyone, cut=True, drift=0.2),
            "coordinator": Tolerance(kill=0, pause=1, cut=True, drift=0.2),
        },
        liveness=5 * SECOND,
        failover=SECOND,
        note="any number of workers may be killed or paused; as in the paper, the coordinator must not fail",
    ),
    workloads=("mapreduce",),
    servers=4,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)
