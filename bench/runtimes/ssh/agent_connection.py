"""The bench's side of an agent (agent.py): one host, one connection, JSON Lines.

The agent starts servers on its host. All their traffic with the bench shares this connection, and a *line* is the
socket-like object for one server's part. A reader thread passes incoming messages to the lines and to waiting requests.
"""

import base64
import io
import json
import queue
import secrets
import shlex
import socket
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any, Final

import msgspec
import paramiko

from splitbrain.errors import UsageError
from splitbrain.systems.database import dial

from ...definition.hosts import Host, Remote
from ..bundle import Bundle
from ..processes.networks.channel import HostLostError, InvalidFrameError
from . import agent
from .server_connection import ServerConnection
from .ssh import CONNECT_TIMEOUT_SECONDS, connect
from .tunnel import tunnel
from .upload import Upload

RESPONSE_TIMEOUT_SECONDS: Final = 30.0
"""The timeout for an agent's startup and for each response, in seconds."""
IDLE_TIMEOUT_SECONDS: Final = 10.0
"""A host counts as lost after this many seconds without a message from its agent."""
HEARTBEAT_SECONDS: Final = 2.0
"""Seconds between heartbeats."""
HEARTBEAT_REQUEST: Final = -1
"""The request number of heartbeats, whose responses are ignored."""
MAX_READ_BYTES: Final = 1 << 16
MESSAGE_LIMIT_BYTES: Final = 1 << 20
"""The limit on the length of an agent's message, in bytes."""
DIRECTORY_PREFIX: Final = "/tmp/splitbrain-agent-"
LOGIN_OUTPUT: Final = (
    "its shell prints text at login, which corrupts the connection: "
    "make ~/.bashrc and the other startup files there print only in interactive shells"
)


