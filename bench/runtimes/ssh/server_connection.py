"""The local end of the connection to a remote server. A `Channel` uses it instead of a socket."""

import os
import select
import threading
from collections.abc import Callable


class ServerConnection:
    """A socket-like object. Outgoing data goes to `send`. The reader thread adds incoming data with `put`."""

    def __init__(self, send: Callable[[bytes], None]) -> None:
        self._send = send
        self._lock = threading.Lock()
        self._buffer = bytearray()
        self._ended = False
        self._event_fd = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        """Readable while there is data or the stream has ended, so that `select` works as for a socket."""

    def put(self, data: bytes) -> None:
        """Add incoming data, without blocking. Empty data marks the end of the stream."""
        with self._lock:
            self._ended = self._ended or not data
            self._buffer += data
            if self._event_fd >= 0:
                os.eventfd_write(self._event_fd, 1)

    def fileno(self) -> int:
        return self._event_fd

    def recv(self, size: int, /) -> bytes:
        """Wait for data and return all of it, regardless of `size`. Return b"" at the end of the stream."""
        select.select([self._event_fd], [], [])
        with self._lock:
            data = bytes(self._buffer)
            self._buffer.clear()
            if data or not self._ended:
                os.eventfd_read(self._event_fd)
            if data and self._ended:  # The next call must still report the end.
                os.eventfd_write(self._event_fd, 1)
            return data

    def sendall(self, data: bytes, /) -> None:
        self._send(data)

    def close(self) -> None:
        with self._lock:
            if self._event_fd >= 0:
                os.close(self._event_fd)
            self._event_fd = -1
