"""The state that all nodes of one simulated run share."""

from dataclasses import dataclass, field

from .import_path import Place
from .machine.directories import Directories


@dataclass(frozen=True)
class Declaration:
    """The code and the port of a service, as they were given to `service`."""

    main: Place
    session: Place
    ready: Place | None
    port: int
    leads: Place | None = None


@dataclass
class Cluster:
    """`starting` is true while the first client waits for the servers to be ready."""

    service: Declaration
    servers: tuple[str, ...]
    directories: Directories = field(default_factory=Directories)
    varies_task_order: bool = True
    starting: bool = False
