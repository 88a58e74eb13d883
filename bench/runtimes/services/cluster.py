"""The state that all nodes of one simulated run share."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import repeat

from splitbrain.errors import UsageError
from splitbrain.histories.event import Invocation
from splitbrain.systems.database import READS
from splitbrain.systems.knobs import KnobValue

from ..assertions.collector import Collector
from .import_path import ImportPath
from .machine.directories import Directories
from .node_logs import NodeLogs


@dataclass(frozen=True)
class Declaration:
    """The code and the port of a service, as they were given to `service`.

    `ports` has a port for each server, if they were written to share one machine, and `port` is then the first of them.
    """

    main: ImportPath  # Runs one server.
    session: ImportPath  # The client class.
    ready: ImportPath | None  # Returns whether a server can serve.
    port: int
    leads: ImportPath | None = None  # Returns whether the server that calls it is the leader.
    ports: tuple[int, ...] = ()

    def require_ports(self, servers: int) -> None:
        """Raise UsageError if the service has per-server ports for a different number of servers."""
        if self.ports and servers != len(self.ports):
            raise UsageError(f"the service has ports for {len(self.ports)} servers, so it cannot run on {servers}")

    def ports_of(self, servers: Iterable[str]) -> dict[str, int]:
        """Map each server to its port. `servers` must list all servers in order."""
        return dict(zip(servers, self.ports or repeat(self.port), strict=False))


@dataclass
class Cluster:
    """The shared state of one run.

    Attributes:
        starting: Whether the first client is still waiting for the servers to be ready.
        misaddressed: A description for each server that failed to reach a port on the loopback address.
        linked: Whether any server has reached another.
    """

    service: Declaration
    servers: tuple[str, ...]
    directories: Directories = field(default_factory=Directories)
    varies_task_order: bool = True
    """Whether threads are suspended briefly at random points, so that requests overlap."""
    is_read: Callable[[Invocation], bool] = lambda op: op.f in READS
    """Whether an operation is read-only, which affects the outcome that is recorded after an error."""
    starting: bool = False
    misaddressed: dict[str, str] = field(default_factory=dict)
    linked: bool = False
    assertions: Collector | None = None
    logs: NodeLogs | None = None
    knobs: dict[str, KnobValue] = field(default_factory=dict)  # The keyword arguments of `main`.

    @property
    def loopback_advice(self) -> str:
        """The advice for servers that look for each other on one machine; "" if nothing suggests that they do."""
        if self.linked or not self.misaddressed or self.service.ports:
            return ""
        return (
            f"{next(iter(self.misaddressed.values()))}, but each server has its own machine: use the names in "
            "`peers`, or pass each server's port to `service`, as in port=(5001, 5002, 5003)"
        )
