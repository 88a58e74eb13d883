"""A session with ZooKeeper through kazoo."""

import logging
import socket
from contextlib import suppress
from time import monotonic
from typing import Any, Final

from kazoo.client import KazooClient
from kazoo.handlers.threading import KazooTimeoutError, SequentialThreadingHandler

from ...database import Site, closed_on_error
from ..drivers import EARLIER, server_at

LOOK: Final = 0.02
"""Seconds between looks at a connection that has no session yet. kazoo tells nobody that the server has closed it."""


class Session:
    """Raises OSError if the server grants none. `server` is the address and port of its last connection.

    kazoo never repeats a request. Unless it is `strict`, it takes its session to another server when its own is gone,
    and sends there the requests that were made meanwhile.
    """

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        self._timeout = site.timeout if strict else EARLIER * site.timeout
        self._sockets = _Sockets(site, site.connect() if strict else None)
        login = f"{site.settings.get('user')}:{site.settings.get('password', '')}"
        self._driver = KazooClient(
            [each.endpoint for each in ((site,) if strict else site.servers())],
            handler=self._sockets,
            auth_data={("digest", login)} if "user" in site.settings else None,
            connection_retry={"max_tries": 1} if strict else None,
            logger=logging.Logger("kazoo", logging.CRITICAL),  # or it prints each broken connection
        )
        with closed_on_error(self):
            granted, deadline = self._driver.start_async(), monotonic() + self._timeout
            while not granted.wait(LOOK):
                if strict and self._sockets.last and self._sockets.last.fileno() < 0:
                    raise ConnectionRefusedError("the server grants no session")
                if monotonic() > deadline:
                    raise TimeoutError("timed out")

    @property
    def server(self) -> tuple[str, int]:
        return self._sockets.server

    def close(self) -> None:
        """End the connection at once, because kazoo would wait for the server. The session ends when it is silent."""
        self._sockets.end()
        self._driver.stop()
        self._driver.close()

    def ask(self, request: str, *arguments: object) -> Any:
        """The result of kazoo's method of this name. Raises its errors, and TimeoutError."""
        try:
            return getattr(self._driver, f"{request}_async")(*arguments).get(timeout=self._timeout)
        except KazooTimeoutError:
            raise TimeoutError("timed out") from None


class _Sockets(SequentialThreadingHandler):  # type: ignore[misc]
    """Gives kazoo its sockets from the site, which knows the user's TLS and the way to remote hosts.

    `first` was connected by the caller, who so gets the errors that kazoo would only log.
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
        if self._ended:
            self.end()
        return self.last

    def end(self) -> None:
        self._ended = True
        if self.last is not None:
            with suppress(OSError):  # it has ended already
                socket.socket.shutdown(self.last, socket.SHUT_RDWR)  # below TLS, which kazoo's thread may be in
