"""The kernel's side of sockets and pipes: buffers, connection states and readiness.

An endpoint never waits. It raises BlockingIOError instead.
"""

from collections import deque
from collections.abc import Callable
from errno import (
    EAGAIN,
    ECONNREFUSED,
    ECONNRESET,
    EDESTADDRREQ,
    EINVAL,
    EMSGSIZE,
    ENOTCONN,
    EPIPE,
)
from os import strerror
from select import POLLIN, POLLNVAL, POLLOUT, poll  # the real one, not its stand-in
from selectors import EVENT_READ, EVENT_WRITE
from socket import SHUT_RD, SHUT_RDWR, SHUT_WR, SO_ERROR, SO_LINGER, SOL_SOCKET
from typing import TYPE_CHECKING, Any, Final

from ..segments import Data, Fin, Rst, Segment, SynAck, WindowUpdate

if TYPE_CHECKING:
    from .network import Network
    from .selector import Watch

READ, WRITE = EVENT_READ, EVENT_WRITE
BOTH: Final = READ | WRITE

NUMBERS: Final = 1 << 30
"""The file numbers of sockets begin after this one, so that no real file has them."""
WINDOW: Final = 256 * 1024
"""So many bytes may be under way, or wait at the other end to be read."""
REPORTED: Final = WINDOW // 4
"""After so many bytes the reader tells the writer that there is room again."""
LONGEST: Final = 65_507
"""Bytes in a datagram."""


def failed(number: int) -> OSError:
    """The error of that number, as a system call gives it."""
    return OSError(number, strerror(number))


class Endpoint:
    """Base of all. `ready` is what can be done without waiting, and `watches` are the selectors that want to know."""

    def __init__(self, network: "Network") -> None:
        self.network = network
        self.ready = 0
        self.watches: list[Watch] = []
        self.numbers = 0
        """How many files of the process it is."""
        self.error = 0
        """What has gone wrong, until somebody asks."""
        self.options: dict[tuple[int, int], Any] = {}
        self.address: Any = None
        self.remote: Any = None

    def turn(self, ready: int) -> None:
        """Be ready for this from now on, and tell whoever waits for it."""
        self.ready = ready
        for watch in self.watches:
            watch.selector.turned[watch] = None

    def fail(self, number: int) -> None:
        """Have whoever asks next be told of an error."""
        self.error = number
        self.turn(BOTH)

    def take_error(self) -> int:
        """The number of what has gone wrong, which is forgotten with that, 0 for nothing."""
        error, self.error = self.error, 0
        return error

    def check(self) -> None:
        """Raise what has gone wrong."""
        if self.error:
            raise failed(self.take_error())

    def option(self, level: int, name: int) -> Any:
        """What `getsockopt` gives."""
        return self.take_error() if (level, name) == (SOL_SOCKET, SO_ERROR) else self.options.get((level, name), 0)

    def shutdown(self, how: int) -> None:
        """As the system call."""
        raise failed(ENOTCONN)

    def close(self) -> None:
        """Nobody has it any more."""


class Pipe(Endpoint):
    """An end of a real pipe. It cannot report changes, so selectors poll it."""

    def __init__(self, network: "Network", number: int) -> None:
        super().__init__(network)
        self._poll = poll()
        self._poll.register(number, POLLIN | POLLOUT)

    def poll(self) -> int:
        """Update `ready`, and return it."""
        events = sum(events for _, events in self._poll.poll(0)) & ~POLLNVAL
        self.turn((READ if events & ~POLLOUT else 0) | (WRITE if events & ~POLLIN else 0))
        return self.ready


