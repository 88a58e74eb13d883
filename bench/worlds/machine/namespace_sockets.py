"""Makes client libraries that open their own sockets connect from the network namespace of their client.

The address of a server is valid only inside its network of namespaces. Outside, the same address may belong to another
machine. An HTTP library, for example, gets only the address. So when a thread of a run connects a socket to a server,
the socket is replaced by one in the namespace of that thread's node.
"""

import os
import socket
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from errno import EHOSTUNREACH
from typing import Any, Final


@dataclass(frozen=True)
class Inside:
    """Where a node is: `make` makes a socket there, of the type that it is given, for TCP or for UDP. `servers` are the
    addresses that mean nothing elsewhere."""

    make: Callable[[int], socket.socket]
    servers: tuple[str, ...]


class _Thread(threading.local):
    """Whether the socket that this thread connects is in the right network already."""

    dials = False


_inside: Final = ContextVar[Inside | None]("inside", default=None)
"""Where the running code is, None if it is in no network. Threads that copy the context are there too."""
_thread: Final = _Thread()
_servers: Final[Counter[str]] = Counter()
"""For each address of a server, how many threads are in its network."""
_NEW: Final = socket.socket.__init__
_MAPPED: Final = "::ffff:"
"""The prefix of an IPv4 address in the form of IPv6."""
_lock: Final = threading.Lock()


@contextmanager
def being(inside: Inside) -> Iterator[None]:
    """Have this thread ask from where a node is: what it connects to a server starts in that node's network."""
    before = _inside.set(inside)
    _guard(inside.servers, 1)
    try:
        yield
    finally:
        _guard(inside.servers, -1)
        _inside.reset(before)


@contextmanager
def dialling() -> Iterator[None]:
    """Let this thread connect a socket as it is: it was made in the right network already."""
    _thread.dials = True
    try:
        yield
    finally:
        _thread.dials = False


def _guard(servers: tuple[str, ...], more: int) -> None:
    """Python's sockets ask here before they connect, as long as there are any such servers."""
    with _lock:
        before = bool(_servers)
        for server in servers:
            _servers[server] += more
            if not _servers[server]:
                del _servers[server]
        kind: Any = socket.socket
        if _servers and not before:
            kind.connect, kind.connect_ex, kind.__init__ = _connect, _connect_ex, _new
            kind.sendto, kind.sendmsg = _sendto, _sendmsg
        elif before and not _servers:
            del kind.connect, kind.connect_ex, kind.sendto, kind.sendmsg
            kind.__init__ = _NEW


def _new(end: socket.socket, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
    """A UDP socket can send without connecting, so it is made in the thread's network from the start."""
    inside = _inside.get()
    is_new_udp = fileno is None and family in (-1, socket.AF_INET) and type == socket.SOCK_DGRAM
    if inside and inside.servers and is_new_udp and not _thread.dials:
        with dialling():  # because `make` may create a socket itself
            fileno = inside.make(type).detach()
    _NEW(end, family, type, proto, fileno)


def _connect(end: socket.socket, address: Any) -> None:
    _move(end, address)
    super(socket.socket, end).connect(address)


def _connect_ex(end: socket.socket, address: Any) -> int:
    _move(end, address)
    return super(socket.socket, end).connect_ex(address)


def _sendto(end: socket.socket, *arguments: Any) -> int:
    _refuse_ipv6(arguments[-1] if arguments else None)
    return super(socket.socket, end).sendto(*arguments)


def _sendmsg(end: socket.socket, *arguments: Any) -> int:
    _refuse_ipv6(arguments[3] if len(arguments) > 3 else None)
    return super(socket.socket, end).sendmsg(*arguments)


def _refuse_ipv6(address: Any) -> None:
    """Raises OSError for the address of a server in the form of IPv6. Such a socket is not in the client's network."""
    host = str(address[0]).lower() if isinstance(address, tuple) and address else ""
    if host.startswith(_MAPPED) and host.removeprefix(_MAPPED) in _servers:
        what = "clients reach servers in namespaces by IPv4 only: use a socket of AF_INET, or --network loopback"
        raise OSError(EHOSTUNREACH, what, host)


def _move(end: socket.socket, address: Any) -> None:
    """Put a socket that is to be connected to a server where this thread is. Raises OSError if that is nowhere."""
    _refuse_ipv6(address)
    if _thread.dials or not isinstance(address, tuple) or address[0] not in _servers:
        return
    inside = _inside.get()
    if inside is None or end.type not in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        what = "only the thread of a client gets there, by TCP or UDP: use site.connect(port), or --network loopback"
        raise OSError(EHOSTUNREACH, what, f"{address[0]}:{address[1]}")
    with dialling(), inside.make(end.type) as made:
        made.settimeout(end.gettimeout())
        os.dup2(made.fileno(), end.fileno(), inheritable=False)