class AgentMessage(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A message from an agent.

    The greeting has `pid` and the SSH `address` and `port`, or a missing requirement in `lacks`. Later messages hold
    the result `value` of request `n`, or the output `data` or exit `code` of the process `id`.
    """

    pid: int = 0
    address: str = ""
    port: int = 0
    lacks: str = ""
    n: int | None = None
    value: Any = None
    id: str = ""
    data: bytes | None = None
    code: int | None = None


_DECODER: Final = msgspec.json.Decoder(AgentMessage)


class RemoteAgent:
    """Uploads the agent and its code to a host, starts it, and sends it requests.

    `lost` is "" while the agent is reachable, and the reason afterwards. It counts as lost after `idle_timeout` seconds
    without a message. Raises UsageError if it cannot be started.
    """

    def __init__(self, host: Host, remote: Remote, upload: Upload) -> None:
        self.host = host
        self.project = "."
        """The working directory in the unpacked bundle, relative to the agent's own."""
        self.lost = ""
        self.idle_timeout = IDLE_TIMEOUT_SECONDS
        self._lines: dict[str, ServerConnection] = {}
        self._codes: dict[str, int] = {}
        self._responses: dict[int, queue.Queue[Any]] = {}
        self._numbers = count()
        self._lock = threading.Lock()
        self._closing = threading.Event()
        self._client = connect(host, remote)
        try:
            transport = self._transport = self._client.get_transport()
            assert transport is not None
            self.address = self.local_address = ""
            """The host's address and this machine's, if SSH reaches the host directly."""
            if isinstance(transport.sock, socket.socket) and self._client.proxy is None:
                self.address = transport.sock.getpeername()[0]
                self.local_address = transport.sock.getsockname()[0]
            self.directory = DIRECTORY_PREFIX + secrets.token_hex(8)
            self._upload(upload.installed)
            self._channel = transport.open_session(timeout=CONNECT_TIMEOUT_SECONDS)
            self._channel.settimeout(RESPONSE_TIMEOUT_SECONDS)
            self._arrived = bytearray()
            with self._deadline():
                self._channel.exec_command(f"exec {_quote_path(remote.python)} {self.directory}/agent.py")
                self.greeting = self._receive_greeting(remote)
        except paramiko.SFTPError, InvalidFrameError:  # The text precedes the first message of SFTP or the agent.
            self._client.close()
            raise UsageError(f"{host}: {LOGIN_OUTPUT}") from None
        except (OSError, EOFError, paramiko.SSHException) as error:
            self._client.close()
            raise UsageError(f"{host}: the agent cannot be started: {str(error) or type(error).__name__}") from None
        except BaseException:
            self._client.close()
            raise

        self._last_message_at = time.monotonic()
        self._threads = [threading.Thread(target=task, daemon=True) for task in (self._read, self._send_heartbeats)]
        for thread in self._threads:
            thread.start()

        try:
            self.clock_offset = self._measure_clock_offset()
            if upload.bundle.manifest.files:
                self._install(upload.bundle)
        except HostLostError as error:
            self.close()
            raise UsageError(str(error)) from None

    @property
    def listen_address(self) -> str:
        """The address at which the host accepted the SSH connection, as the host itself sees it.

        It is the loopback address if the connection did not arrive over a network.
        """
        return self.greeting.address or self.address or "127.0.0.1"

    @property
    def pid(self) -> int:
        """The agent's pid on its host."""
        return self.greeting.pid

    def dial(self, port: int, timeout: float) -> socket.socket:
        """Connect to a port of the host; through SSH if it is behind a proxy or a translated address."""
        if self.address == self.listen_address:
            return dial(self.address, port, timeout)
        assert self._transport is not None
        return tunnel(self._transport, self.listen_address, port, timeout)

    def find_direct_route(self) -> None:
        """Find the addresses of a host that SSH reaches through another. Raises OSError if there is no direct route."""
        if not self.address:
            with dial(self.listen_address, self.greeting.port, CONNECT_TIMEOUT_SECONDS) as end:
                self.address = self.listen_address
                self.local_address = end.getsockname()[0]

    def request(self, verb: str, kind: Any = Any, **more: object) -> Any:
        """Send a request, and return its response as the type `kind`.

        Raises HostLostError if the host is lost or the response is invalid.
        """
        number = next(self._numbers)
        responses = self._responses[number] = queue.Queue()
        try:
            self.send(verb, n=number, **more)
            if self.lost:
                raise HostLostError(self.lost)
            value = responses.get(timeout=RESPONSE_TIMEOUT_SECONDS)
        except queue.Empty:
            self._mark_lost(f"no response for {RESPONSE_TIMEOUT_SECONDS:g} s")
            raise HostLostError(self.lost) from None
        finally:
            del self._responses[number]
        if value is self:  # The sentinel for a lost connection.
            raise HostLostError(self.lost)

        try:
            return msgspec.convert(value, kind)
        except msgspec.ValidationError as error:
            self._mark_lost(f"invalid response from the agent: {error}")
            raise HostLostError(self.lost) from None

    def send(self, verb: str, **more: object) -> None:
        """Send a command without waiting for a response. Does nothing if the host is lost."""
        if not self.lost:
            data = json.dumps({"do": verb, **more}).encode() + b"\n"
            try:
                with self._lock:
                    self._channel.sendall(data)
            except (OSError, EOFError, paramiko.SSHException) as error:
                self._mark_lost(str(error) or "the connection was closed")

    def line(self, name: str) -> ServerConnection:
        """The line to a process that is about to be started under this name."""
        line = self._lines[name] = ServerConnection(
            lambda data: self.send("data", id=name, data=base64.b64encode(data).decode())
        )
        return line

    def exit_code(self, name: str) -> int | None:
        """The code that a process has ended with."""
        return self._codes.get(name)

    def fetch(self, logs: Mapping[str, Path]) -> None:
        """Copy logs from the host, skipping missing ones. Raises HostLostError if the transfer fails."""
        if self.lost:
            raise HostLostError(self.lost)
        try:
            with self._open_sftp() as files:
                for name, path in logs.items():
                    with suppress(FileNotFoundError):
                        files.get(f"{self.directory}/logs/{name}", str(path))
        except (OSError, EOFError, paramiko.SSHException) as error:
            raise HostLostError(self.lost or f"its logs cannot be copied: {error}") from None

    def close(self) -> None:
        """End the agent, and with it all that it has started, and wait until it has removed its directory."""
        if not self.lost:
            with suppress(OSError, EOFError, paramiko.SSHException):
                self._channel.shutdown_write()
                self._threads[0].join(RESPONSE_TIMEOUT_SECONDS)  # The reader ends when the agent exits.
        self._closing.set()
        self._client.close()
        for thread in (*self._threads, self._transport):
            if thread is not None:
                thread.join(RESPONSE_TIMEOUT_SECONDS)

    @contextmanager
    def _deadline(self) -> Iterator[None]:
        """Disconnect and raise TimeoutError if the block takes too long. Paramiko's requests have no timeout."""
        reason = f"no response for {RESPONSE_TIMEOUT_SECONDS:g} s"
        timer = threading.Timer(RESPONSE_TIMEOUT_SECONDS, self._mark_lost, [reason])
        expires = time.monotonic() + RESPONSE_TIMEOUT_SECONDS
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()
            if time.monotonic() >= expires:
                raise TimeoutError(reason)

    def _open_sftp(self) -> paramiko.SFTPClient:
        with self._deadline():
            files = self._client.open_sftp()
        channel = files.get_channel()
        assert channel is not None
        channel.settimeout(RESPONSE_TIMEOUT_SECONDS)
        return files

    def _upload(self, archive: bytes) -> None:
        with self._open_sftp() as files:
            files.mkdir(self.directory, 0o700)
            for name, data in (("agent.py", Path(agent.__file__).read_bytes()), (agent.ARCHIVE, archive)):
                with files.open(f"{self.directory}/{name}", "wb") as file:
                    file.set_pipelined(True)
                    file.write(data)

    def _install(self, bundle: Bundle) -> None:
        """Have the agent unpack the bundle. It is sent only if the host has no intact copy. Raises HostLostError."""
        manifest = bundle.manifest
        arguments = {
            "digest": bundle.digest,
            "directory": manifest.working_directory,
            "import_path": manifest.import_path,
        }
        self.idle_timeout = RESPONSE_TIMEOUT_SECONDS  # The agent is silent while it unpacks.
        # The response is True, False if the host has no intact copy, or {"error": reason}.
        response = self.request("unpack", bool | dict[str, str], **arguments)
        if response is False:
            try:
                with self._open_sftp() as files:
                    files.putfo(io.BytesIO(bundle.archive), f"{self.directory}/{agent.BUNDLE_ARCHIVE}")
            except (OSError, EOFError, paramiko.SSHException) as error:
                raise HostLostError(f"{self.host}: the bundle cannot be uploaded: {error}") from None
            response = self.request("unpack", bool | dict[str, str], **arguments)
        if response is not True:
            reason = response.get("error") if response else "it was corrupted in transit"
            raise HostLostError(f"{self.host}: the bundle cannot be unpacked: {reason}")
        self.idle_timeout = IDLE_TIMEOUT_SECONDS
        self.project = f"{agent.BUNDLE}/{manifest.working_directory}"

    def _receive_greeting(self, remote: Remote) -> AgentMessage:
        """Wait for the agent's first message. Raises UsageError if it cannot run, or InvalidFrameError."""
        messages: list[AgentMessage] | None = []
        while messages is not None and not messages:
            messages = self._receive_messages()
        if messages is None:
            reason = self._last_error_line() or f"it exited with code {self._channel.recv_exit_status()}"
            self._remove()
            raise UsageError(f"{self.host}: {remote.python} does not run: {reason}: see --remote-python")
        if messages[0].lacks:
            raise UsageError(f"{self.host}: {messages[0].lacks}")
        return messages[0]

    def _last_error_line(self) -> str:
        """Return the last line of the agent's stderr, or "". Its output must have ended."""
        lines = self._channel.recv_stderr(MAX_READ_BYTES).decode(errors="replace").strip().splitlines()
        return lines[-1] if lines else ""

    def _remove(self) -> None:
        """Remove the upload, unless the agent ran long enough to do so."""
        with self._open_sftp() as files, suppress(FileNotFoundError):
            for name in ("agent.py", agent.ARCHIVE):
                files.remove(f"{self.directory}/{name}")
            files.rmdir(self.directory)

    def _measure_clock_offset(self) -> int:
        """Estimate how far the host's monotonic clock is ahead (nanoseconds), from the fastest of ten round trips."""
        samples = []
        for _ in range(10):
            before = time.monotonic_ns()
            remote_time: int = self.request("clock", int)
            after = time.monotonic_ns()
            midpoint = (before + after) // 2
            samples.append((after - before, remote_time - midpoint))
        _, offset = min(samples)
        return offset

    # Threads

    def _read(self) -> None:
        """Dispatch the agent's messages until the connection ends."""
        reason = "the connection was closed"
        while not self.lost:
            try:
                messages = self._receive_messages()
            except (OSError, EOFError, InvalidFrameError) as error:
                reason = str(error) or reason
                break
            if messages is None:
                if error_line := self._last_error_line():
                    reason += f", and the agent's last output was: {error_line}"
                break
            self._last_message_at = time.monotonic()
            for message in messages:
                self._dispatch(message)
        self._mark_lost(reason)

    def _receive_messages(self) -> list[AgentMessage] | None:
        """Wait for data, and return the complete messages; None at EOF. Raises InvalidFrameError for invalid output."""
        data = self._channel.recv(MAX_READ_BYTES)
        if not data:
            return None
        self._arrived += data
        *lines, rest = self._arrived.split(b"\n")
        self._arrived = bytearray(rest)
        try:
            if len(rest) >= MESSAGE_LIMIT_BYTES:
                raise InvalidFrameError(f"received a line of more than {MESSAGE_LIMIT_BYTES:,} bytes")
            return [_DECODER.decode(line) for line in lines]
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise InvalidFrameError(f"unexpected output instead of an agent message: {error}") from None

    def _dispatch(self, message: AgentMessage) -> None:
        if message.n is not None:
            if message.n in self._responses:
                self._responses[message.n].put(message.value)
        elif message.data is not None:
            if message.id in self._lines:
                self._lines[message.id].put(message.data)
        elif message.code is not None:
            self._codes[message.id] = message.code
            if message.id in self._lines:
                self._lines.pop(message.id).put(b"")

    def _send_heartbeats(self) -> None:
        """Send heartbeats, so that each side notices when the other is gone."""
        while not self._closing.wait(HEARTBEAT_SECONDS) and not self.lost:
            self.send("clock", n=HEARTBEAT_REQUEST)
            if time.monotonic() - self._last_message_at > self.idle_timeout:
                self._mark_lost(f"no contact for {self.idle_timeout:g} s")

    def _mark_lost(self, reason: str) -> None:
        self.lost = self.lost or f"{self.host}: {reason}"
        self._closing.set()
        for name in list(self._lines):
            if (line := self._lines.pop(name, None)) is not None:
                line.put(b"")
        for responses in list(self._responses.values()):
            responses.put(self)
        self._client.close()


def _quote_path(path: str) -> str:
    """Quote a path for the host's shell, which still expands a leading `~/`."""
    return f"~/{shlex.quote(path[2:])}" if path.startswith("~/") else shlex.quote(path)
