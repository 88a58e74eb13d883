"""The back end of a database's world: where servers and workers run, by which clock, and in which network."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.injection.primitives import Simulator
from splitbrain.systems.database import Site, programs_of

from ..assertions.files import AssertionFiles, Deliver
from ..kind import RuntimeConfig
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller, Launcher
from ..processes.clients.mailbox import Mailbox
from ..processes.clients.worker import Adapter, WorkerLocation
from ..processes.networks.link import FaultyNetwork
from ..processes.workspace import Workspace
from ..runtime import RuntimeRecord, StoppedProcess
from . import adapter_calls
from .programs import chosen_programs, find
from .server import POLL_INTERVAL, Server

CLIENTS: Final = "clients"
"""The node to which the assertions of all workers are put down."""


class Backend(ABC):
    """There are three: `RealTime` on this machine, `OnHosts`, and `VirtualTime` under the tracer.

    A derived class sets the attributes below. If its constructor raises, it leaves nothing running.
    """

    clock: RunClock
    network: FaultyNetwork
    mailbox: Mailbox[Any]
    addresses: Mapping[str, str]
    """The address of each server."""
    calm_look = POLL_INTERVAL
    """Seconds between two looks at the role of a server, while no fault waits for a role."""
    recalls_workers = False
    """Whether a client's worker may serve again after a timeout."""

    def __init__(self, setting: RuntimeConfig, workspace: Workspace) -> None:
        assert setting.system.database is not None
        self.setting = setting
        self.database = setting.system.database
        self.workspace = workspace
        self.directory = workspace.path
        """The workspace, as servers and workers know it."""
        self.clients = tuple(f"c{thread}" for thread in range(setting.test.clients))
        self.assertions: AssertionFiles | None = None
        """The files to which the workers write assertions."""
        self._launcher: Launcher | None = None

    @abstractmethod
    def server(self, site: Site, log: Path, deliver: Deliver) -> Server:
        """A server that is not started yet, with its empty directory. Its assertions go to `deliver`."""

    @abstractmethod
    def place(self, node: str) -> WorkerLocation:
        """Where the workers of a server or a client are."""

    @abstractmethod
    def new_launcher(self, adapter: Adapter, by_name: Callable[[], Adapter], variables: Mapping[str, str]) -> Launcher:
        """Start the launcher of workers with these variables. `by_name` loads an adapter that cannot be sent."""

    @property
    def launcher(self) -> Launcher:
        """It starts when it is first needed, so that it can load the driver while the first servers start."""
        if self._launcher is None:
            test = self.setting.test
            by_name = partial(adapter_calls.named, test.system, test.workload)
            variables = {} if self.assertions is None else self.assertions.new()
            self._launcher = self.new_launcher(adapter_calls.for_workers(self.database), by_name, variables)
        return self._launcher

    def caller(self, node: str) -> Caller:
        """Calls the adapter from the network of a node."""
        return Caller(self.launcher, self.place(node))

    def collect_assertions(self, deliver: Deliver) -> None:
        """Give the workers a file for assertions. This must come before the first use of `launcher`."""
        if self.setting.test.rules.has_assertion_files:
            self.assertions = AssertionFiles(CLIENTS, self.workspace.path, deliver, self.directory)

    def read_assertions(self) -> None:
        """Deliver the new assertions of the workers."""
        if self.assertions is not None:
            self.assertions.look()

    def programs(self) -> tuple[Mapping[str, str], Mapping[str, str]]:
        """The paths of the database's programs, and of those that an upgrade installs."""
        programs, test = programs_of(self.database), self.setting.test
        chosen, newer = chosen_programs(programs, dict(test.binaries), test.upgrade)
        return find(programs, chosen), newer

    @property
    def simulator(self) -> Simulator | None:
        """The lever of that name, if the back end has it."""
        return None

    def begin(self, injector: FaultInjector) -> None:  # noqa: B027
        """The servers are set up. From now on tell the injector of the moments in them that the back end can see."""

    def listen(self, count: PacketCount, complete: Callable[[], None]) -> None:
        """Tell the count of the packets between servers. Call `complete` when it is, and wake the main loop."""
        raise NotImplementedError("packets are counted only in virtual time")

    def await_network(self) -> None:  # noqa: B027
        """All faults have ended. Wait until they hold no packet back, because the system is not to blame for that."""

    def block_writes(self, name: str, time: int) -> None:  # noqa: B027
        """See the lever `Writes`. Only a back end that fires the moment `writes` is asked."""

    def release(self, name: str) -> list[StoppedProcess]:
        """See `TracedWorld`. Only a back end with a tracer is asked."""
        raise NotImplementedError

    def limits(self, servers: Mapping[str, Server], error: str = "") -> list[str]:
        """Sentences on what these servers have done that this back end does not support. `error` may show it."""
        return []

    def partners(self, op: Invocation) -> list[str]:
        """The servers that the operation's client has talked to since it began, the latest last, if that is seen."""
        return []

    def silent_servers(self) -> str:
        """A warning on the servers that had no traffic with another one; "" if there are none, or none are seen."""
        return ""

    def completed(self, record: RuntimeRecord) -> RuntimeRecord:
        """The world's record with the observations of the back end."""
        return record

    def close(self) -> None:
        """End the workers and the network. The servers must have been closed."""
        if self._launcher is not None:
            self._launcher.close()
        if self.assertions is not None:
            self.assertions.end(0)
        self.mailbox.close()
        self.network.close()
