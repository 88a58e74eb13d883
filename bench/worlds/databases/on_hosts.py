"""The world of a database whose servers the bench starts on remote hosts, one on each."""

import errno
import os
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.support.interrupts import PRESSES
from splitbrain.systems.database import Site, ports_of, programs_of
from splitbrain.systems.system import Deployment, System

from ...definition.hosts import parse_host
from ...definition.test import Test
from ..processes.networks.network import Network
from ..processes.networks.wires import Place
from ..ssh.firewalls import Between, Firewalls, firewall_problems
from ..ssh.reach import reach, require_none
from ..ssh.ssh import CONNECT
from ..ssh.tunnel import entrance
from ..ssh.upload import archive
from .host import Answer, LinkRequest, Setup
from .host_proxies import HostProxies
from .remote_server import HostLine, RemoteServer
from .server import Server
from .world import ExternalWorld


class RemoteDatabaseWorld(ExternalWorld):
    """Clients run on this machine. Raises UsageError with the problems of all hosts before any server starts."""

    def __init__(
        self, test: Test, deployment: Deployment, system: System, logs: Path | None, say: Callable[[str], None]
    ) -> None:
        assert test.remote is not None
        assert system.database is not None
        names, hosts = list(deployment.servers), [parse_host(text) for text in dict.fromkeys(test.remote.hosts)]
        if len(hosts) < len(names):
            raise UsageError(f"each server of {system.name} needs its own host: give {len(names)} hosts, or --servers")
        if unknown := sorted(dict(test.binaries).keys() - programs_of(system.database).keys()):
            raise UsageError(f"--binary: {system.name} has no program {unknown[0]!r}")
        module = os.path.basename(test.system.rpartition(":")[0]).removesuffix(".py")
        code = archive(system, module, type(system.database).__module__)
        with ExitStack() as stack:
            agents, problems = reach(hosts[: len(names)], test.remote, code)
            self._agents = dict(zip(names, agents, strict=False))
            self._lines = {name: HostLine(agent, name) for name, agent in self._agents.items()}
            for line in self._lines.values():
                stack.callback(line.close)
                stack.callback(line.agent.close)
            self._versions: dict[str, str] = {}
            with ThreadPoolExecutor() as pool:
                for found in pool.map(lambda name: list(self._inspect(name, test, deployment, system)), self._agents):
                    problems += found
            if test.network == "nftables":
                problems += firewall_problems(agents, "use --network loopback to test without partitions")
            require_none(problems)
            super().__init__(test, deployment, system, logs, say=say)
            self._stack = stack.pop_all()
        where = ((name, f"{agent.host}  {self._versions[name]}".strip()) for name, agent in self._agents.items())
        self._facts = (*where, *self._facts)

    @PRESSES.held()
    def close(self) -> None:
        with self._stack:
            super().close()

    def _inspect(self, name: str, test: Test, deployment: Deployment, system: System) -> Iterator[str]:
        """Tell a host which server it runs. Yields the reasons why it cannot."""
        assert system.database is not None
        agent, line = self._agents[name], self._lines[name]
        addresses = {server: each.listens for server, each in self._agents.items()}
        options = {option: values[0] for option, values in system.options.items()} | dict(test.options)
        answer = line.ask(
            Setup(
                system=test.system,
                name=name,
                addresses=addresses,
                options=options,
                binaries=dict(test.binaries),
                workload=test.workload,
                groups=dict(deployment.groups),
                proxies=test.seed if test.network == "proxies" else None,
            )
        )
        self._versions[name] = ", ".join(answer.words)
        yield from [line.lost] if line.lost else (f"{agent.host}: {problem}" for problem in answer.problems)
        if [*addresses.values()].count(agent.listens) > 1 or ":" in agent.listens:
            yield f"{agent.host}: its address is {agent.listens}: each host needs an IPv4 address of its own"
        if port := ports_of(system.database).get(deployment.groups[name]):
            try:
                agent.dial(port, CONNECT).close()
            except ConnectionRefusedError:
                pass  # the host is reached, and no server runs yet
            except OSError as error:
                yield f"{agent.host}: clients cannot reach port {port}: {error.strerror or error}"

    def _programs(self, test: Test) -> tuple[dict[str, str], dict[str, str]]:
        return {}, {}  # each host finds its own

    def _connect(self, test: Test, nodes: tuple[str, ...], capture: Path | None) -> Network:
        if test.network == "proxies":
            return HostProxies(self._agents, self._ask)
        return (Firewalls if test.network == "nftables" else Between)(self._agents, "", inner=True)

    def _ask(self, name: str, request: LinkRequest) -> Answer:
        server = self._servers[name]
        assert isinstance(server, RemoteServer)
        answer = server.ask(request)
        counts = {unit: count for unit, count in answer.counts.items() if unit in self._injector.effects}
        return Answer(counts=counts)

    def _router(self, node: str) -> Callable[[Place], Place] | None:
        """Workers reach hosts behind a jump host or a translated address through SSH, with any driver."""
        hidden = {agent.listens: agent for agent in self._agents.values() if agent.address != agent.listens}

        def route(place: Place) -> Place:
            try:
                return entrance(hidden[place[0]].dial(place[1], CONNECT)) if place[0] in hidden else place
            except OSError as error:
                raise OSError(error.errno or errno.ECONNREFUSED, str(error)) from None

        return route if hidden else None

    def _dial(self, node: str, address: str, port: int, timeout: float) -> socket.socket:
        agent = next((each for each in self._agents.values() if each.listens == address), None)
        if agent is None:
            raise ConnectionRefusedError(f"{address} is not the address of a host of this run")
        return agent.dial(port, timeout)

    def _server(self, site: Site, name: str, logs: Path) -> Server:
        site = replace(site, name=name, directory=self._workspace.path / name)
        return RemoteServer(self._database, site, logs / f"{name}.log", self._lines[name])
