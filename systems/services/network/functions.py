"""Stand-ins for Python's network functions and selectors."""

import os
import select
import selectors
import socket
import ssl
from types import ModuleType
from typing import Any, Final

from ..machine.machine import Machine
from ..machine.refusal import refuse, refused
from . import selector
from .endpoints import NUMBERS, WINDOW, Stream
from .names import look_up, node_at
from .sockets import Socket
from .tls import wrap_bio


def _pair(machine: Machine, family: int | None = None, type: int = socket.SOCK_STREAM, proto: int = 0) -> Any:
    """As `socket.socketpair`."""
    if type != socket.SOCK_STREAM:
        raise refuse("a socket pair for datagrams", "use a pair of streams, or bind two sockets")
    network = machine.network
    ends = Stream(network), Stream(network)
    network.pair(*ends, unix=True)
    return tuple(Socket(family or socket.AF_UNIX, type, proto, network.file(end)) for end in ends)


def _as_selector(machine: Machine, new: Any) -> None:
    """As the constructors of Python's selectors."""
    new.__class__ = selector.Selector
    new.__init__()


def _send_file(machine: Machine, target: int, source: int, offset: int, count: int) -> int:
    """As `os.sendfile`."""
    if target < NUMBERS:
        return SEND_FILE(target, source, offset, count)
    return os.write(target, os.pread(source, min(count, WINDOW), offset))


def _host(machine: Machine, host: str) -> tuple[str, list[str], list[str]]:
    """As `socket.gethostbyaddr`."""
    return node_at(machine, host), [], [socket.gethostbyname(host)]


SEND_FILE: Final = os.sendfile

FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    os: {"sendfile": _send_file},
    select: {
        "select": selector.select,
        "poll": lambda machine: selector.Poll(),
    },
    socket: {
        "getaddrinfo": look_up,
        "gethostbyname": lambda machine, host: look_up(machine, host, 0)[0][4][0],
        "gethostbyname_ex": _host,
        "gethostbyaddr": _host,
        "getnameinfo": lambda machine, address, flags: (address[0], str(address[1])),
        "getfqdn": lambda machine, name="": name or machine.name,
        "socketpair": _pair,
        "dup": lambda machine, number: machine.network.file(machine.network.behind(number)),
        "close": lambda machine, number: machine.network.close(number),
    },
}

METHODS: Final[dict[tuple[Any, str], Any]] = {
    **({(select.epoll, "register"): refused("select.epoll", "use `selectors`")} if hasattr(select, "epoll") else {}),
    (ssl.SSLContext, "wrap_bio"): wrap_bio,
    (ssl.SSLContext, "wrap_socket"): refused("SSLContext.wrap_socket", "use the `ssl` of asyncio's streams"),
    **{
        (next(kind for kind in each.__mro__ if "__init__" in vars(kind)), "__init__"): _as_selector
        for name in ("SelectSelector", "PollSelector", "EpollSelector", "DevpollSelector", "KqueueSelector")
        if (each := getattr(selectors, name, None)) is not None
    },
}
