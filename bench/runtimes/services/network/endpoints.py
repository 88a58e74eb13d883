"""Simulates the kernel's side of sockets and pipes: `Stream` for TCP and pipes, and `DatagramEndpoint` for UDP.

Data travels from a stream `a` to its peer `b` as follows:

1. `a.send` buffers it, and `a.flush` transmits the buffer as one `Data` segment.
2. `b.on_segment` queues the data, and marks `b` as readable, which wakes its event loop.
3. `b.recv` returns it, and from time to time sends a `WindowUpdate`. Without these, `a` stops after `WINDOW_BYTES`.

`recv`, `send` and `accept` never wait, and raise BlockingIOError (EAGAIN) instead. `read`, `write` and `retry` add the
waiting, in virtual time: `scheduler.wait(seconds, condition)` suspends the thread, and is false after a timeout.
"""

import struct
from collections import deque
from collections.abc import Callable
from errno import EAGAIN, ECONNREFUSED, ECONNRESET, EDESTADDRREQ, EINVAL, EMSGSIZE, ENOTCONN, EOPNOTSUPP, EPIPE
from os import strerror
from select import POLLERR, POLLHUP, POLLIN, POLLOUT
from selectors import EVENT_READ, EVENT_WRITE, SelectorKey
from socket import (
    AF_UNIX,
    MSG_DONTWAIT,
    MSG_PEEK,
    SHUT_RD,
    SHUT_RDWR,
    SHUT_WR,
    SO_LINGER,
    SO_RCVTIMEO,
    SO_SNDTIMEO,
    SOCK_DGRAM,
    SOCK_STREAM,
    SOL_SOCKET,
)
from typing import Any, Final

from splitbrain.systems.services.segments import Data, Fin, Rst, Segment, SynAck, WindowUpdate

lazy from .network import Network

Ready = dict[int, tuple[SelectorKey, int]]
"""A selector's ready files by descriptor, in the form that `select` returns."""

READ, WRITE = EVENT_READ, EVENT_WRITE
BOTH: Final = READ | WRITE

DESCRIPTOR_BASE: Final = 1 << 30
"""Simulated descriptors are greater than this, so that they cannot collide with real ones."""
WINDOW_BYTES: Final = 256 * 1024
"""The maximum bytes that may be in flight or unread at the receiver."""
WINDOW_UPDATE_BYTES: Final = WINDOW_BYTES // 4
"""The receiver sends a window update after reading this many bytes."""
MAX_DATAGRAM_BYTES: Final = 65_507
"""The maximum size of a datagram, in bytes."""
POLLRDHUP: Final = 0x2000


def os_error(number: int) -> OSError:
    """Return the OSError that a system call would raise for this errno."""
    return OSError(number, strerror(number))


