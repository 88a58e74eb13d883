"""Executes one client's operations through an adapter's connection, and converts errors into outcomes.

    the adapter raises    meaning               outcome    the connection is
    Refused               it had no effect      "fail"     kept
    Unreachable           it was never sent     "fail"     closed
    Unknown, OSError      it may take effect    "info"     closed, unless the driver reconnects by itself

The session also works out which server handled each operation, for reports.
"""

import socket
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple, Protocol, cast

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome, Value
from splitbrain.support.units import SECOND
from splitbrain.systems.database import (
    Adapter,
    ClientExited,
    Clock,
    Connection,
    Dial,
    ProgramAborted,
    Refused,
    Site,
    Unknown,
    Unreachable,
    close_connection,
    outcome_of,
)
from splitbrain.systems.large_values import small_value, with_large_values
from splitbrain.systems.stores.exchange import Exchange
lazy from splitbrain.systems.stores.client import StoreClient

from ...file_limit import out_of_files

RECONNECT_DELAY_SECONDS: Final = 0.05
"""Seconds that a client sleeps after failing to reach a server, so that it does not use up the run's operations."""
SHARES_MEMORY_ADVICE: Final = (
    "clients run in separate processes; to run them in Splitbrain's process, set `shares_memory = True` in the adapter"
)

type Result = tuple[Outcome, Value, str | None]
"""The outcome of an operation, its output and its error."""


class ProgramExited(NamedTuple):
    """The program of a `Process` client has ended during the open operation."""

    description: str


class Connector(Protocol):
    """An `Adapter`, or the client of a cluster that already runs."""

    def connect(self, site: Site) -> Connection: ...


