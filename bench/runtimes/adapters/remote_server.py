"""The local handle of a database server on a remote host. The remote side is `host.py`."""

import select
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.nemesis.family import Family
from splitbrain.support.limits import LOG_QUOTA, LogLimitError, quota
from splitbrain.systems.database import Adapter, Site

from ..assertions.files import Deliver
from ..crashes.crash import describe_exit_code, tail_of
from ..nodes.clock import RunClock
from ..processes.clients.launcher import Caller
from ..processes.networks.channel import HostLostError
from ..ssh.agent_connection import MESSAGE_LIMIT_BYTES, RemoteAgent
from . import host
from .host import HostResponse, LinkRequest, Setup
from .server import POLL_INTERVAL_SECONDS, OnChange, Server

REQUEST_TIMEOUT_SECONDS: Final = 180.0
"""The timeout of a request to a host, in seconds. The slowest request creates the database's files."""
PROCESS: Final = "the remote process that runs the server"


class HostConnection:
    """The connection to the process that runs a server on the agent's host. Once it ends, `lost` holds the reason.

    If the process exits, its own log, which is not the server's, is copied to `folder`.
    """

    def __init__(self, agent: RemoteAgent, name: str, folder: Path) -> None:
        self.agent = agent
        self.lost = ""
        self._name = name
        self._log = folder / f"{name}.host"
        self._socket = agent.line(name)  # A socket that the agent, Splitbrain's process on the host, forwards.
        # With `tidies`, the agent gives the process time to kill its own children when the socket closes.
        agent.send("spawn", id=name, module=host.__name__, log=self._log.name, tidies=True)

    def request(self, request: Setup | LinkRequest | str) -> HostResponse:
        """Send a request and return the response, which is empty if the connection is lost."""
        if not self.lost:
            try:
                self._socket.sendall(msgspec.json.encode(request) + b"\n")
                return msgspec.json.decode(self._receive(), type=HostResponse)
            except (OSError, msgspec.DecodeError) as error:
                self.lost = self.agent.lost or f"{self.agent.host}: {error}"
        return HostResponse()

    def close(self) -> None:
        self.lost = self.lost or "the run is over"
        self._socket.close()

    def _receive(self) -> bytes:
        data = b""
        while not data.endswith(b"\n") and len(data) < MESSAGE_LIMIT_BYTES:
            readable, _, _ = select.select([self._socket], [], [], REQUEST_TIMEOUT_SECONDS)
            if not readable:
                raise TimeoutError(f"{PROCESS} has not responded for {REQUEST_TIMEOUT_SECONDS:g} s")
            more = self._socket.recv(MESSAGE_LIMIT_BYTES)
            if not more:
                raise ConnectionError(self._describe_exit())
            data += more
        return data

    def _describe_exit(self) -> str:
        with suppress(HostLostError):
            self.agent.fetch({self._log.name: self._log})
        sentence = f"{PROCESS} exited {describe_exit_code(self.agent.exit_code(self._name))}"
        has_output = self._log.exists() and self._log.read_bytes().strip()
        return f"{sentence}: {tail_of(self._log)}" if has_output else sentence


class RemoteServer(Server):
    """A server whose processes are on a host. Its output is copied to `log` while it runs."""

    def __init__(self, database: Adapter, site: Site, log: Path, connection: HostConnection, deliver: Deliver) -> None:
        super().__init__(database, site, log)
        self._connection = connection
        self._deliver = deliver
        self._exit_code: int | None = None
        self._lock = threading.Lock()

    @property
    def unreachable(self) -> str:
        return self._connection.lost

    @property
    def exit_code(self) -> int | None:
        return self._exit_code

    def listens_at(self) -> list[str]:
        return self.request("listens_at").results

    def hints(self) -> list[str]:
        return self.request("hints").results

    def prepare(self) -> None:
        self.request("prepare")

    def start_processes(self) -> None:
        self.request("start")

    def kill_processes(self, family: Family) -> None:
        self.request("kill")

    def send_stop_signal(self) -> bool:
        return bool(self.request("send_stop_signal").results)

    def pause_processes(self) -> None:
        self.request("pause")

    def settle(self) -> None:
        """Also fetch the rest of its output, which may end with a report."""
        response = self.request("pause")
        while len(response.log) == host.MAX_LOG_CHUNK_BYTES:
            response = self.request("poll")

    def resume_processes(self) -> None:
        self.request("resume")

    def watch(self, call: Caller, on_change: OnChange, clock: RunClock, interval: Callable[[], float]) -> None:
        super().watch(call, on_change, clock, interval)
        clock.spawn(lambda: self._poll_host(on_change))

    def close(self) -> None:
        super().close()
        self.kill()
        with self._lock:
            self._connection.close()

    def _poll_host(self, on_change: OnChange) -> None:
        while not self.closed.wait(2 * POLL_INTERVAL_SECONDS):
            if self.request("poll").is_log_too_long:
                self.error = LogLimitError(self.name, quota(LOG_QUOTA))
                on_change(self.error)
                return

    def request(self, verb: LinkRequest | str) -> HostResponse:
        """Call a method of the host's server, or change a link. "poll" only fetches its output and status."""
        with self._lock:
            response = latest = self._exchange(verb)
            while latest.has_more:  # The assertions did not fit in one response.
                latest = self._exchange("poll")
        if response.problems:
            raise ContractError(f"{self.name} on {self._connection.agent.host}: {response.problems[0]}")
        return response

    def _exchange(self, verb: LinkRequest | str) -> HostResponse:
        """Send one request, and process the log output, assertions and exit code that every response carries."""
        response = self._connection.request(verb)
        if response.log:
            with self.log.open("ab") as log:
                log.write(response.log)
        for chunk in response.assertions:
            self._deliver(chunk)
        self._exit_code = response.exit_code
        return response