class Endpoint:
    """The base class of sockets and pipes. `ready` is the mask of operations (READ, WRITE) that would not block."""

    __slots__ = ("__dict__", "error", "network", "ready", "watches")

    kind: int
    recv: Callable[[int], bytes]
    peek: Callable[[int], bytes]
    send: Callable[[Any], int]
    unread: Callable[[], int]
    is_pipe = inheritable = False

    def __init__(self, network: Network, family: int) -> None:
        self.network = network
        self.family = family
        self.ready = 0
        self.watches: list[tuple[Ready, int, int, SelectorKey]] = []
        """For each selector that watches it: (the selector's ready files, descriptor, event mask, key)."""
        self.descriptor_count = 0
        """The number of descriptors that refer to it."""
        self.error = 0
        """The pending errno, as in SO_ERROR, or 0."""
        self.blocking = True
        self.options: dict[tuple[int, int], bytes] = {}
        self.address: Any = None
        self.remote: Any = None

    @property
    def is_connected(self) -> bool:
        """Whether `getpeername` would succeed."""
        return self.remote is not None

    def has_option(self, option: int, level: int = SOL_SOCKET) -> bool:
        """Whether a socket option is switched on."""
        return any(self.options.get((level, option), b""))

    def events(self) -> int:
        """Return the event mask that `poll` reports."""
        ready = self.ready
        return (POLLIN if ready & READ else 0) | (POLLOUT if ready & WRITE else 0) | (POLLERR if self.error else 0)

    def set_ready(self, ready: int) -> None:
        """Set the readiness mask, and update the selectors that watch this endpoint."""
        self.ready = ready
        for files, number, mask, key in self.watches:
            if ready & mask:
                files[number] = key, ready & mask
            elif number in files:
                del files[number]

    def unwatch(self, number: int, only: Ready | None = None) -> None:
        """Remove a descriptor from all selectors, or from the one whose ready files are `only`."""
        watches, self.watches = self.watches, []
        for watch in watches:
            ready_files, descriptor, _, _ = watch
            if descriptor == number and (only is None or only is ready_files):
                ready_files.pop(number, None)
            else:
                self.watches.append(watch)

    def retry[T](self, event: int, call: Callable[[], T], timeout: float | None = None, flags: int = 0) -> T:
        """Return `call()`. While it would block, wait for `event` (READ or WRITE) and call it again.

        `timeout` is the socket's `settimeout` in seconds. Without one, a non-blocking call raises instead of waiting.
        """
        scheduler = self.network.machine.scheduler
        while True:
            try:
                return call()
            except BlockingIOError:
                if timeout:
                    if not scheduler.wait(timeout, lambda: self.ready & event):
                        raise TimeoutError("timed out") from None
                elif not self.blocking or flags & MSG_DONTWAIT:
                    scheduler.poll()  # Charges a little time, so that a busy loop cannot stop the clock.
                    raise
                elif not scheduler.wait(self._time_limit(event), lambda: self.ready & event):
                    raise

    def _time_limit(self, event: int) -> float | None:
        """Return SO_RCVTIMEO or SO_SNDTIMEO in seconds, or None if it is 0, which means no limit."""
        limit = self.options.get((SOL_SOCKET, SO_RCVTIMEO if event == READ else SO_SNDTIMEO), bytes(16))
        seconds, microseconds = struct.unpack("qq", limit)
        return seconds + microseconds / 1e6 or None

    def read(self, size: int, timeout: float | None = None, flags: int = 0) -> bytes:
        """As the system call `recv`."""
        if size < 0:
            raise ValueError("negative buffersize in recv")
        take = self.peek if flags & MSG_PEEK else self.recv
        return self.retry(READ, lambda: take(size), timeout, flags) if size else b""

    def write(self, data: Any, timeout: float | None = None, flags: int = 0) -> int:
        """As the system call `send`, which sends everything if it may block."""
        view = memoryview(data).cast("B")
        sent = self.retry(WRITE, lambda: self.send(view), timeout, flags)
        while sent < len(view) and self.blocking and not flags & MSG_DONTWAIT:
            sent += self.retry(WRITE, lambda: self.send(view[sent:]))  # noqa: B023 - it is called at once
        return sent

    def fail(self, number: int) -> None:
        """Set the pending error, and wake all waiters."""
        self.error = number
        self.network.note_loss()
        self.set_ready(BOTH)

    def take_error(self) -> int:
        """Return and clear the pending errno, which is 0 if there is none."""
        error, self.error = self.error, 0
        return error

    def check(self) -> None:
        """Raise and clear the pending error, if any."""
        if self.error:
            raise os_error(self.take_error())

    def listen(self) -> None:
        """As the system call."""
        raise os_error(EOPNOTSUPP)

    def accept(self) -> Stream:
        """Remove and return the oldest pending connection."""
        raise os_error(EOPNOTSUPP)

    def shutdown(self, how: int) -> None:
        """As the system call."""
        if not self.is_connected:
            raise os_error(ENOTCONN)

    def close(self) -> None:
        """Release the endpoint after its last descriptor has been closed."""
        self.network.release(self)