class Session:
    """One client's connection, opened on demand. The caller first sets `site`, the server's address and settings.

    `sends_to` is called with the server's name just before an operation is sent. After `execute`, `server` names the
    server that handled it ("" if unknown), and `span` has its start and end on the monotonic clock, in nanoseconds.
    """

    def __init__(
        self, connector: Connector, database: Adapter, sends_to: Callable[[str], None], clock: Clock = time
    ) -> None:
        self.site: Site | None = None
        self.server = ""
        self.span = (0, 0)
        self.exchanges: tuple[Exchange, ...] = ()
        """The raw requests and responses of the last operation, if the client is that of a declared store."""
        self.client_exit = ""
        """How the client's program ended during the last operation, if it did."""
        self.has_aborted = False
        """Whether the last operation ended because the client killed its program."""
        self.is_busy = False
        """Whether an operation is in progress."""
        self._connector = connector
        self._database = database
        self._sends_to = sends_to
        self._clock = clock
        self._connection: Connection | None = None
        self._dialled: set[str] = set()
        """The servers that the connection has reached by `site.connect`."""
        self._last_request_seconds = 0.0

    def execute(self, op: Invocation) -> Result:
        """Execute an operation. Adapter errors that do not map to an outcome propagate."""
        self.is_busy = True
        self.client_exit = ""
        self.has_aborted = False
        self.exchanges = ()
        try:
            return self._execute(op)
        finally:
            self.is_busy = False

    def renew(self) -> None:
        """Use a new connection for the next operation, unless the driver takes care of that."""
        if not self.reconnects:
            self.disconnect()

    def disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            try:
                close_connection(connection)
            except Exception as error:
                self._translate_error(error)

    @property
    def reconnects(self) -> bool:
        """Whether the driver reconnects or fails over by itself. Its server is then not known in advance."""
        return bool(getattr(self._connection, "reconnects", False))

    def _execute(self, op: Invocation) -> Result:
        monotonic_ns, sleep = self._clock.monotonic_ns, self._clock.sleep
        now = monotonic_ns() / SECOND
        previous_request_at = self._last_request_seconds
        self._last_request_seconds = now
        if (
            now - previous_request_at > self._database.longest_silence
        ):  # The server may have closed the idle connection.
            self.renew()

        started = monotonic_ns()
        try:
            if self._connection is None:
                self._connection = self._connect()
            connection = self._connection
        except Exception as error:
            reason = self._translate_error(error)
            self.server = self._server()
            self.span = (started, monotonic_ns())
            sleep(RECONNECT_DELAY_SECONDS)
            return "fail", None, f"no connection: {_error_text(reason)}"
        self.server = "" if self.reconnects else self._server()
        self._sends_to(self.server)
        started = monotonic_ns()
        try:
            output = self._invoke(connection, op)
        except Exception as error:
            self.span = started, monotonic_ns()
            return self._handle_failure(op, self._translate_error(error))
        self.span = (started, monotonic_ns())
        self.server = self._server()
        return "ok", output, None

    def _handle_failure(self, op: Invocation, reason: Exception) -> Result:
        """Return the result of an operation that raised an error, and drop the connection if it cannot be reused."""
        if not self.reconnects:
            self.server = self._server()
            if not isinstance(reason, Refused):  # A late response could be mistaken for that of the next operation.
                self.disconnect()
        self.has_aborted = isinstance(reason, ProgramAborted)
        if isinstance(reason, ClientExited):
            self.client_exit = str(reason)
        if isinstance(reason, Unreachable):
            self.disconnect()
            self._clock.sleep(RECONNECT_DELAY_SECONDS)
        return outcome_of(op, reason), None, _error_text(reason)

    def _invoke(self, connection: Connection, op: Invocation) -> Value:
        assert self.site is not None
        try:
            if self.site.has_large_values:  # The database gets long strings, while the history keeps the numbers.
                return small_value(connection.invoke(with_large_values(op)))
            return connection.invoke(op)
        finally:
            self.exchanges = tuple(getattr(connection, "store_exchanges", ()))

    def _connect(self) -> Connection:
        """Connect, wrapping `site.dial`, the function that opens sockets, to record which servers it reaches."""
        assert self.site is not None
        self._dialled = set()
        connection = self._connector.connect(replace(self.site, dial=partial(self._dial, self.site.dial)))
        if self._database._is_store:
            cast("StoreClient", connection).sleep = self._clock.sleep
        return connection

    def _dial(self, dial: Dial, address: str, port: int, timeout: float) -> socket.socket:
        self._dialled.add(self._server_named((address, port)))
        return dial(address, port, timeout)

    def _translate_error(self, error: Exception) -> Exception:
        """Translate an error to Refused, Unknown or OSError. Re-raise other errors, and descriptor exhaustion."""
        if isinstance(error, AttributeError) and error.obj is self._database and not self._database.shares_memory:
            raise ContractError(f"{error}: {SHARES_MEMORY_ADVICE}") from error
        reason = self._database.translated(error)
        if out_of_files(error) or not isinstance(reason, Refused | Unknown | OSError):
            raise error
        return reason

    def _server(self) -> str:
        """Return the server that the driver names, or else the only one that it can have used, or else ""."""
        if responder := getattr(self._connection, "answered_by", ""):
            return self._server_named(responder)
        return next(iter(self._dialled)) if len(self._dialled) == 1 and not self.reconnects else ""

    def _server_named(self, identifier: object) -> str:
        """The server with this name, address, `address:port` or (address, port); "" if there is not exactly one."""
        assert self.site is not None
        text = ":".join(map(str, identifier)) if isinstance(identifier, tuple | list) else str(identifier)
        addresses, ports = self.site.addresses, self.site.ports
        if text in addresses:
            return text

        host, _, port = text.rpartition(":")
        for name, own in self.site.localhost_ports.items():  # Servers that share localhost differ only by port.
            if port in map(str, own):
                return name

        matches = [
            name
            for name, address in addresses.items()
            if address == text or (address == host.strip("[]") and str(ports.get(name, port)) == port)
        ]
        return matches[0] if len(matches) == 1 else ""


def _error_text(error: BaseException) -> str:
    return str(error) or type(error).__name__
