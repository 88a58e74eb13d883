"""The same service as processes of this machine, and sessions with it from threads of the bench."""

import asyncio
import os
import socket
import sys
import threading
from collections.abc import Awaitable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from dataclasses import replace
from typing import Any, Final, TypeVar

import msgspec

from ....histories.event import Invocation
from ....histories.operation import Value
from ....systems.database import Database, Site, Unknown
from ....systems.external.declare import external
from ....systems.node import ClientNode, Node
from ....systems.system import Deployment, System
from .cluster import Declaration
from .process import LOOKUPS, Server, lookups, udp_marker
from .session import Session, asked, ended, opened, unready

T = TypeVar("T")


class ServiceProcesses(Database):
    """Runs `main` in a process for each server."""

    def __init__(self, service: Declaration) -> None:
        self.service = service

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        server = Server(self.service.main, site.name, self.service.port, dict(site.addresses), str(site.directory))
        return [[sys.executable, "-m", f"{__package__}.process", msgspec.json.encode(server).decode()]]

    def environment(self, site: Site) -> Mapping[str, str]:
        return {"PYTHONPATH": os.pathsep.join(os.path.abspath(entry) for entry in sys.path), "PYTHONUNBUFFERED": "1"}

    def ready(self, site: Site) -> bool:
        service = self.service
        if service.ready is None:
            marker = udp_marker(site.directory)
            if not (marker.exists() and os.path.exists(f"/proc/{marker.read_text()}/fd/0")):
                site.connect(service.port).close()
        elif reason := asyncio.run(_with_names(site, unready(service.ready.load(), service.session.load(), site))):
            raise Unknown(reason)
        return True

    def connect(self, site: Site) -> "Connection":
        return Connection(self.service.session.load(), site)


class Connection:
    """A session, and the event loop that runs while it is asked."""

    def __init__(self, kind: type[Session], site: Site) -> None:
        self._runner = asyncio.Runner()
        self._runner.get_loop().set_default_executor(_Executor())
        self._site = site
        self._running = threading.Lock()
        self._given_up = False
        try:
            self._session = self._run(opened(kind, site))
        except BaseException:
            self._runner.close()
            raise

    def invoke(self, op: Invocation) -> Value:
        """Carry out the operation. Raises Refused or Unknown where the session says so."""
        with self._running:
            try:
                return self._run(asked(self._session, op))
            except asyncio.CancelledError:
                raise Unknown("the client was given up") from None
            finally:
                if self._given_up:
                    self._runner.close()

    def close(self) -> None:
        """End it, or have the thread do so that is asking."""
        if self._running.acquire(blocking=False):
            if not self._given_up:
                self._given_up = True
                self._run(ended(self._session))
                self._runner.close()
            self._running.release()
        else:
            self._given_up = True
            self._runner.get_loop().call_soon_threadsafe(self._cancel)

    def _run(self, step: Awaitable[T]) -> T:
        return self._runner.run(_with_names(self._site, asyncio.wait_for(step, self._site.timeout)))

    def _cancel(self) -> None:
        for task in asyncio.all_tasks():
            task.cancel()


class _Executor(ThreadPoolExecutor):
    """Runs functions in the context of their caller, which decides the network that they connect from."""

    def submit(self, /, *args: Any, **kwargs: Any) -> Any:
        return super().submit(copy_context().run, *args, **kwargs)


async def _with_names(site: Site, step: Awaitable[T]) -> T:
    """Await a step of a session. While any session is in one, the names of the servers resolve in this process."""
    with _lock:
        _steps.add(step)
        vars(socket).update(lookups(site.addresses))
    try:
        return await step
    finally:
        with _lock:
            _steps.remove(step)
            if not _steps:
                vars(socket).update(LOOKUPS)


_lock: Final = threading.Lock()
_steps: Final[set[object]] = set()


def as_processes(system: System, service: Declaration) -> System:
    """The system for the local world."""
    model = system.fault_model
    made = external(
        system.name,
        system.summary,
        ServiceProcesses(service),
        note=model.note,
        workloads=system.workloads,
        tolerance=model.groups["server"],
        liveness=model.liveness,
        servers=system.servers,
        defaults=system.defaults,
    )
    return replace(made, deploy=_deploy)


def _deploy(servers: int, bug: str | None) -> Deployment:
    names = [f"s{number}" for number in range(1, servers + 1)]
    return Deployment(servers=dict.fromkeys(names, Node), groups=dict.fromkeys(names, "server"), client=ClientNode)