class Stream(Endpoint):
    """One end of a connection, or a listening socket. `transmit` sends a segment to the peer."""

    __slots__ = (
        "_consumed",
        "_disconnected",
        "_in_flight",
        "_read_closed",
        "_received",
        "_writable",
        "name",
        "peer",
        "written",
    )

    kind = SOCK_STREAM

    def __init__(self, network: Network, family: int, name: str = "") -> None:
        super().__init__(network, family)
        self.name = name
        """The connection's name, or "" for a connection within one node."""
        self.peer = ""
        """The node at its other end."""
        self.transmit: Callable[[Segment], None] | None = None  # None until it connects, and after a refusal.
        self.ready = BOTH  # Linux reports an unconnected socket as hung up.
        self.connecting = False
        self.unconfirmed = False
        """Whether `connect` has returned EINPROGRESS, and has not been called again since."""
        self.accept_queue: deque[Stream] | None = None
        """The accept queue, or None unless the socket is listening."""
        self.written: list[bytes] = []
        """Data that has been written but not sent yet."""
        self._received: deque[bytes | memoryview] = deque()
        self._in_flight = 0
        """The bytes written for which the peer has not sent a window update yet."""
        self._consumed = 0
        """The bytes read since the last window update."""
        self._writable = False
        self._read_closed = self._write_closed = self._disconnected = False
        """A FIN or `shutdown` closes one direction. A reset or `close` disconnects the stream."""

    @property
    def is_connected(self) -> bool:
        return self.transmit is not None and not self.connecting and (self.family == AF_UNIX or not self._disconnected)

    def events(self) -> int:
        is_hung_up = (
            self._disconnected
            or (self._read_closed and self._write_closed)
            or (self.transmit is None and self.accept_queue is None)
        )
        return (
            super().events()
            | (POLLRDHUP if self._read_closed or self._disconnected else 0)
            | (POLLHUP if is_hung_up else 0)
        )

    def unread(self) -> int:
        """The number of bytes that can be read."""
        return sum(map(len, self._received))

    # Calls from the program

    def listen(self) -> None:
        if self.transmit is not None:
            raise os_error(EINVAL)
        if self.accept_queue is None:
            self.accept_queue = deque()
            self.set_ready(0)

    def accept(self) -> Stream:
        if self.accept_queue is None:
            raise os_error(EINVAL)
        if not self.accept_queue:
            raise os_error(EAGAIN)
        stream = self.accept_queue.popleft()
        if not self.accept_queue:
            self.set_ready(0)
        return stream

    def recv(self, size: int) -> bytes:
        """Remove and return up to `size` received bytes."""
        received = self._received
        if not received:
            if not self._read_closed:
                self.check()
            if self._read_closed or self._disconnected:
                self.network.note_loss()
                self.network.machine.scheduler.count_eof_read()  # Detects a loop that ignores EOF.
                return b""
            if self.transmit is None:
                raise os_error(ENOTCONN)
            raise os_error(EAGAIN)

        data = received.popleft()
        if received or len(data) > size or type(data) is memoryview:
            data = self._gather(data, size)
        if not received and not (self._read_closed or self.error):
            self.set_ready(self.ready & WRITE)  # No longer readable.

        self._consumed += len(data)
        if self._consumed >= WINDOW_UPDATE_BYTES and not self._read_closed and self.transmit is not None:
            self.transmit(WindowUpdate(self.name, self._consumed))
            self._consumed = 0
        return data

    def _gather(self, data: bytes | memoryview, size: int) -> bytes:
        """Extend or cut `data`, the first chunk, to at most `size` bytes. The excess goes back into the queue."""
        parts = [data]
        remaining = size - len(data)
        while self._received and remaining > 0:
            parts.append(self._received.popleft())
            remaining -= len(parts[-1])
        if remaining < 0:
            last = memoryview(parts.pop())
            parts.append(last[:remaining])
            self._received.appendleft(last[remaining:])
        return b"".join(parts)

    def peek(self, size: int) -> bytes:
        """Return up to `size` received bytes without removing them."""
        if not self._received:
            return self.recv(size)
        return b"".join(self._received)[:size]

    def send(self, data: Any) -> int:
        """Buffer as much data as the window allows, and return the number of bytes accepted."""
        if not self._writable:
            self.check()
            if self.connecting:
                raise os_error(EAGAIN)
            self.network.note_loss()
            raise os_error(EPIPE)

        room = WINDOW_BYTES - self._in_flight
        size = len(data) if type(data) is bytes else memoryview(data).nbytes
        if size > room:
            if room <= 0:
                raise os_error(EAGAIN)
            data = memoryview(data).cast("B")[:room]
            size = room

        if size:
            if not self.written:
                self.network.written.append(self)  # The network will call `flush`.
            self.written.append(data if type(data) is bytes else bytes(data))
            self._in_flight += size
            if size == room:
                self.set_ready(self.ready & READ)  # The window is full, so it is no longer writable.
            if not self.peer:  # Data within one node arrives at once.
                self.flush()
        return size

    def flush(self) -> None:
        """Send the buffered data as one segment."""
        written = self.written
        if written and self.transmit is not None:
            self.transmit(Data(self.name, b"".join(written)))
        written.clear()

    def shutdown(self, how: int) -> None:
        if self.accept_queue is not None:  # as on Linux, this ends the wait of a thread in `accept`
            self._stop_listening()
            self.set_ready(BOTH)
            return
        super().shutdown(how)
        assert self.transmit is not None
        if how in (SHUT_RD, SHUT_RDWR):
            self._read_closed = True
        if how in (SHUT_WR, SHUT_RDWR) and not self._write_closed:
            self.flush()
            self.transmit(Fin(self.name))
            self._write_closed = True
            self._writable = False
        self.set_ready(BOTH if self._read_closed else self.ready | WRITE)

    def close(self) -> None:
        """Close the stream. Unread data, a pending connect or a zero SO_LINGER causes a reset instead of a FIN."""
        super().close()
        self._stop_listening()
        if self.transmit is None or self._disconnected:
            return
        lingers = self.options.get((SOL_SOCKET, SO_LINGER), b"")
        has_zero_linger = any(lingers[:4]) and not any(lingers[4:])  # struct linger: enabled, seconds
        if self._received or self.connecting or has_zero_linger:
            self.reset()
        elif not self._write_closed:
            self.flush()
            self.transmit(Fin(self.name))
        if self.family == AF_UNIX:
            self.transmit(Rst(self.name))
        self._disconnected = True
        self._writable = False

    def _stop_listening(self) -> None:
        for stream in self.accept_queue or ():
            stream.reset()
        self.accept_queue = None

    def reset(self) -> None:
        """Abort the connection with a reset."""
        if self.transmit is not None and not self._disconnected:
            self.flush()
            self.transmit(Rst(self.name))
        self._disconnected = True
        self._writable = False
        self.network.forget(self)

    # Calls from the network

    def arrive(self, stream: Stream) -> None:
        """Add an incoming connection to the accept queue."""
        assert self.accept_queue is not None
        stream.options = self.options.copy()
        self.accept_queue.append(stream)
        self.set_ready(READ)

    def on_segment(self, segment: Segment) -> None:
        """Process a segment from the peer."""
        if type(segment) is Data:
            if not self._disconnected:
                self._received.append(segment.data)
                self.set_ready(self.ready | READ)
            elif self.transmit is not None:
                self.transmit(Rst(self.name))
        elif type(segment) is WindowUpdate:
            self._in_flight -= segment.size
            if not self.ready & WRITE:
                self.set_ready(self.ready | WRITE)
        elif type(segment) is SynAck:
            self.connected()
        elif type(segment) is Fin and not self.connecting:
            self._read_closed = True
            self.set_ready(BOTH if self._write_closed else self.ready | READ)
        elif not self._disconnected:  # A reset, or a FIN before the connection was established.
            self._on_reset()

    def connected(self) -> None:
        """Mark the connection as established."""
        self.connecting = self._write_closed = self._disconnected = False
        self._writable = True
        self.set_ready(WRITE)

    def _on_reset(self) -> None:
        """Handle a refusal or reset by the peer."""
        if self.connecting:
            error = ECONNREFUSED
            self.transmit = None
        elif not self._read_closed:
            error = ECONNRESET
        elif self.family == AF_UNIX:
            error = 0  # The peer closed normally.
        else:
            error = EPIPE
        self.network.has_broken_connection |= error in (ECONNRESET, EPIPE)
        self.connecting = self._writable = False
        self._write_closed = self._disconnected = True
        self.network.forget(self)
        self.fail(error)