class Stream(Endpoint):
    """One end of a connection, or what waits for connections. `tell` brings a segment to the other end."""

    def __init__(self, network: "Network", name: str = "") -> None:
        super().__init__(network)
        self.name = name
        """Of the connection, "" for one within the node."""
        self.peer = ""
        """The node at its other end."""
        self.tell: Callable[[Segment], None] | None = None
        self.ready = BOTH  # an unconnected socket has hung up, says Linux
        self.connecting = False
        self.unix = False
        self.arrived: deque[Stream] | None = None
        """Who has connected and was not accepted yet, None unless it listens."""
        self.written: list[bytes] = []
        """What has not been sent yet."""
        self._come: deque[bytes | memoryview] = deque()
        self._under_way = 0
        self._read = 0
        """How many bytes were read of which the writer does not know yet."""
        self._open = False
        """Whether it can be written to."""
        self._ended = self._finished = self._gone = False
        """Whether the other end has sent its last byte, whether this one has, and whether all is over."""

    # What the program does

    def listen(self) -> None:
        """Take connections that somebody accepts later."""
        if self.tell is not None:
            raise failed(EINVAL)
        if self.arrived is None:
            self.arrived = deque()
            self.turn(0)

    def accept(self) -> "Stream":
        """The connection that has come first."""
        if self.arrived is None:
            raise failed(EINVAL)
        if not self.arrived:
            raise BlockingIOError(EAGAIN, strerror(EAGAIN))
        stream = self.arrived.popleft()
        if not self.arrived:
            self.turn(0)
        return stream

    def recv(self, size: int) -> bytes:
        """What has come, so many bytes at most."""
        come = self._come
        if not come:
            if not self._ended:
                self.check()
            if self._ended or self._gone:
                self.network.machine.scheduler.read_nothing()
                return b""
            if self.tell is None:
                raise failed(ENOTCONN)
            raise BlockingIOError(EAGAIN, strerror(EAGAIN))
        data = come.popleft()
        if come or len(data) > size or type(data) is memoryview:
            data = self._gathered(data, size)
        if not come and not (self._ended or self.error):
            self.ready &= ~READ
            for watch in self.watches:
                if watch.key.events == READ:
                    watch.selector.turned.pop(watch, None)  # saves the selector a look
        self._read += len(data)
        if self._read >= REPORTED and not self._ended and self.tell is not None:
            self.tell(WindowUpdate(self.name, self._read))
            self._read = 0
        return data

    def _gathered(self, data: bytes | memoryview, size: int) -> bytes:
        parts, left = [data], size - len(data)
        while self._come and left > 0:
            parts.append(self._come.popleft())
            left -= len(parts[-1])
        if left < 0:
            last = memoryview(parts.pop())
            parts.append(last[:left])
            self._come.appendleft(last[left:])
        return b"".join(parts)

    def peek(self, size: int) -> bytes:
        """The same, and leave it there."""
        if not self._come:
            return self.recv(size)
        return b"".join(self._come)[:size]

    def send(self, data: Any) -> int:
        """Take as much as there is room for, and say how much that is."""
        if not self._open:
            self.check()
            if self.connecting:
                raise BlockingIOError(EAGAIN, strerror(EAGAIN))
            raise failed(EPIPE)
        room = WINDOW - self._under_way
        size = len(data) if type(data) is bytes else memoryview(data).nbytes
        if size > room:
            if room <= 0:
                raise BlockingIOError(EAGAIN, strerror(EAGAIN))
            data, size = memoryview(data).cast("B")[:room], room
        if size:
            if not self.written:
                self.network.written.append(self)
            self.written.append(data if type(data) is bytes else bytes(data))
            self._under_way += size
            if size == room:
                self.ready &= ~WRITE
            if not self.peer:
                self.flush()
        return size

    def flush(self) -> None:
        """Send what was written."""
        written = self.written
        if written and self.tell is not None:
            self.tell(Data(self.name, written[0] if len(written) == 1 else b"".join(written)))
        self.written = []

    def shutdown(self, how: int) -> None:
        if self.tell is None or self._gone:
            raise failed(ENOTCONN)
        if how in (SHUT_RD, SHUT_RDWR):
            self._ended = True
        if how in (SHUT_WR, SHUT_RDWR) and not self._finished:
            self.flush()
            self.tell(Fin(self.name))
            self._finished, self._open = True, False
        self.turn(BOTH if self._ended else self.ready | WRITE)

    def close(self) -> None:
        """A reset tells the other end that what it has sent will never be read."""
        self.network.release(self)
        for stream in self.arrived or ():
            stream.reset()
        if self.tell is None or self._gone:
            return
        lingers = self.options.get((SOL_SOCKET, SO_LINGER), b"")
        if (
            self._come
            or self.connecting
            or (isinstance(lingers, bytes) and lingers[:1] == b"\1" and not any(lingers[4:]))
        ):
            self.reset()
        elif not self._finished:
            self.flush()
            self.tell(Fin(self.name))
            if self.unix:
                self.tell(Rst(self.name))
        self._gone, self._open = True, False

    def reset(self) -> None:
        """Break the connection off."""
        if self.tell is not None and not self._gone:
            self.flush()
            self.tell(Rst(self.name))
        self._gone, self._open = True, False
        self.network.forget(self)

    # What the network does

    def arrive(self, stream: "Stream") -> None:
        """Somebody has connected."""
        assert self.arrived is not None
        self.arrived.append(stream)
        self.turn(READ)

    def take(self, segment: Segment) -> None:
        """Take in what has come."""
        kind = type(segment)
        if kind is Data:
            if self._gone:
                self._refuse()
                return
            self._come.append(segment.data)  # type: ignore[attr-defined]
            self.turn(self.ready | READ)
        elif kind is WindowUpdate:
            self._under_way -= segment.size  # type: ignore[attr-defined]
            if not self.ready & WRITE:
                self.turn(self.ready | WRITE)
        elif kind is SynAck:
            self.connected()
        elif kind is Fin and not self.connecting:
            self._ended = True
            self.turn(BOTH if self._finished else self.ready | READ)
        else:
            self._broken()

    def connected(self) -> None:
        """The connection stands."""
        self.connecting, self._open = False, True
        self.turn(WRITE)

    def _refuse(self) -> None:
        if self.tell is not None:
            self.tell(Rst(self.name))

    def _broken(self) -> None:
        """The other end knows of no such connection, or no longer."""
        error = ECONNREFUSED if self.connecting else EPIPE if self._ended else ECONNRESET
        if self.connecting:
            self.tell = None
        self.connecting = self._open = False
        self._finished = self._gone = True
        self.network.forget(self)
        self.fail(error)


