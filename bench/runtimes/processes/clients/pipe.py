"""The message pipe between the main process and a worker."""

from os import read
from struct import Struct
from typing import Any, Final, Protocol

HEADER: Final = Struct("!i")
"""The size of a message, as `multiprocessing.connection` sends it."""


class MessagePipe(Protocol):
    """The part of `multiprocessing.connection.Connection` that the bench uses."""

    @property
    def closed(self) -> bool: ...
    def fileno(self) -> int: ...
    def send(self, message: Any, /) -> None: ...
    def send_bytes(self, data: bytes, /) -> None: ...
    def poll(self, timeout: float, /) -> bool:
        """Wait up to `timeout` seconds, and return whether a message or the end of the stream has arrived."""

    def recv(self) -> Any:
        """The next message. Raises EOFError if the worker has ended."""

    def close(self) -> None: ...


class LineReader:
    """Reads a short message with one system call. `Connection` makes two, and under the tracer each is a stop."""

    def __init__(self, descriptor: int) -> None:
        self.unread = bytearray()
        """The bytes that have come after the last message. A poll of the descriptor does not show them."""
        self._descriptor = descriptor

    def next(self) -> bytes:
        """Wait for the next message. Raises EOFError at the end of the line."""
        while (message := take_message(self.unread)) is None:
            # Leftover bytes suggest a long message, so read more at once.
            data = read(self._descriptor, 1 << 20 if self.unread else 1 << 12)
            if not data:
                raise EOFError
            self.unread += data
        return message


def take_message(unread: bytearray) -> bytes | None:
    """Remove the first message, if it is complete."""
    if len(unread) < HEADER.size:
        return None
    end = HEADER.size + HEADER.unpack_from(unread)[0]
    if end > len(unread):
        return None
    message = bytes(unread[HEADER.size : end])
    del unread[:end]
    return message
