"""Tracks the servers' roles, and builds the `ClusterState` from which a fault's targets are selected."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence, Set

from splitbrain.systems.system import FaultModel

from ..cluster.primitives import FaultPrimitives, ServerState
from ..cluster.role_log import RoleLog
from ..cluster.state import PRIMARY_ROLES, ClusterState
from ..family import FILE_ERRORS, PERMANENT
from ..fault import Unit
from .model_callbacks import bind_admin_inputs, bind_spare_check


class ClusterObserver:
    """`active`, `targets` and `losing_power` are live views of the injector's state, which this class only reads.

    By fault id, `active` has the ongoing faults, and `targets` the nodes that each fault has hit. Servers in
    `losing_power` still run, but a power failure is about to kill them. `is_handwritten` means that the user wrote the
    schedule, whose faults treat a starting server like any other.
    """

    def __init__(
        self,
        primitives: FaultPrimitives,
        *,
        groups: Mapping[str, str],
        clients: Sequence[str],
        model: FaultModel,
        is_handwritten: bool,
        active: Mapping[int, Unit],
        targets: Mapping[int, tuple[str, ...]],
        losing_power: Set[str],
        degraded: Callable[[], frozenset[str]],
        roles: RoleLog,
    ) -> None:
        self.servers_with_data_loss: frozenset[str] = frozenset()  # Hit by `disk.loss` or `corruption` in this run.
        self._roles = roles
        self._leaders: dict[str, bool] = {}
        """Every leader so far, the most recently elected last, and whether it was still leading when last observed."""
        self._primitives = primitives
        self._time = primitives.time
        self._server_states = primitives.servers.states
        self._groups = groups
        self._clients = tuple(clients)
        self._model = model
        self._is_handwritten = is_handwritten
        self._active = active
        self._targets = targets
        self._losing_power = losing_power
        self._degraded = degraded

    def observe(self, trigger_node: str | None, *, spares_restarts: bool = True) -> ClusterState:
        """Record every server's current role, and return the cluster's state."""
        live = self.live_servers()
        roles = {name: server.believes() for name, server in live.items()}  # The role that each server reports.
        start_attempts: dict[str, int] = {}  # For each server that does not serve yet, its starts since it last did.
        if not self._is_handwritten:
            start_attempts = {name: server.start_attempts for name, server in live.items() if server.start_attempts}
        serving = frozenset(roles).difference(self._losing_power, start_attempts)
        # From its second start attempt on, a spared server is in neither set, so it is not killed again.
        starting = frozenset(name for name, attempts in start_attempts.items() if attempts == 1 or not spares_restarts)
        starting -= self._losing_power
        for name in self._groups:
            self.record_role(name, roles.get(name, ""))
        nodes_by_family: defaultdict[str, frozenset[str]] = defaultdict(frozenset)
        for unit in self._active.values():
            if unit.nodes:
                nodes_by_family[unit.fault.family] |= {*unit.nodes}
                # A disk has one failure setting and one count of failed calls, so these types exclude each other.
                if unit.fault.family in FILE_ERRORS:
                    for family in FILE_ERRORS:
                        nodes_by_family[family] |= {*unit.nodes}
        shutdowns = self._primitives.shutdowns
        return ClusterState(
            groups=self._groups,
            clients=self._clients,
            up=serving | starting,
            starting=starting,
            degraded=self._degraded(),
            shutting_down=shutdowns.interruptible - self._losing_power if shutdowns else frozenset(),
            paused=frozenset(name for name, server in live.items() if server.blocked),
            roles=roles,
            leaders=tuple(self._leaders),
            trigger=trigger_node,
            spare=bind_spare_check(self._model, self._model.spare, live),
            spare_disk=bind_spare_check(self._model, self._model.spare_disk, live),
            crashed=frozenset(name for family in PERMANENT for name in nodes_by_family[family]),
            lost=self.servers_with_data_loss,
            affected=nodes_by_family,
            hit=self._targets,
            sent=self._primitives.sent,
            administer=bind_admin_inputs(self._model, self._primitives.admin, live),
            server_admin=self._primitives.server_admin,
        )

    def are_all_serving(self) -> bool:
        cluster = self.observe(None)
        return cluster.up - cluster.paused - cluster.starting == set(self._groups)

    def live_servers(self) -> dict[str, ServerState]:
        return {name: server for name, server in self._server_states.items() if server.up}

    def record_role(self, name: str, role: str) -> None:
        self._roles.record(self._time.now, name, role)
        is_leader = role in PRIMARY_ROLES
        if is_leader and not self._leaders.get(name):
            self._leaders.pop(name, None)  # Move a re-elected leader to the end.
        if is_leader or name in self._leaders:
            self._leaders[name] = is_leader

    def log_roles(self) -> None:
        """Update the role log, but not the order of leaders, on which target selection depends."""
        now = self._time.now
        for name, server in self._server_states.items():
            self._roles.record(now, name, server.believes() if server.up else "")
