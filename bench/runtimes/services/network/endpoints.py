"""The kernel's side of sockets and pipes: buffers, connection states and readiness.

`recv`, `send` and `accept` never wait, and raise BlockingIOError instead. `read`, `write` and `waiting` can wait.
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
from typing import TYPE_CHECKING, Any, Final, TypeVar

from splitbrain.systems.services.segments import Data, Fin, Rst, Segment, SynAck, WindowUpdate

if TYPE_CHECKING:
    from .network import Network

T = TypeVar("T")
Ready = dict[int, tuple[SelectorKey, int]]
"""A selector's ready files by descriptor, in the form that `select` returns."""

READ, WRITE = EVENT_READ, EVENT_WRITE
BOTH: Final = READ | WRITE

NUMBERS: Final = 1 << 30
"""Simulated descriptors are greater than this, so that they cannot collide with real ones."""
WINDOW: Final = 256 * 1024
"""The maximum bytes that may be in flight or unread at the receiver."""
REPORTED: Final = WINDOW // 4
"""The receiver sends a window update after reading this many bytes."""
LONGEST: Final = 65_507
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

    def __init__(self, network: "Network", family: int) -> None:
        self.network = network
        self.family = family
        self.ready = 0
        self.watches: list[tuple[Ready, int, int, SelectorKey]] = []
        """For each selector that watches it: (the selector's ready files, descriptor, event mask, key)."""
        self.numbers = 0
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

    def has(self, option: int, level: int = SOL_SOCKET) -> bool:
        """Whether a socket option is switched on."""
        return any(self.options.get((level, option), b""))

    def events(self) -> int:
        """Return the event mask that `poll` reports."""
        ready = self.ready
        return (POLLIN if ready & READ else 0) | (POLLOUT if ready & WRITE else 0) | (POLLERR if self.error else 0)

    def turn(self, ready: int) -> None:
        """Set the readiness mask, and update the selectors that watch this endpoint."""
        self.ready = ready
        for files, number, wanted, key in self.watches:
            if ready & wanted:
                files[number] = key, ready & wanted
            elif number in files:
                del files[number]

    def unwatch(self, number: int, only: Ready | None = None) -> None:
        """Remove a descriptor from all selectors, or from the one whose ready files are `only`."""
        watches, self.watches = self.watches, []
        for watch in watches:
            if watch[1] == number and (only is None or only is watch[0]):
                watch[0].pop(number, None)
            else:
                self.watches.append(watch)

    def waiting(self, event: int, call: Callable[[], T], timeout: float | None = None, flags: int = 0) -> T:
        """Repeat a call until it does not block, if the file is blocking or Python has a `timeout` (seconds) for it."""
        scheduler = self.network.machine.scheduler
        while True:
            try:
                return call()
            except BlockingIOError:
                if timeout:
                    if not scheduler.wait(timeout, lambda: self.ready & event):
                        raise TimeoutError("timed out") from None
                elif not self.blocking or flags & MSG_DONTWAIT:
                    scheduler.poll()
                    raise
                elif not scheduler.wait(self._time_limit(event), lambda: self.ready & event):
                    raise

    def _time_limit(self, event: int) -> float | None:
        limit = self.options.get((SOL_SOCKET, SO_RCVTIMEO if event == READ else SO_SNDTIMEO), bytes(16))
        seconds, microseconds = struct.unpack("qq", limit)
        return seconds + microseconds / 1e6 or None

    def read(self, size: int, timeout: float | None = None, flags: int = 0) -> bytes:
        """As the system call `recv`."""
        if size < 0:
            raise ValueError("negative buffersize in recv")
        take = self.peek if flags & MSG_PEEK else self.recv
        return self.waiting(READ, lambda: take(size), timeout, flags) if size else b""

    def write(self, data: Any, timeout: float | None = None, flags: int = 0) -> int:
        """As the system call `send`, which sends everything if it may block."""
        view = memoryview(data).cast("B")
        sent = self.waiting(WRITE, lambda: self.send(view), timeout, flags)
        while sent < len(view) and self.blocking and not flags & MSG_DONTWAIT:
            sent += self.waiting(WRITE, lambda: self.send(view[sent:]))  # noqa: B023 - it is called at once
        return sent

    def fail(self, number: int) -> None:
        """Set the pending error, and wake all waiters."""
        self.error = number
        self.turn(BOTH)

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

    def accept(self) -> "Stream":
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
    """One end of a connection, or a listening socket. `tell` sends a segment to the peer."""

    __slots__ = ("_come", "_ended", "_gone", "_open", "_read", "_under_way", "name", "peer", "written")

    kind = SOCK_STREAM

    def __init__(self, network: "Network", family: int, name: str = "") -> None:
        super().__init__(network, family)
        self.name = name
        """The connection's name, or "" for a connection within one node."""
        self.peer = ""
        """The node at its other end."""
        self.tell: Callable[[Segment], None] | None = None
        self.ready = BOTH  # Linux reports an unconnected socket as hung up.
        self.connecting = False
        self.unconfirmed = False
        """Whether `connect` has returned EINPROGRESS, and has not been called again since."""
        self.arrived: deque[Stream] | None = None
        """The accept queue, or None unless the socket is listening."""
        self.written: list[bytes] = []
        """Data that has been written but not sent yet."""
        self._come: deque[bytes | memoryview] = deque()
        self._under_way = 0
        self._read = 0
        """The number of bytes read since the last window update."""
        self._open = False
        """Whether it can be written to."""
        self._ended = self._finished = self._gone = False
        """Whether reading has been shut down, whether writing has, and whether the connection is closed or reset."""

    @property
    def is_connected(self) -> bool:
        return self.tell is not None and not self.connecting and (self.family == AF_UNIX or not self._gone)

    def events(self) -> int:
        over = self._gone or (self._ended and self._finished) or (self.tell is None and self.arrived is None)
        return super().events() | (POLLRDHUP if self._ended or self._gone else 0) | (POLLHUP if over else 0)

    def unread(self) -> int:
        """The number of bytes that can be read."""
        return sum(map(len, self._come))

    # Calls from the program

    def listen(self) -> None:
        if self.tell is not None:
            raise os_error(EINVAL)
        if self.arrived is None:
            self.arrived = deque()
            self.turn(0)

    def accept(self) -> "Stream":
        if self.arrived is None:
            raise os_error(EINVAL)
        if not self.arrived:
            raise os_error(EAGAIN)
        stream = self.arrived.popleft()
        if not self.arrived:
            self.turn(0)
        return stream

    def recv(self, size: int) -> bytes:
        """Remove and return up to `size` received bytes."""
        received = self._come
        if not received:
            if not self._ended:
                self.check()
            if self._ended or self._gone:
                self.network.machine.scheduler.read_nothing()
                return b""
            if self.tell is None:
                raise os_error(ENOTCONN)
            raise os_error(EAGAIN)
        data = received.popleft()
        if received or len(data) > size or type(data) is memoryview:
            data = self._gathered(data, size)
        if not received and not (self._ended or self.error):
            self.turn(self.ready & WRITE)
        self._read += len(data)
        if self._read >= REPORTED and not self._ended and self.tell is not None:
            self.tell(WindowUpdate(self.name, self._read))
            self._read = 0
        return data

    def _gathered(self, data: bytes | memoryview, size: int) -> bytes:
        parts, remaining = [data], size - len(data)
        while self._come and remaining > 0:
            parts.append(self._come.popleft())
            remaining -= len(parts[-1])
        if remaining < 0:
            last = memoryview(parts.pop())
            parts.append(last[:remaining])
            self._come.appendleft(last[remaining:])
        return b"".join(parts)

    def peek(self, size: int) -> bytes:
        """Return up to `size` received bytes without removing them."""
        if not self._come:
            return self.recv(size)
        return b"".join(self._come)[:size]

    def send(self, data: Any) -> int:
        """Buffer as much data as the window allows, and return the number of bytes accepted."""
        if not self._open:
            self.check()
            if self.connecting:
                raise os_error(EAGAIN)
            raise os_error(EPIPE)
        room = WINDOW - self._under_way
        size = len(data) if type(data) is bytes else memoryview(data).nbytes
        if size > room:
            if room <= 0:
                raise os_error(EAGAIN)
            data, size = memoryview(data).cast("B")[:room], room
        if size:
            if not self.written:
                self.network.written.append(self)
            self.written.append(data if type(data) is bytes else bytes(data))
            self._under_way += size
            if size == room:
                self.turn(self.ready & READ)
            if not self.peer:
                self.flush()
        return size

    def flush(self) -> None:
        """Send the buffered data as one segment."""
        written = self.written
        if written and self.tell is not None:
            self.tell(Data(self.name, b"".join(written)))
        written.clear()

    def shutdown(self, how: int) -> None:
        if self.arrived is not None:  # as on Linux, this ends the wait of a thread in `accept`
            self._stop_listening()
            self.turn(BOTH)
            return
        super().shutdown(how)
        assert self.tell is not None
        if how in (SHUT_RD, SHUT_RDWR):
            self._ended = True
        if how in (SHUT_WR, SHUT_RDWR) and not self._finished:
            self.flush()
            self.tell(Fin(self.name))
            self._finished, self._open = True, False
        self.turn(BOTH if self._ended else self.ready | WRITE)

    def close(self) -> None:
        """Close the stream. Unread data, a pending connect or a zero SO_LINGER causes a reset instead of a FIN."""
        super().close()
        self._stop_listening()
        if self.tell is None or self._gone:
            return
        lingers = self.options.get((SOL_SOCKET, SO_LINGER), b"")
        if self._come or self.connecting or (any(lingers[:4]) and not any(lingers[4:])):
            self.reset()
        elif not self._finished:
            self.flush()
            self.tell(Fin(self.name))
        if self.family == AF_UNIX:
            self.tell(Rst(self.name))
        self._gone, self._open = True, False

    def _stop_listening(self) -> None:
        for stream in self.arrived or ():
            stream.reset()
        self.arrived = None

    def reset(self) -> None:
        """Abort the connection with a reset."""
        if self.tell is not None and not self._gone:
            self.flush()
            self.tell(Rst(self.name))
        self._gone, self._open = True, False
        self.network.forget(self)

    # Calls from the network

    def arrive(self, stream: "Stream") -> None:
        """Add an incoming connection to the accept queue."""
        assert self.arrived is not None
        stream.options = self.options.copy()
        self.arrived.append(stream)
        self.turn(READ)

    def take(self, segment: Segment) -> None:
        """Process a segment from the peer."""
        if type(segment) is Data:
            if not self._gone:
                self._come.append(segment.data)
                self.turn(self.ready | READ)
            elif self.tell is not None:
                self.tell(Rst(self.name))
        elif type(segment) is WindowUpdate:
            self._under_way -= segment.size
            if not self.ready & WRITE:
                self.turn(self.ready | WRITE)
        elif type(segment) is SynAck:
            self.connected()
        elif type(segment) is Fin and not self.connecting:
            self._ended = True
            self.turn(BOTH if self._finished else self.ready | READ)
        elif not self._gone:
            self._broken()

    def connected(self) -> None:
        """Mark the connection as established."""
        self.connecting = self._finished = self._gone = False
        self._open = True
        self.turn(WRITE)

    def _broken(self) -> None:
        """Handle a refusal or reset by the peer."""
        error = ECONNREFUSED if self.connecting else EPIPE if self._ended else ECONNRESET
        if self.connecting:
            self.tell = None
        elif error == EPIPE and self.family == AF_UNIX:
            error = 0  # The peer closed normally.
        self.connecting = self._open = False
        self._finished = self._gone = True
        self.network.forget(self)
        self.fail(error)


