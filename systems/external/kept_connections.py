"""Reuses the connections on which a worker polls servers, because connecting costs more than the query."""

from collections.abc import Callable
from typing import Any, Protocol

from ..database import Site, Unknown, closed_on_error


class _Closable(Protocol):
    def close(self) -> None: ...


_idle: dict[tuple[str, str, int], Any] = {}
"""This process's idle connections, by server name, address and port. They close when the worker exits."""


def query_on_cached_connection[C: _Closable, T](
    site: Site, port: int, connect: Callable[[], C], query: Callable[[C], T]
) -> T:
    """Return `query(connection)` on the cached connection to this port, or on a new one if it is missing or broken.

    `query` must have no side effects, because it may be retried. After an error the connection is closed, so that a
    late response is never read.
    """
    key = site.name, site.address, port

    def query_and_cache(connection: C) -> T:
        with closed_on_error(connection):
            response = query(connection)
        _idle[key] = connection
        return response

    if key in _idle:
        try:
            return query_and_cache(_idle.pop(key))
        except TimeoutError:  # The server is unresponsive, and a new connection would double the wait.
            raise
        except OSError, Unknown:  # The connection may date from before a restart of the server.
            pass
    return query_and_cache(connect())