class Datagrams(Endpoint):
    """Sends and receives datagrams at a port."""

    def __init__(self, network: "Network") -> None:
        super().__init__(network)
        self.ready = WRITE
        self._come: deque[tuple[bytes, Any]] = deque()
        self._size = 0

    def take_error(self) -> int:
        self.ready = BOTH if self._come else WRITE
        return super().take_error()

    def recvfrom(self, size: int) -> tuple[bytes, Any]:
        """The datagram that has come first, cut short if it is longer, and where it is from."""
        self.check()
        if not self._come:
            raise BlockingIOError(EAGAIN, strerror(EAGAIN))
        data, source = self._come.popleft()
        self._size -= len(data)
        if not self._come:
            self.turn(WRITE)
        return data[:size], source

    def recv(self, size: int) -> bytes:
        return self.recvfrom(size)[0]

    def peek(self, size: int) -> bytes:
        return self._come[0][0][:size] if self._come else self.recv(size)

    def send(self, data: Any) -> int:
        if self.remote is None:
            raise failed(EDESTADDRREQ)
        return self.sendto(data, self.remote)

    def sendto(self, data: Any, address: Any) -> int:
        self.check()
        data = bytes(data)
        if len(data) > LONGEST:
            raise failed(EMSGSIZE)
        self.network.post(self, data, address)
        return len(data)

    def arrive(self, data: bytes, source: Any) -> None:
        """Take in a datagram, unless there is no room for it."""
        if self._size + len(data) <= WINDOW:
            self._come.append((data, source))
            self._size += len(data)
            self.turn(BOTH)

    def close(self) -> None:
        self.network.release(self)
