"""A session with ZooKeeper through kazoo."""

import logging
import socket
from contextlib import suppress
from time import monotonic
from typing import Any, Final

from kazoo.client import KazooClient
from kazoo.handlers.threading import KazooTimeoutError, SequentialThreadingHandler

from ...database import Site, closed_on_error
from ..drivers import DRIVER_TIMEOUT_FRACTION, server_at

POLL_INTERVAL_SECONDS: Final = 0.02
"""The polling interval in seconds while a session starts. kazoo does not report that the server disconnected."""


class Session:
    """A ZooKeeper session. Raises OSError if none is granted. `server` is the last connection's address and port.

    kazoo never retries a request. Unless the session is `strict`, kazoo moves it to another server after a disconnect,
    and sends the requests that were queued in the meantime.
    """

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        # A reconnecting driver must time out before the operation does, or the runner would close it.
        self._timeout = site.timeout if strict else DRIVER_TIMEOUT_FRACTION * site.timeout
        self._sockets = _Sockets(site, site.connect() if strict else None)
        login = f"{site.settings.get('user')}:{site.settings.get('password', '')}"
        self._driver = KazooClient(
            [site.endpoint] if strict else [server.endpoint for server in site.servers()],
            handler=self._sockets,
            auth_data={("digest", login)} if "user" in site.settings else None,
            connection_retry={"max_tries": 1} if strict else None,
            logger=logging.Logger("kazoo", logging.CRITICAL),  # Otherwise kazoo prints each broken connection.
        )
        with closed_on_error(self):
            granted = self._driver.start_async()
            deadline = monotonic() + self._timeout
            while not granted.wait(POLL_INTERVAL_SECONDS):
                # A negative descriptor means that kazoo has closed the socket, and a strict session tries only once.
                if strict and self._sockets.last and self._sockets.last.fileno() < 0:
                    raise ConnectionRefusedError("the server grants no session")
                if monotonic() > deadline:
                    raise TimeoutError("timed out")

    @property
    def server(self) -> tuple[str, int]:
        return self._sockets.server

    def close(self) -> None:
        """Disconnect immediately, because kazoo would wait for the server. The session then expires."""
        self._sockets.end()
        self._driver.stop()
        self._driver.close()

    def ask(self, request: str, *arguments: object) -> Any:
        """Call the kazoo method named `request`. Raises kazoo's errors or TimeoutError."""
        try:
            return getattr(self._driver, f"{request}_async")(*arguments).get(timeout=self._timeout)
        except KazooTimeoutError:
            raise TimeoutError("timed out") from None


class _Sockets(SequentialThreadingHandler):  # type: ignore[misc]
    """Makes kazoo connect through the site, which handles TLS and the route to remote hosts.

    The caller connects `first` itself, to see the connection errors that kazoo would only log.
    """

    def __init__(self, site: Site, first: socket.socket | None) -> None:
        super().__init__()
        self.last = self._first = first
        self.server = site.address, site.port
        self._site = site
        self._ended = False

    def create_connection(self, address: tuple[str, int], hostname: str, **_: object) -> socket.socket:
        first, self._first = self._first, None
        self.server = hostname, address[1]
        self.last = first or server_at(self._site, *self.server).connect()
        if self._ended:  # The session was closed while kazoo's thread was connecting.
            self.end()
        return self.last

    def end(self) -> None:
        self._ended = True
        if self.last is not None:
            with suppress(OSError):  # already closed
                # Bypass the TLS layer, which kazoo's thread may be using.
                socket.socket.shutdown(self.last, socket.SHUT_RDWR)
