"""Keeps the connection on which a worker looks at a server, because a new one costs more than the look itself."""

from collections.abc import Callable
from typing import Any, Protocol, TypeVar

from ..database import Site, Unknown, closed_on_error


class _Closable(Protocol):
    def close(self) -> None: ...


C = TypeVar("C", bound=_Closable)
T = TypeVar("T")

_idle: dict[tuple[str, str, int], Any] = {}
"""The connections of this process, by the server's name, address and port. They end with the worker."""


def ask_kept(site: Site, port: int, connect: Callable[[], C], ask: Callable[[C], T]) -> T:
    """`ask(connection)`, on the last connection to this port, or on a new one if the server has ended that.

    `ask` must change nothing, because it may be repeated. After an error the connection is closed, so that a late
    answer is never read.
    """
    place = site.name, site.address, port

    def ask_and_keep(connection: C) -> T:
        with closed_on_error(connection):
            answer = ask(connection)
        _idle[place] = connection
        return answer

    if place in _idle:
        try:
            return ask_and_keep(_idle.pop(place))
        except TimeoutError:
            raise
        except (OSError, Unknown):
            pass
    return ask_and_keep(connect())
