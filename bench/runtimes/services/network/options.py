"""Socket options. All are stored, and a few have an effect, such as SO_REUSEADDR, SO_LINGER and SO_RCVTIMEO."""

import os
import socket
import struct
from socket import SOL_SOCKET
from typing import Any, Final

from .endpoints import Endpoint, Stream

BUFFER_BYTES: Final = 212_992
"""The size that a socket reports for its buffers."""
ESTABLISHED, CLOSE = 1, 7
"""States of a connection in TCP_INFO."""

READ_ONLY_OPTIONS: Final[dict[tuple[int, int], Any]] = {
    (SOL_SOCKET, socket.SO_ERROR): lambda end: end.take_error(),
    (SOL_SOCKET, socket.SO_TYPE): lambda end: end.kind,
    (SOL_SOCKET, socket.SO_DOMAIN): lambda end: end.family,
    (SOL_SOCKET, socket.SO_ACCEPTCONN): lambda end: isinstance(end, Stream) and end.accept_queue is not None,
    (SOL_SOCKET, socket.SO_PEERCRED): lambda end: struct.pack("3i", os.getpid(), os.getuid(), os.getgid()),
    (socket.IPPROTO_TCP, socket.TCP_INFO): lambda end: bytes([ESTABLISHED if end.is_connected else CLOSE]),
}
"""The options that cannot be set."""
DEFAULTS: Final = {(SOL_SOCKET, socket.SO_RCVBUF): BUFFER_BYTES, (SOL_SOCKET, socket.SO_SNDBUF): BUFFER_BYTES}


def set_option(end: Endpoint, level: int, name: int, value: Any) -> None:
    """As `setsockopt`."""
    end.options[level, name] = _packed(value or 0)


def get_option(end: Endpoint, level: int, name: int, length: int) -> int | bytes:
    """As `getsockopt`."""
    key = level, name
    value = _packed(
        READ_ONLY_OPTIONS[key](end) if key in READ_ONLY_OPTIONS else end.options.get(key, DEFAULTS.get(key, 0))
    )
    # As in Python's `getsockopt`, the result is an int unless a length is passed.
    return value.ljust(length, b"\0")[:length] if length else struct.unpack_from("i", value.ljust(4, b"\0"))[0]


def _packed(value: Any) -> bytes:
    return struct.pack("i", value) if isinstance(value, int) else bytes(memoryview(value))
