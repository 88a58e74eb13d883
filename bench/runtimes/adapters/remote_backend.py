"""The back end that starts the servers of a database on remote hosts, one on each.

It uploads the project over SSH, and starts an *agent* process on each host. The agent runs host.py, which controls that
host's server. `agent.listen_address` is the host's own address, and `agent.address` is where this machine reaches it.
"""

import errno
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from msgspec.structs import replace

from splitbrain.errors import UsageError
from splitbrain.nemesis.fault import Fault
from splitbrain.systems.database import Site, ports_of, programs_of
from splitbrain.systems.system import Deployment, System, default_options

from ...definition.hosts import parse_host
from ...definition.test import Test
from ..assertions.files import Deliver
from ..kind import RuntimeConfig
from ..nodes.clock import MonotonicClock
from ..processes.clients.launcher import Launcher, launcher_of
from ..processes.clients.mailbox import Mailbox
from ..processes.clients.worker import WorkerCode, WorkerLocation
from ..processes.networks.network import Network
from ..processes.workspace import Workspace
from ..runtime import RuntimeRecord
from ..ssh.firewalls import Firewalls, HostNetwork, firewall_problems
from ..ssh.ssh import CONNECT_TIMEOUT_SECONDS
from ..ssh.start_agents import raise_host_problems, start_agents
from ..ssh.tunnel import forward_local_port
from ..ssh.upload import upload_for
from .backend import Backend
from .host import HostResponse, LinkRequest, Setup
from .host_proxies import HostProxies
from .remote_server import HostConnection, RemoteServer
from .routes import Routes
from .server import Server


class RemoteBackend(Backend):
    """Clients run on this machine. Raises UsageError with the problems of all hosts before any server starts."""

    def __init__(self, config: RuntimeConfig, workspace: Workspace) -> None:
        super().__init__(config, workspace)
        test, deployment, system = config.test, config.deployment, config.system
        assert test.remote is not None
        assert system.database is not None
        names = list(deployment.servers)
        hosts = [parse_host(text) for text in dict.fromkeys(test.remote.hosts)]
        if len(hosts) < len(names):
            raise UsageError(
                f"each server of {system.name} needs its own host: pass {len(names)} hosts, or lower --servers"
            )
        if unknown := sorted(dict(test.binaries).keys() - programs_of(system.database).keys()):
            raise UsageError(f"--binary: {system.name} has no program {unknown[0]!r}")

        upload = upload_for(test, system)
        self._relocations = upload.bundle.manifest.relocations  # Maps local paths to paths in the upload.
        with ExitStack() as stack:
            agents, problems = start_agents(hosts[: len(names)], test.remote, upload)
            self._agents = dict(zip(names, agents, strict=False))
            self._connections = {
                name: HostConnection(agent, name, workspace.path) for name, agent in self._agents.items()
            }
            for connection in self._connections.values():
                stack.callback(connection.close)
                stack.callback(connection.agent.close)
            self._versions: dict[str, str] = {}
            with ThreadPoolExecutor() as pool:
                for host_problems in pool.map(
                    lambda name: list(self._set_up_host(name, test, deployment, system)), self._agents
                ):
                    problems += host_problems
            if test.network == "nftables":
                problems += firewall_problems(agents, "use --network loopback to test without partitions")
            raise_host_problems(problems)
            self.network = network = self._create_network(test)
            self._stack = stack.pop_all()

        self.clock = MonotonicClock(time.monotonic_ns())
        self.mailbox = Mailbox()
        self.addresses = {name: network.address(name) for name in names}
        self._routes = Routes(workspace.path)
        self._tunneled_agents = {
            agent.listen_address: agent for agent in self._agents.values() if agent.address != agent.listen_address
        }
        """The hosts behind a proxy or a translated address. Workers reach them through SSH, with any driver."""
        self._servers: dict[str, RemoteServer] = {}
        self._fault_ids: set[int] = set()
        """The ids of the faults that were sent to hosts. A host's counts for other ids are ignored."""

    def server(self, site: Site, log: Path, deliver: Deliver) -> Server:
        self._servers[site.name] = RemoteServer(self.database, site, log, self._connections[site.name], deliver)
        return self._servers[site.name]

    def worker_location(self, node: str) -> WorkerLocation:
        return self._routes.worker_location(node, self._route) if self._tunneled_agents else WorkerLocation()

    def new_launcher(
        self, adapter: WorkerCode, by_name: Callable[[], WorkerCode], variables: Mapping[str, str]
    ) -> Launcher:
        return launcher_of(adapter, by_name, variables=variables)

    def programs(self) -> tuple[dict[str, str], dict[str, str]]:
        return {}, {}  # each host finds its own

    def extend_record(self, record: RuntimeRecord) -> RuntimeRecord:
        host_facts = ((name, f"{agent.host}  {self._versions[name]}".strip()) for name, agent in self._agents.items())
        return replace(record, facts=(*host_facts, *record.facts))

    def close(self) -> None:
        with self._stack:
            super().close()
            self._routes.close()

    def _set_up_host(self, name: str, test: Test, deployment: Deployment, system: System) -> Iterator[str]:
        """Tell a host which server it runs. Yields the reasons why it cannot."""
        assert system.database is not None
        agent, connection = self._agents[name], self._connections[name]
        addresses = {server: peer.listen_address for server, peer in self._agents.items()}
        # An option's first value is its default.
        options = default_options(system) | dict(test.options)
        response = connection.request(
            Setup(
                system=self._relocations.get(test.system, test.system),
                project=agent.project,
                name=name,
                addresses=addresses,
                options=options,
                binaries=dict(test.binaries),
                workload=test.workload,
                groups=dict(deployment.groups),
                proxy_seed=test.seed if test.network == "proxies" else None,
            )
        )
        self._versions[name] = ", ".join(response.results)
        if connection.lost:
            yield connection.lost
        else:
            yield from (f"{agent.host}: {problem}" for problem in response.problems)

        is_shared = list(addresses.values()).count(agent.listen_address) > 1
        is_ipv6 = ":" in agent.listen_address
        if is_shared or is_ipv6:
            yield f"{agent.host}: its address is {agent.listen_address}: each host needs its own IPv4 address"
        if port := ports_of(system.database).get(deployment.groups[name]):
            try:
                agent.dial(port, CONNECT_TIMEOUT_SECONDS).close()
            except ConnectionRefusedError:
                pass  # the host is reached, and no server runs yet
            except OSError as error:
                yield f"{agent.host}: clients cannot reach port {port}: {error.strerror or error}"

    def _create_network(self, test: Test) -> Network:
        if test.network == "proxies":
            return HostProxies(self._agents, self._send_link_request)
        network_class = Firewalls if test.network == "nftables" else HostNetwork
        # Only servers need addresses, hence "". `inner` selects each agent's `listen_address`.
        return network_class(self._agents, "", inner=True)

    def _send_link_request(self, name: str, request: LinkRequest) -> HostResponse:
        self._fault_ids.add(request.fault.unit if isinstance(request.fault, Fault) else request.fault)
        response = self._servers[name].request(request)
        return HostResponse(counts={unit: count for unit, count in response.counts.items() if unit in self._fault_ids})

    def _route(self, endpoint: tuple[str, int]) -> tuple[str, int]:
        address, port = endpoint
        try:
            return (
                forward_local_port(self._tunneled_agents[address].dial(port, CONNECT_TIMEOUT_SECONDS))
                if address in self._tunneled_agents
                else endpoint
            )
        except OSError as error:
            raise OSError(error.errno or errno.ECONNREFUSED, str(error)) from None
