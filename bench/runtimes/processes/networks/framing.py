"""Frames over TCP: four bytes of length, big-endian, and that many bytes.

The node that accepts a connection sends random bytes as a challenge. The first frame that comes back names the sender
and the receiver, and proves that the sender knows the secret of the run. Every later frame is a message. A wrong proof
ends the connection, and so does the length of a frame that is too long.

A message is lost if its receiver cannot be reached, or if another node now has the receiver's port.

Python nodes use this protocol in real mode. That first frame is called the *hello*.
"""

import asyncio
import hmac
import secrets
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec

from ...file_limit import out_of_files

LOOPBACK: Final = "127.0.0.1"
SocketAddress = tuple[str, int]
"""A node's address and port. Port 0 means that the node is not listening."""

CONNECT_TIMEOUT_SECONDS: Final = 0.5
"""The timeout of a connection attempt, in seconds. The attempt is then repeated."""
MESSAGE_LIMIT_BYTES: Final = 1 << 28
"""The exclusive limit on a message's size, in bytes."""
_CHALLENGE_BYTES: Final = 32
_HELLO_LIMIT_BYTES: Final = 1 << 16
CHALLENGE_TIMEOUT_SECONDS: Final = 2.0
"""Seconds to wait for the challenge on a new connection, before reconnecting."""
_TCP_RTO_MAX_MS: Final = 44  # The number of a Linux socket option, not a duration.
_LENGTH: Final = struct.Struct(">I")


class Incoming(asyncio.Protocol):
    """A connection to node `dst`. Each message is given to `deliver` with the name of the node that it is from."""

    def __init__(
        self, dst: str, deliver: Callable[[str, bytes], None], connections: set[Incoming], secret: bytes
    ) -> None:
        self._dst = dst
        self._secret = secret
        self._challenge = secrets.token_bytes(_CHALLENGE_BYTES)
        self._frame_limit = _HELLO_LIMIT_BYTES
        self._deliver = deliver
        self._connections = connections
        self._buffer = bytearray()
        self._src: str | None = None  # None until the hello has been verified.
        self._transport: asyncio.BaseTransport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        self._connections.add(self)
        transport.write(self._challenge)

    def connection_lost(self, exc: Exception | None) -> None:
        self._connections.discard(self)

    def data_received(self, data: bytes) -> None:
        buffer = self._buffer
        buffer += data
        offset = 0
        while len(buffer) - offset >= _LENGTH.size:
            length = _LENGTH.unpack_from(buffer, offset)[0]
            if length >= self._frame_limit:
                self.close()
                return
            end = offset + _LENGTH.size + length
            if end > len(buffer):
                break
            frame = bytes(buffer[offset + _LENGTH.size : end])
            offset = end
            if self._src is not None:
                self._deliver(self._src, frame)
                continue
            self._src = self._sender(frame)
            if self._src is None:
                self.close()
                return
            self._frame_limit = MESSAGE_LIMIT_BYTES
        del buffer[:offset]

    def _sender(self, hello: bytes) -> str | None:
        """Return the sender of a hello frame, or None if its proof is invalid or it is for a different node."""
        try:
            src, dst, proof = msgspec.msgpack.decode(hello, type=tuple[str, str, bytes])
        except msgspec.MsgspecError:
            return None
        proved = hmac.compare_digest(proof, proof_of(self._secret, self._challenge, src, dst))
        return src if proved and dst == self._dst else None

    def close(self) -> None:
        if self._transport is not None:
            self._transport.close()
            self._buffer.clear()


class Outgoing(asyncio.Protocol):
    """The transport from one node to another. It connects on demand."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        src: str,
        dst: str,
        new_socket: Callable[[], socket.socket],
        secret: bytes,
    ) -> None:
        self._loop = loop
        self._src = src
        self._dst = dst
        self._secret = secret
        self._address: SocketAddress = ("", 0)
        self._new_socket = new_socket
        self._transport: asyncio.Transport | None = None
        self._connecting: asyncio.Task[None] | None = None
        self._waiting: list[bytes] = []

    def set_address(self, address: SocketAddress) -> None:
        """Set the peer's address. If it has changed, close the current connection."""
        if address != self._address:
            self.close()
            self._address = address

    def send(self, data: bytes) -> None:
        """Send a message. It is lost if the peer cannot be reached."""
        frame = _framed(data)
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(frame)
        elif self._address[1]:  # The peer has a port, so it is listening.
            self._waiting.append(frame)
            if self._connecting is None:
                self._connecting = self._loop.create_task(self._connect(self._address))

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None

    def close(self) -> None:
        """Close the connection, and drop unsent messages."""
        if self._connecting is not None:
            self._connecting.cancel()
            self._connecting = None
        if self._transport is not None:
            self._transport.abort()
            self._transport = None
        self._waiting.clear()

    async def _connect(self, endpoint: SocketAddress) -> None:
        try:
            sock, hello = await self._handshake(endpoint)
            self._transport, _ = await self._loop.create_connection(lambda: self, sock=sock)
            self._transport.write(b"".join((_framed(hello), *self._waiting)))
        except OSError as error:
            # Usually the peer is down, and the messages are simply lost.
            if out_of_files(error):
                self._loop.call_exception_handler({"message": "no connection", "exception": error})
        self._waiting.clear()
        self._connecting = None

    async def _handshake(self, endpoint: SocketAddress) -> tuple[socket.socket, bytes]:
        """Connect, and return the socket and the hello frame.

        Attempts that time out are repeated. Meanwhile messages stay queued, as they would in a socket's buffer.
        """
        while True:
            sock = self._new_socket()
            sock.setblocking(False)
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_SECONDS):
                    await self._loop.sock_connect(sock, endpoint)
                async with asyncio.timeout(CHALLENGE_TIMEOUT_SECONDS):
                    challenge = await self._challenge(sock)
            except TimeoutError as error:
                sock.close()
                if error.errno is not None:  # The kernel's ETIMEDOUT. `asyncio.timeout` sets no errno.
                    raise
            except BaseException:
                sock.close()
                raise
            else:
                proof = proof_of(self._secret, challenge, self._src, self._dst)
                return sock, msgspec.msgpack.encode((self._src, self._dst, proof))

    async def _challenge(self, end: socket.socket) -> bytes:
        challenge = b""
        while len(challenge) < _CHALLENGE_BYTES:
            data = await self._loop.sock_recv(end, _CHALLENGE_BYTES - len(challenge))
            if not data:
                raise ConnectionResetError
            challenge += data
        return challenge


def proof_of(secret: bytes, challenge: bytes, src: str, dst: str) -> bytes:
    """Return the HMAC that proves knowledge of the secret, for this challenge and this pair of nodes."""
    return hmac.digest(secret, msgspec.msgpack.encode((challenge, src, dst)), "sha256")


def new_socket(kind: int = socket.SOCK_STREAM) -> socket.socket:
    """Create a TCP or UDP socket in this process's network.

    The TCP retransmission timeout is capped at one second if the kernel supports that (Linux 6.15).
    """
    sock = socket.socket(socket.AF_INET, kind)
    with suppress(OSError):
        sock.setsockopt(socket.IPPROTO_TCP, _TCP_RTO_MAX_MS, 1000)
    return sock


def _framed(data: bytes) -> bytes:
    return _LENGTH.pack(len(data)) + data
