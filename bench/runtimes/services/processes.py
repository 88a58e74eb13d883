"""The adapter that runs a service as local processes, with its sessions in the client workers."""

import asyncio
import os
import socket
from collections.abc import Awaitable, Mapping, Sequence
from dataclasses import replace
from functools import partial

import msgspec

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.support.module_path import PYTHON, child_variables
from splitbrain.systems.database import Adapter, Site, Unknown
from splitbrain.systems.external.declare import external
from splitbrain.systems.knobs import Knobs, knob_values
from splitbrain.systems.node import ClientNode, Node
from splitbrain.systems.system import Deployment, System

from .cluster import Declaration
from .process import Server, leader_marker, lookups, udp_marker
from .session import Session, close_session, invoke_session, not_ready_reason, open_session


class ServiceProcesses(Adapter):
    """Runs `main` in a process for each server."""

    _is_generated = True

    def __init__(self, service: Declaration, knobs: Knobs = frozendict()) -> None:
        self.service = service
        self._knobs = knobs

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        service = self.service
        port = self._with_port(site).port
        addresses = dict(site.addresses)
        knobs = knob_values(self._knobs, site.options.items())
        server = Server(
            service.main, site.name, port, addresses, str(site.directory), service.leads, service.ports, knobs
        )
        return [[*PYTHON, "-m", f"{__package__}.process", msgspec.json.encode(server).decode()]]

    def environment(self, site: Site) -> Mapping[str, str]:
        return {**child_variables(), "PYTHONUNBUFFERED": "1"}

    def ready(self, site: Site) -> bool:
        service = self.service
        if service.ready is None:
            # A UDP server writes its PID there once it listens. Without a live one, probe the TCP port, which raises
            # while it is closed.
            marker = udp_marker(site.directory)
            if not (marker.exists() and os.path.exists(f"/proc/{marker.read_text()}/fd/0")):
                site.connect(self._with_port(site).port).close()
        else:
            _resolve_names(site)
            if reason := asyncio.run(
                not_ready_reason(service.ready.load(), service.session.load(), self._with_port(site))
            ):
                raise Unknown(reason)
        return True

    def connect(self, site: Site) -> Connection:
        _resolve_names(site)
        return Connection(self.service.session.load(), self._with_port(site))

    def _with_port(self, site: Site) -> Site:
        return replace(site, ports=self.service.ports_of(site.addresses))


class ProcessesWithLeader(ServiceProcesses):
    """The adapter for a service that reports its leader."""

    def role(self, site: Site) -> str:
        return leader_marker(site.directory).read_text()


class Connection:
    """A blocking wrapper for a session. Its event loop runs only during a call."""

    def __init__(self, kind: type[Session], site: Site) -> None:
        self._runner = asyncio.Runner()
        self._site = site
        try:
            self._session = self._run(open_session(kind, site))
        except BaseException:
            self._runner.close()
            raise

    def invoke(self, op: Invocation) -> Value:
        """Execute an operation. Raise Refused if it definitely failed, and Unknown if its outcome is unknown."""
        try:
            return self._run(invoke_session(self._session, op))
        except asyncio.CancelledError:
            raise Unknown("the operation was cancelled") from None

    def close(self) -> None:
        with self._runner:
            self._run(close_session(self._session))

    def _run[T](self, step: Awaitable[T]) -> T:
        return self._runner.run(asyncio.wait_for(step, self._site.timeout))


def _resolve_names(site: Site) -> None:
    """Let the names of the servers resolve in this worker."""
    vars(socket).update(lookups(site.addresses))


def as_processes(system: System, service: Declaration) -> System:
    """Return the real-mode variant of a simulated service."""
    model = system.fault_model
    adapter_class = ServiceProcesses if service.leads is None else ProcessesWithLeader
    real_system = external(
        system.name,
        system.summary,
        adapter_class(service, dict(system.knobs)),
        note=model.note,
        workloads=system.workloads,
        tolerance=model.groups["server"],
        liveness=model.liveness,
        failover=model.failover,
        servers=system.servers,
        defaults=system.defaults,
        knobs=system.knobs,
    )
    return replace(real_system, deploy=partial(_deploy, service))


def _deploy(service: Declaration, servers: int, bug: str | None) -> Deployment:
    service.require_ports(servers)
    names = [f"s{number}" for number in range(1, servers + 1)]
    # Only the names and groups matter. The node classes are placeholders, because the adapter starts the programs.
    return Deployment(servers=dict.fromkeys(names, Node), groups=dict.fromkeys(names, "server"), client=ClientNode)
