"""Declares the primary-backup store: its nodes, fault model, monitors and bugs."""

from collections.abc import Mapping

from splitbrain.errors import UsageError
from splitbrain.support.units import SECOND

from ..node import Message, Node
from ..system import Deployment, FaultModel, System, Tolerance, one_of_many, one_or_minority
from .bugs import PLANTED, Nodes
from .invariants import MONITORS
from .messages import VIEW_SERVICE, Incarnation, View
from .server import Server
from .view_service import ViewService


def deploy(servers: int, bug: str | None) -> Deployment:
    """Deploy a view service and the servers s1, s2, … Raise UsageError for an unknown bug."""
    if bug is not None and bug not in PLANTED:
        raise UsageError(f"primary_backup has no planted bug {bug!r}; it has {', '.join(sorted(PLANTED))}")
    nodes = Nodes() if bug is None else PLANTED[bug][0]
    names = [f"s{number}" for number in range(1, servers + 1)]
    return Deployment(
        servers={VIEW_SERVICE: nodes.view_service, **dict.fromkeys(names, nodes.server)},
        groups={VIEW_SERVICE: "view-service", **dict.fromkeys(names, "server")},
        client=nodes.client,
    )


class Service(Message):
    """The view service's state as needed by `spare`: its view, and the servers that it considers alive."""

    view: View
    alive: tuple[Incarnation, ...]


class Member(Message):
    """A server's state as needed by `spare`."""

    me: Incarnation
    view: View
    synced: bool


def excerpt(node: Node) -> Service | Member:
    """Extract the part of a node's state that `spare` needs."""
    if isinstance(node, ViewService):
        return Service(node.view, tuple(server for server in node.lives if node.alive(server)))
    assert isinstance(node, Server)
    return Member(node.me, node.view, node.synced)


def spare(nodes: Mapping[str, Service | Member], name: str) -> bool:
    """Return whether the system can survive losing this server's state now. `nodes` are the running nodes.

    A server outside the current view is always expendable. A member is expendable if the other member is up, holds the
    state, and has pinged so recently that this server cannot outlive it. The view service then keeps the other member,
    and drops this one as soon as messages get through.
    """
    service, server = nodes.get(VIEW_SERVICE), nodes.get(name)
    if not isinstance(service, Service) or not isinstance(server, Member):
        return False
    view = service.view
    if view.number == 0:
        return False  # an in-flight ping may make it the first primary
    if server.me not in (view.primary, view.backup):
        return True
    other = view.backup if server.me == view.primary else view.primary
    if other is None or other not in service.alive:
        return False
    peer = nodes.get(other.node)
    if not isinstance(peer, Member) or peer.me != other:
        return False
    return other == view.primary or (peer.synced and peer.view == view)


system = System(
    name="primary_backup",
    summary="key-value store with a primary, a backup and a view service, `vs` (MIT 6.824 and UW dslabs, lab 2)",
    deploy=deploy,
    fault_model=FaultModel(
        groups={
            "server": Tolerance(kill=one_or_minority, pause=one_or_minority, cut=True, drift=0.2, away=one_of_many),
            "view-service": Tolerance(kill=0, pause=0, cut=True, drift=0.2),
        },
        liveness=5 * SECOND,
        failover=SECOND,
        note="state is kept only in memory, so killing every server that holds it makes the store permanently "
        "unavailable; the view service must not fail",
        spare=spare,
        excerpt=excerpt,
        leaders=True,
        retries=True,
        repair=SECOND // 2,
    ),
    workloads=("register", "kv"),
    servers=3,
    monitors=MONITORS,
    bugs={name: bug for name, (_, bug) in PLANTED.items()},
)