class DatagramEndpoint(Endpoint):
    """Sends and receives datagrams at a port."""

    kind = SOCK_DGRAM

    def __init__(self, network: Network, family: int) -> None:
        super().__init__(network, family)
        self.ready = WRITE
        self._received: deque[tuple[bytes, Any]] = deque()
        self._size = 0

    def take_error(self) -> int:
        self.set_ready(BOTH if self._received else WRITE)
        return super().take_error()

    def unread(self) -> int:
        """The size of the next datagram."""
        return len(self._received[0][0]) if self._received else 0

    def recvfrom(self, peek: bool = False) -> tuple[bytes, Any]:
        """Return the oldest queued datagram and its source address."""
        self.check()
        if not self._received:
            raise os_error(EAGAIN)
        if peek:
            return self._received[0]
        datagram = self._received.popleft()
        self._size -= len(datagram[0])
        if not self._received:
            self.set_ready(WRITE)
        return datagram

    def recv(self, size: int) -> bytes:
        return self.recvfrom()[0][:size]

    def peek(self, size: int) -> bytes:
        return self.recvfrom(peek=True)[0][:size]

    def send(self, data: Any) -> int:
        if self.remote is None:
            raise os_error(EDESTADDRREQ)
        return self.sendto(data, self.remote)

    def sendto(self, data: Any, address: Any) -> int:
        self.check()
        data = bytes(memoryview(data))
        if len(data) > MAX_DATAGRAM_BYTES:
            raise os_error(EMSGSIZE)
        self.network.send_datagram(self, data, address)
        return len(data)

    def arrive(self, data: bytes, source: Any) -> None:
        """Queue a datagram, or drop it if the receive buffer is full."""
        if self._size + len(data) <= WINDOW_BYTES:
            self._received.append((data, source))
            self._size += len(data)
            self.set_ready(BOTH)
