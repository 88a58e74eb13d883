"""The backend of the adapter runtime, which decides where servers and workers run, and on which clock and network."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

from splitbrain.histories.event import Invocation
from splitbrain.nemesis.cluster.primitives import Simulator, Time
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.systems.database import Site, programs_of

from ..activity import Activity
from ..assertions.files import AssertionFiles, Deliver
from ..kind import RuntimeConfig
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller, Launcher
from ..processes.clients.mailbox import Mailbox
from ..processes.clients.worker import WorkerCode, WorkerLocation
from ..processes.networks.link import FaultyNetwork
from ..processes.workspace import Workspace
from ..runtime import FatalSignal, RuntimeRecord, StoppedProcess
from . import adapter_calls
from .programs import chosen_programs, find
from .secret_mask import SecretMask
from .server import POLL_INTERVAL_SECONDS, Server

CLIENTS: Final = "clients"
"""The node name to which the assertions of all workers are attributed."""


class Backend(ABC):
    """The base of `LocalBackend` (this machine), `RemoteBackend` (SSH hosts) and `SimulatedBackend` (the tracer).

    A *worker* is a process that runs the adapter's code: a client's operations, or calls such as `ready` and `role`.

    A subclass sets the attributes below. If its constructor raises, it must leave nothing running.
    """

    clock: RunClock
    network: FaultyNetwork
    mailbox: Mailbox[Any]
    addresses: Mapping[str, str]
    """The address of each server."""
    idle_poll_seconds = POLL_INTERVAL_SECONDS
    """Seconds between polls of a server's role while no fault is waiting for a role."""
    process_timers: Time | None = None
    """Timers that also fire while the main loop sleeps, if the backend has any."""
    reuses_workers = False
    """Whether a client's worker may be reused after a timeout."""

    def __init__(self, config: RuntimeConfig, workspace: Workspace) -> None:
        assert config.system.database is not None
        self.config = config
        self.database = config.system.database
        self.workspace = workspace
        self.directory = workspace.path
        """The workspace path as servers and workers see it."""
        self.clients = tuple(f"c{thread}" for thread in range(config.test.clients))
        self.assertions: AssertionFiles | None = None
        """The files to which the workers write assertions."""
        self.mask = SecretMask(f"{config.test} {config.plan} {[*config.deployment.servers]}")
        self._launcher: Launcher | None = None

    @abstractmethod
    def server(self, site: Site, log: Path, deliver: Deliver) -> Server:
        """Create a server and its empty directory, without starting it. Its assertions go to `deliver`."""

    @abstractmethod
    def worker_location(self, node: str) -> WorkerLocation:
        """Return where the workers of a server or client run."""

    @abstractmethod
    def new_launcher(
        self, adapter: WorkerCode, by_name: Callable[[], WorkerCode], variables: Mapping[str, str]
    ) -> Launcher:
        """Start the worker launcher with these variables. `by_name` loads an adapter that cannot be sent."""

    @property
    def launcher(self) -> Launcher:
        """The worker launcher. It starts on first use, so that it can load the driver while the first servers start."""
        if self._launcher is None:
            test = self.config.test
            by_name = partial(adapter_calls.named, test.system, test.workload)
            variables = {} if self.assertions is None else self.assertions.assign_file()
            self._launcher = self.new_launcher(adapter_calls.for_workers(self.database), by_name, variables)
        return self._launcher

    def caller(self, node: str) -> Caller:
        """Return a caller that runs adapter methods in the node's network."""
        return Caller(self.launcher, self.worker_location(node))

    def collect_assertions(self, deliver: Deliver) -> None:
        """Give the workers a file for assertions. This must come before the first use of `launcher`."""
        self.assertions = AssertionFiles(CLIENTS, self.workspace.path, deliver, self.directory)

    def read_assertions(self) -> None:
        """Deliver the new assertions of the workers."""
        if self.assertions is not None:
            self.assertions.poll()

    def programs(self) -> tuple[Mapping[str, str], Mapping[str, str]]:
        """Return the paths of the database's programs, and the paths that replace them in an upgrade."""
        programs = programs_of(self.database)
        test = self.config.test
        chosen, newer = chosen_programs(programs, dict(test.binaries), test.upgrade)
        return find(programs, chosen), newer

    @property
    def simulator(self) -> Simulator | None:
        """The `Simulator` fault primitive, if this backend has one."""
        return None

    def begin(self, injector: FaultInjector, count_successes: Callable[[], int]) -> None:  # noqa: B027
        """Start reporting trigger events in the servers to the injector. Called once the servers are set up."""

    def listen(self, moments: Moments, on_moment: Callable[[], None]) -> None:
        """Report the packets to `moments`. If one wakes the walker, call `on_moment` and wake the main loop."""
        raise NotImplementedError("only virtual time has moments")

    def activity(self) -> Activity:
        return Activity()

    def await_network(self) -> None:  # noqa: B027
        """After the faults end, wait until they delay no more packets. That must not count against the system."""

    def is_backing_off(self) -> bool:
        """Whether TCP has yet to retransmit after a partition."""
        return False

    def block_writes(self, name: str, time: int) -> None:  # noqa: B027
        """Block a server's file changes for `time` nanoseconds. Only for backends that fire the `writes` trigger."""

    def watch_signals(self, should_stop: Callable[[FatalSignal], bool]) -> None:
        raise NotImplementedError

    def release(self, name: str) -> list[StoppedProcess]:
        """Stop a server permanently, so that a debugger can attach. Called only on a backend with a tracer."""
        raise NotImplementedError

    def describe_unsupported_features(self, servers: Mapping[str, Server], error: str = "") -> list[str]:
        """Describe the unsupported features that the servers used, including any that `error` reveals."""
        return []

    def contacted_servers(self, op: Invocation) -> list[str]:
        """Return the servers that the client contacted since the operation began, most recent last, if known."""
        return []

    def silent_servers_warning(self) -> str:
        """Return a warning about servers that had no traffic with other servers, or "" if none are known."""
        return ""

    def extend_record(self, record: RuntimeRecord) -> RuntimeRecord:
        """Return the runtime's record with the backend's observations added."""
        return record

    def close(self) -> None:
        """End the workers and the network. The servers must have been closed."""
        if self._launcher is not None:
            self._launcher.close()
        if self.assertions is not None:
            self.assertions.end(0)  # 0 stamps the remaining lines with the current time.
        self.mailbox.close()
        self.network.close()
