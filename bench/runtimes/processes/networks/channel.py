"""The connection between the bench and one of its servers. Each frame is a length followed by JSON.

The server may be on a machine that is not trusted, so frames are decoded only into known types of data.
"""

import select
import struct
from collections import deque
from typing import Any, Final, Protocol

import msgspec

_LENGTH: Final = struct.Struct(">I")
MAX_READ_BYTES: Final = 1 << 16
FRAME_LIMIT_BYTES: Final = 1 << 28
"""The exclusive limit on a frame's size, in bytes."""


class ClosedError(Exception):
    """The other end is gone."""


class HostLostError(Exception):
    """The machine at the other end is gone; the message says how that is known."""


class InvalidFrameError(Exception):
    """The other end sent an invalid frame."""


class SocketLike(Protocol):
    """The socket methods that a channel uses."""

    def fileno(self) -> int: ...
    def recv(self, size: int, /) -> bytes: ...
    def sendall(self, data: bytes, /) -> None: ...
    def close(self) -> None: ...


class Channel[T]:
    """One end of a channel. Incoming frames are decoded, in order, as `frame_type`."""

    def __init__(self, end: SocketLike, frame_type: Any) -> None:
        self._socket = end
        self._decoder: msgspec.json.Decoder[T] = msgspec.json.Decoder(frame_type)
        self._buffer = bytearray()
        self._frames: deque[T] = deque()

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, frame: msgspec.Struct) -> None:
        """Send a frame. Raises ClosedError if the other end is gone."""
        data = msgspec.json.encode(frame)
        try:
            self._socket.sendall(_LENGTH.pack(len(data)) + data)
        except OSError:
            raise ClosedError from None

    def receive(self) -> T:
        """Wait for the next frame. Raises ClosedError at EOF, and InvalidFrameError for invalid data."""
        while not self._frames:
            self._read()
        return self._frames.popleft()

    def poll(self, seconds: float = 0) -> bool:
        """Wait up to `seconds`, and return whether a frame is buffered or the socket is readable."""
        return bool(self._frames or select.select([self._socket], [], [], seconds)[0])

    def close(self) -> None:
        self._socket.close()

    def _read(self) -> None:
        try:
            data = self._socket.recv(MAX_READ_BYTES)
        except OSError:
            data = b""
        if not data:
            raise ClosedError

        buffer = self._buffer
        buffer += data
        while len(buffer) >= _LENGTH.size:
            length = _LENGTH.unpack_from(buffer)[0]
            if length >= FRAME_LIMIT_BYTES:
                raise InvalidFrameError(f"a frame of {length:,} bytes")
            end = _LENGTH.size + length
            if len(buffer) < end:
                break
            try:
                self._frames.append(self._decoder.decode(buffer[_LENGTH.size : end]))
            except (msgspec.MsgspecError, UnicodeDecodeError) as error:
                raise InvalidFrameError(str(error)) from None
            del buffer[:end]
