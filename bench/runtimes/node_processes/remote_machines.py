"""Implements `Machines` (machines.py) for remote hosts.

An *agent* is Splitbrain's process on a host, which starts and signals the servers there. `agent.address` is where this
machine reaches the host, and `agent.local_address` is this machine's address on that route.
"""

import shutil
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.systems.system import System

from ...definition.hosts import Host, parse_host
from ...definition.test import Test
from ..processes.networks.channel import HostLostError, SocketLike
from ..processes.networks.network import Network
from ..ssh.agent_connection import RemoteAgent
from ..ssh.firewalls import Firewalls, HostNetwork, firewall_problems
from ..ssh.start_agents import raise_host_problems, start_agents
from ..ssh.upload import upload_for
from .machines import SERVER_MODULE, log_name


class RemoteMachines:
    """Assigns servers to hosts round-robin, with one SSH connection per host.

    Raises UsageError with the problems of all hosts.
    """

    is_remote = True

    def __init__(self, test: Test, tested: System, servers: Sequence[str], logs: Path | None) -> None:
        remote, network = test.remote, test.network
        assert remote is not None
        hosts = [parse_host(text) for text in dict.fromkeys(remote.hosts)][: len(servers)]
        if not hosts:
            raise UsageError("--mode remote needs hosts: pass --host user@host:port, or --hosts FILE")

        code = upload_for(test, tested)
        self.agents: list[RemoteAgent] = []
        self._agent_by_server: dict[str, RemoteAgent] = {}
        self._temporary = None if logs is not None else Path(tempfile.mkdtemp(prefix="splitbrain-logs-"))
        self._logs = logs or self._temporary or Path()
        try:
            self.agents, problems = start_agents(hosts, remote, code)
            problems += self._routing_problems()
            if network == "nftables":
                problems += self._shared_host_problems(len(servers) - len(hosts))
                problems += firewall_problems(self.agents, "remove --network nftables")
            raise_host_problems(problems)
            self._agent_by_server = {server: self.agents[number % len(hosts)] for number, server in enumerate(servers)}
            self._numbers = {server: number for number, server in enumerate(servers)}
            self._start_counts = dict.fromkeys(servers, 0)
            self.network: Network = HostNetwork(self._agent_by_server, self._own_address())
            if network == "nftables":
                self.network = Firewalls(self._agent_by_server, self._own_address())
        except BaseException:
            self.close()
            raise

    def spawn(self, server: str) -> RemoteProcess:
        self._start_counts[server] += 1
        return RemoteProcess(self._agent_by_server[server], f"{server}/{self._start_counts[server]}", self.log(server))

    def parent_pid(self, server: str) -> int:
        return self._agent_by_server[server].pid

    def listen_address(self, server: str) -> str:
        return self._agent_by_server[server].listen_address

    def disk(self, server: str) -> str:
        return f"{self._agent_by_server[server].directory}/{self._numbers[server]}.disk"

    def log(self, server: str) -> Path:
        return self._logs / log_name(server)

    def to_server_time(self, server: str, origin: int) -> int:
        return origin + self._agent_by_server[server].clock_offset

    def close(self) -> None:
        with ThreadPoolExecutor(max(1, len(self.agents))) as pool:
            for agent in self.agents:
                pool.submit(self._fetch_logs_and_close, agent)
        if self._temporary is not None:
            shutil.rmtree(self._temporary, ignore_errors=True)

    def _fetch_logs_and_close(self, agent: RemoteAgent) -> None:
        servers = [server for server, other in self._agent_by_server.items() if other is agent]
        with suppress(HostLostError):
            agent.fetch({log_name(server): self.log(server) for server in servers})
        agent.close()

    def _routing_problems(self) -> Iterator[str]:
        for agent in self.agents:
            try:
                agent.find_direct_route()
            except OSError:
                yield (
                    f"{agent.host}: reachable only through a jump host or ProxyCommand, but the nodes of this system "
                    "connect to Splitbrain directly: run Splitbrain in the hosts' network"
                )

    def _shared_host_problems(self, surplus: int) -> Iterator[str]:
        """Yield an error for each host that a firewall cannot isolate. There are `surplus` more servers than hosts."""
        addresses = [agent.address for agent in self.agents]
        for number, agent in enumerate(self.agents):
            here = agent.address == agent.local_address
            # Round-robin gives the surplus servers to the first hosts. Two host names may also share an address.
            has_several_servers = number < surplus or addresses.count(agent.address) > 1
            if agent.address and (here or has_several_servers):
                why = "Splitbrain runs there too" if here else "it has several servers"
                yield f"{agent.host}: cannot be partitioned with nftables: {why}: remove --network nftables"

    def _own_address(self) -> str:
        """The address of this machine that all hosts can be given."""
        seen: dict[str, Host] = {agent.local_address: agent.host for agent in self.agents}
        if len(seen) > 1:
            (one, first), (other, second), *_ = seen.items()
            raise UsageError(f"{first} is reached from {one}, {second} from {other}: use hosts on the same network")
        (address,) = seen
        if ":" in address:
            raise UsageError(f"{seen[address]}: Python nodes do not support IPv6: pass the host's IPv4 address")
        return address


class RemoteProcess:
    """A server's process on a host. Its name is unique within the run. `log` is the local copy of its log."""

    pid: int | None = None

    def __init__(self, agent: RemoteAgent, name: str, log: Path) -> None:
        self._agent = agent
        self._name = name
        self._log = log
        self.line: SocketLike = agent.line(name)  # A socket to the process, which the agent forwards.
        agent.send("spawn", id=name, module=SERVER_MODULE, log=log.name, directory=agent.project)
        if agent.lost:
            raise HostLostError(agent.lost)

    @property
    def lost(self) -> str:
        return self._agent.lost

    def wait(self) -> int | None:
        """Also fetch its log, so that the report of its exit can quote it."""
        with suppress(HostLostError):
            self._agent.fetch({self._log.name: self._log})
        return self._agent.exit_code(self._name)

    def kill(self) -> None:
        with suppress(HostLostError):
            self._agent.request("kill", id=self._name)

    def pause(self) -> None:
        self._agent.request("pause", id=self._name)

    def resume(self) -> None:
        self._agent.request("resume", id=self._name)
