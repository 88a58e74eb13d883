"""The back end that runs the servers of a database on this machine, in real time.

Clock and file faults use *shims*, which are libraries that a server loads through LD_PRELOAD. An `Interceptor` catches
a server's system calls: it redirects connections to the proxies, and blocks syncs before a power failure.
"""

import os
import socket
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from errno import ETIMEDOUT
from functools import partial
from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import CLOCKS, FILE_ERRORS
from splitbrain.systems.database import Site
from splitbrain.systems.random_streams import derive

from ..assertions.files import Deliver
from ..kind import RuntimeConfig
from ..nodes.clock import MonotonicClock
from ..processes.clients.launcher import Launcher, launcher_of
from ..processes.clients.mailbox import Mailbox
from ..processes.clients.worker import WorkerCode, WorkerLocation
from ..processes.launch import die_with_parent_prefix
from ..processes.networks.network import (
    Loopback,
    Namespaces,
    Network,
    Proxies,
    network_of,
    require_for_external_servers,
)
from ..processes.shims.clock import ClockShim
from ..processes.shims.disk import DiskShim
from ..processes.shims.interceptor import Interceptor
from ..processes.shims.preload import objection
from ..processes.workspace import Workspace
from .backend import Backend
from .commands import commands_of
from .local_server import LocalServer
from .named_faults import requested_families
from .routes import Routes
from .server import Server


class LocalBackend(Backend):
    """Raises UsageError if this machine cannot make the test's network."""

    network: Network

    def __init__(self, config: RuntimeConfig, workspace: Workspace) -> None:
        require_for_external_servers(config.test.network)
        super().__init__(config, workspace)
        test, servers = config.test, config.deployment.servers
        seed = derive(test.seed, "network")
        self.network = network_of(
            test.network, (*servers, *self.clients), workspace.register_process, seed, config.capture
        )
        self.clock = MonotonicClock(time.monotonic_ns())
        self.mailbox = Mailbox()
        self.addresses = {name: self._address(number, name) for number, name in enumerate(servers, 1)}
        self._routes = Routes(workspace.path)

    def server(self, site: Site, log: Path, deliver: Deliver) -> Server:
        """Create a server. Raises UsageError if the test has clock or file faults and the program bypasses libc."""
        name, test = site.name, self.config.test
        site = replace(site, dial=partial(self._dial, name))
        site.directory.mkdir()
        shim_faults = requested_families(test, (*CLOCKS, *FILE_ERRORS))
        if shim_faults:
            first_program = commands_of(self.database, site)[0][0]
            if reason := objection(first_program):  # Why a preloaded library cannot affect this program.
                raise UsageError(f"faults: {', '.join(sorted(shim_faults))}: {reason}")

        prefix = (*self.network.prefix(name), *die_with_parent_prefix())
        server = LocalServer(self.database, site, log, prefix, self.workspace.register_process, deliver)
        syncs = bool(requested_families(test, ["power"]))
        route = partial(self._route, name) if isinstance(self.network, Proxies) else None
        if syncs or route:
            server.interceptor = Interceptor(self.directory / f"{name}.calls", syncs=syncs, route=route)
        if shim_faults.intersection(CLOCKS):
            server.clock = ClockShim(self.directory / f"{name}.clock")
        if shim_faults.intersection(FILE_ERRORS):
            server.disk = DiskShim(self.directory / f"{name}.disk", site.directory, test.seed)
        return server

    def worker_location(self, node: str) -> WorkerLocation:
        if isinstance(self.network, Namespaces):
            return WorkerLocation(namespaces=self.network.files(node))
        if isinstance(self.network, Proxies):
            return self._routes.worker_location(node, partial(self._route, node))
        return WorkerLocation()

    def new_launcher(
        self, adapter: WorkerCode, by_name: Callable[[], WorkerCode], variables: Mapping[str, str]
    ) -> Launcher:
        return launcher_of(adapter, by_name, variables=variables)

    def close(self) -> None:
        super().close()
        self._routes.close()

    def _address(self, number: int, name: str) -> str:
        """Return a separate IP address for the server, so that all its ports are free. Loopback offers all of 127/8."""
        if not isinstance(self.network, Loopback | Proxies):
            return self.network.address(name)
        # The pid selects one of the subnets 127.64.0 to 127.127.255, which keeps concurrent runs apart.
        high, low = divmod(os.getpid() % 0x4000, 256)
        return f"127.{64 + high}.{low}.{number}"

    def _dial(self, node: str, address: str, port: int, timeout: float) -> socket.socket:
        """Connect from the node's network. Used by the adapter methods that run in Splitbrain's process."""
        sock = self.network.new_socket(node)
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.settimeout(timeout)
            sock.connect(self._route(node, (address, port)))
        except OSError as error:
            sock.close()
            raise type(error)(error.errno or ETIMEDOUT, error.strerror or str(error), f"{address}:{port}") from None
        except BaseException:
            sock.close()
            raise
        return sock

    def _route(self, node: str, endpoint: tuple[str, int]) -> tuple[str, int]:
        """Return where the node must connect to reach the endpoint: its proxy, if the network has proxies."""
        return self.network.relay(node, self.addresses, endpoint) if isinstance(self.network, Proxies) else endpoint