class Datagrams(Endpoint):
    """Sends and receives datagrams at a port."""

    kind = SOCK_DGRAM

    def __init__(self, network: "Network", family: int) -> None:
        super().__init__(network, family)
        self.ready = WRITE
        self._come: deque[tuple[bytes, Any]] = deque()
        self._size = 0

    def take_error(self) -> int:
        self.turn(BOTH if self._come else WRITE)
        return super().take_error()

    def unread(self) -> int:
        """The size of the next datagram."""
        return len(self._come[0][0]) if self._come else 0

    def recvfrom(self, peek: bool = False) -> tuple[bytes, Any]:
        """Return the oldest queued datagram and its source address."""
        self.check()
        if not self._come:
            raise os_error(EAGAIN)
        if peek:
            return self._come[0]
        datagram = self._come.popleft()
        self._size -= len(datagram[0])
        if not self._come:
            self.turn(WRITE)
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
        if len(data) > LONGEST:
            raise os_error(EMSGSIZE)
        self.network.post(self, data, address)
        return len(data)

    def arrive(self, data: bytes, source: Any) -> None:
        """Queue a datagram, or drop it if the receive buffer is full."""
        if self._size + len(data) <= WINDOW:
            self._come.append((data, source))
            self._size += len(data)
            self.turn(BOTH)
