"""Declares the multi-version store: its nodes, fault model, isolation levels and bugs."""

from typing import Final

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..system import TRANSACTIONAL, Deployment, FaultModel, System, Tolerance
from .bugs import PLANTED
from .client import SERVER, Client
from .server import Server

LEVELS: Final = {
    "serializable": "strict-serializable",
    "snapshot": "strong-snapshot-isolation",
    "read_committed": "strong-read-committed",
}
"""The level that the store promises for each value of its option `isolation`."""


def deploy(servers: int, bug: str | None) -> Deployment:
    """One server. Raises UsageError for more, or if there is no planted bug of that name."""
    if servers != 1:
        raise UsageError(f"mvcc has one server, not {servers}")
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"mvcc has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    node: type = Server if bug is None else PLANTED[bug][0]
    return Deployment(
        servers={SERVER: node if issubclass(node, Server) else Server},
        groups={SERVER: "server"},
        client=node if issubclass(node, Client) else Client,
        client_options=("isolation",),
    )


system = System(
    name="mvcc",
    summary="multi-version store on one server, with transactions at a selectable isolation level",
    deploy=deploy,
    fault_model=FaultModel(
        groups={"server": Tolerance(kill=1, pause=1, cut=True)},
        liveness=2 * SECOND,
        failover=0,
        note="the server may be killed and paused, but its disk must not be lost",
    ),
    workloads=(*TRANSACTIONAL, "ranges"),
    servers=1,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
    options={"isolation": tuple(LEVELS)},
    isolation=LEVELS,
)
