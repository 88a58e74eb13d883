"""Replacements for Python's network functions.

Inside a node, the entries of `FUNCTIONS` and `METHODS` replace the real ones. Each receives the node's machine, then
the usual arguments. `rejecting` makes a replacement that ends the run with advice.
"""

import os
import select
import socket
import ssl
from functools import partial
from multiprocessing.connection import Connection
from types import ModuleType
from typing import Any, Final

from ..machine.addresses import LOCAL_HOSTS
from ..machine.machine import Machine
from ..machine.unsupported import rejecting, unsupported_error
from .endpoints import DESCRIPTOR_BASE
from .names import look_up, node_at
from .polling import Poll, wait_for_files
from .sockets import Socket
from .tls import wrap_bio


def _pair(machine: Machine, family: int | None = None, type: int = socket.SOCK_STREAM, proto: int = 0) -> Any:
    """As `socket.socketpair`."""
    if type & 0xF != socket.SOCK_STREAM:  # The mask removes SOCK_NONBLOCK and SOCK_CLOEXEC.
        raise unsupported_error("a datagram socket pair", "use a stream socket pair, or bind two sockets")
    return tuple(Socket(-1, type, proto, machine.network.new_descriptor(end)) for end in machine.network.new_pair())


def _new_connection(machine: Machine, connection: Any, handle: int, *args: Any, **kwargs: Any) -> None:
    """The constructor of a `multiprocessing` connection. Its finalizer may run when this node does not."""
    NEW_CONNECTION(connection, handle, *args, **kwargs)
    if handle > DESCRIPTOR_BASE:  # A simulated descriptor.
        connection._close = partial(machine.network.close, handle)


def _host(machine: Machine, host: str) -> tuple[str, list[str], list[str]]:
    """As `socket.gethostbyaddr`."""
    return "localhost" if host in LOCAL_HOSTS else node_at(machine, host), [], [socket.gethostbyname(host)]


NEW_CONNECTION: Final = Connection.__init__

FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    os: {
        "eventfd": rejecting("os.eventfd", "use `os.pipe` or `socket.socketpair`"),
        "timerfd_create": rejecting("os.timerfd_create", "use the timers of asyncio or `threading`"),
        "dup2": rejecting("os.dup2", "file descriptors are shared by all nodes, so use `os.dup`"),
    },
    select: {"select": wait_for_files, "poll": Poll},
    socket: {
        "getaddrinfo": look_up,
        "gethostbyname": lambda machine, host: look_up(machine, host, 0)[0][4][0],  # The host of the first result.
        "gethostbyname_ex": _host,
        "gethostbyaddr": _host,
        "getnameinfo": lambda machine, address, flags: (address[0], str(address[1])),
        "getfqdn": lambda machine, name="": name or machine.name,
        "getdefaulttimeout": lambda machine: machine.network.default_timeout,
        "setdefaulttimeout": lambda machine, seconds: setattr(machine.network, "default_timeout", seconds),
        "socketpair": _pair,
        "dup": lambda machine, number: machine.network.new_descriptor(machine.network.endpoint_of(number)),
        "close": lambda machine, number: machine.network.close(number),
    },
}

METHODS: Final[dict[tuple[Any, str], Any]] = {
    (Connection, "__init__"): _new_connection,
    (ssl.SSLContext, "wrap_bio"): wrap_bio,
    (ssl.SSLContext, "wrap_socket"): rejecting("SSLContext.wrap_socket", "use the `ssl` argument of asyncio's streams"),
}
