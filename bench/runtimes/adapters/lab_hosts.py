"""The parts of a run that only course labs need. Their kits' hosts report roles and blocked calls themselves."""

from collections.abc import Callable, Collection

from msgspec.structs import replace

from splitbrain.reports.model.record import Finding
from splitbrain.systems.traits import partitions_reject

from ..actions import Action, Arm, Inject
from ..assertions.collector import Collector
from .backend import Backend
from .server import Server


class LabHosts:
    """Acts on the reports that `assertions` collects. `on_change` receives each server that has announced a role."""

    def __init__(
        self,
        backend: Backend,
        servers: Collection[Server],
        assertions: Collector,
        on_change: Callable[[Server], None],
    ) -> None:
        self._clock = backend.clock
        self._servers = servers
        self._assertions = assertions
        self._on_change = on_change
        self._partitions_reject = partitions_reject(backend.config.system) and backend.simulator is not None
        assertions.on_role = self._set_role

    def adapted(self, action: Action) -> Action:
        """Make a partition reject connections, if the course's own tests do."""
        if self._partitions_reject and isinstance(action, Inject | Arm) and action.fault.family == "partition":
            return type(action)(replace(action.fault, reject=True))
        return action

    def blocked_calls(self) -> tuple[Finding, ...]:
        """Check for handlers that never return, after the faults. A missing server would be a reason to block."""
        if not all(server.up and not server.blocked for server in self._servers):
            return ()
        return self._assertions.blocked_calls.check(self._wait, self._clock.origin)

    def _wait(self, seconds: float) -> None:
        self._clock.sleep(seconds)
        for server in self._servers:
            server.read_assertions()

    def _set_role(self, name_or_endpoint: str, role: str) -> None:
        """Adopt the role that a server has announced, unless the line was read after its kill."""
        for server in self._servers:
            if server.up and name_or_endpoint in (server.name, server.site.endpoint):
                server.role = role
                self._on_change(server)
