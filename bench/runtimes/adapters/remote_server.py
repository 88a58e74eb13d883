"""The local handle of a database server on a remote host. The remote side is `host.py`."""

import select
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.systems.database import Database, Site

from ..assertions.files import Deliver
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller
from ..ssh.agent_connection import LONGEST, RemoteAgent
from . import host
from .host import HostResponse, LinkRequest, Setup
from .server import POLL_INTERVAL, Server, Tell

PATIENCE: Final = 180.0
"""The timeout of a request to a host, in seconds. The slowest request creates the database's files."""


class HostLine:
    """The connection to the process that runs a server on the agent's host. Once it ends, `lost` holds the reason."""

    def __init__(self, agent: RemoteAgent, name: str) -> None:
        self.agent = agent
        self.lost = ""
        self._line = agent.line(name)
        agent.tell("spawn", id=name, module=host.__name__, log=f"{name}.host", tidies=True)

    def ask(self, request: Setup | LinkRequest | str) -> HostResponse:
        """Send a request and return the response, which is empty if the connection is lost."""
        if not self.lost:
            try:
                self._line.sendall(msgspec.json.encode(request) + b"\n")
                return msgspec.json.decode(self._receive(), type=HostResponse)
            except (OSError, msgspec.DecodeError) as error:
                self.lost = self.agent.lost or f"{self.agent.host}: {error}"
        return HostResponse()

    def close(self) -> None:
        self.lost = self.lost or "the run is over"
        self._line.close()

    def _receive(self) -> bytes:
        data = b""
        while not data.endswith(b"\n") and len(data) < LONGEST:
            readable, _, _ = select.select([self._line], [], [], PATIENCE)
            more = self._line.recv(LONGEST) if readable else b""
            if not more:
                raise ConnectionError("the remote process that runs the server exited or is not responding")
            data += more
        return data


class RemoteServer(Server):
    """A server whose processes are on a host. Its output is copied to `log` while it runs."""

    def __init__(self, database: Database, site: Site, log: Path, line: HostLine, deliver: Deliver) -> None:
        super().__init__(database, site, log)
        self._line = line
        self._deliver = deliver
        self._code: int | None = None
        self._lock = threading.Lock()

    @property
    def unreachable(self) -> str:
        return self._line.lost

    @property
    def exit_code(self) -> int | None:
        return self._code

    def listens_at(self) -> list[str]:
        return self.ask("listens_at").words

    def hints(self) -> list[str]:
        return self.ask("hints").words

    def prepare(self) -> None:
        self.ask("prepare")

    def start_processes(self) -> None:
        self.ask("start")

    def end_processes(self) -> None:
        self.ask("kill")

    def pause_processes(self) -> None:
        self.ask("pause")

    def resume_processes(self) -> None:
        self.ask("resume")

    def watch(self, call: Caller, on_change: Tell, clock: RunClock, interval: Callable[[], float]) -> None:
        super().watch(call, on_change, clock, interval)
        clock.spawn(self._follow)

    def close(self) -> None:
        super().close()
        self.kill()
        with self._lock:
            self._line.close()

    def _follow(self) -> None:
        while not self.closed.wait(2 * POLL_INTERVAL):
            self.ask("poll")

    def ask(self, verb: LinkRequest | str) -> HostResponse:
        with self._lock:
            response = latest = self._exchange(verb)
            while latest.has_more:
                latest = self._exchange("poll")
        if response.problems:
            raise ContractError(f"{self.name} on {self._line.agent.host}: {response.problems[0]}")
        return response

    def _exchange(self, verb: LinkRequest | str) -> HostResponse:
        """Send one request, and process the log output, assertions and exit code that every response carries."""
        response = self._line.ask(verb)
        if response.log:
            with self.log.open("ab") as log:
                log.write(response.log)
        for chunk in response.assertions:
            self._deliver(chunk)
        self._code = response.ended
        return response
