"""The `socket.socket` of a simulated node. It calls its endpoint, and waits if the socket is a blocking one."""

import socket
from collections.abc import Callable
from errno import ENOTCONN
from typing import Any, Final, TypeVar

from ..machine.machine import here
from ..machine.refusal import refuse
from ..stand_ins import hashes
from .endpoints import READ, WRITE, Datagrams, Endpoint, Stream, failed
from .network import Network, shown

BUFFER: Final = 212_992
"""What a socket tells of its buffers."""

T = TypeVar("T")


class Socket(socket.socket):
    """A socket without a file of this machine behind it."""

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
        # Not the constructor of the class above, which would open a real one.
        machine = here.machine
        assert machine is not None
        self._closed, self._io_refs = False, 0
        self._waits: float | None = socket.getdefaulttimeout()
        self._network: Network = machine.network
        known = None if fileno is None else self._network.behind(fileno)
        if type < 0:
            type = socket.SOCK_DGRAM if isinstance(known, Datagrams) else socket.SOCK_STREAM
        if type & socket.SOCK_NONBLOCK:
            self._waits = 0.0
        kind = socket.SocketKind(type & 0xF)
        self._kind = socket.AddressFamily(socket.AF_INET if family < 0 else family), kind, max(proto, 0)
        if known is None:
            if kind not in (socket.SOCK_STREAM, socket.SOCK_DGRAM) or self.family not in FAMILIES:
                raise refuse(f"a socket of {self.family.name} and {kind.name}", "use TCP, UDP or unix sockets")
            known = (Datagrams if kind == socket.SOCK_DGRAM else Stream)(self._network)
            fileno = self._network.file(known)
        self._number = -1 if fileno is None else fileno
        self._end: Any = known

    __hash__ = hashes.number

    # Properties

    @property
    def family(self) -> socket.AddressFamily:
        return self._kind[0]

    @property
    def type(self) -> socket.SocketKind:
        return self._kind[1]

    @property
    def proto(self) -> int:
        return self._kind[2]

    @property
    def timeout(self) -> float | None:
        return self._waits

    def fileno(self) -> int:
        return self._number

    def getsockname(self) -> Any:
        return shown(self.family, self._open().address)

    def getpeername(self) -> Any:
        end = self._open()
        if end.remote is None or getattr(end, "connecting", False):
            raise failed(ENOTCONN)
        return shown(self.family, end.remote)

    def setsockopt(self, level: int, option: int, value: Any = None, length: int = 0) -> None:
        self._open().options[level, option] = value

    def getsockopt(self, level: int, option: int, length: int = 0) -> Any:
        if level == socket.SOL_SOCKET and option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            return self._open().options.get((level, option), BUFFER)
        if (level, option) == (socket.SOL_SOCKET, socket.SO_TYPE):
            return int(self.type)
        return self._open().option(level, option)

    def setblocking(self, flag: bool) -> None:
        self._waits = None if flag else 0.0

    def settimeout(self, value: float | None) -> None:
        self._waits = value

    def gettimeout(self) -> float | None:
        return self._waits

    def getblocking(self) -> bool:
        return self._waits != 0.0

    def get_inheritable(self) -> bool:
        return False

    def set_inheritable(self, inheritable: bool) -> None:
        """Nothing: a node is one process."""

    # Connections

    def bind(self, address: Any) -> None:
        self._network.bind(self._open(), self.type, self.family, address)

    def listen(self, backlog: int = 0) -> None:
        end = self._open()
        if end.address is None:
            self.bind(("", 0))
        end.listen()

    def _accept(self) -> tuple[int, Any]:
        """What `accept` makes a socket of."""
        stream = self._after_wait(self._open().accept)
        return self._network.file(stream), shown(self.family, stream.remote)

    def connect(self, address: Any) -> None:
        end = self._open()
        if self.type == socket.SOCK_DGRAM:
            self._network.associate(end, self.family, address)
            return
        try:
            self._network.connect(end, self.family, address)
        except BlockingIOError:
            if self._waits == 0.0:
                raise
            self._wait(lambda: not end.connecting)
            end.check()

    def connect_ex(self, address: Any) -> int:
        try:
            self.connect(address)
        except OSError as error:
            return error.errno or 0
        return 0

    def shutdown(self, how: int) -> None:
        self._open().shutdown(how)

    def _real_close(self, *_: Any) -> None:
        """What `close` does, once nothing reads from it as from a file."""
        if self._number >= 0:
            number, self._number, self._end = self._number, -1, CLOSED
            self._network.close(number)

    def detach(self) -> int:
        number, self._number, self._end, self._closed = self._number, -1, CLOSED, True
        return number

    def __del__(self) -> None:
        if getattr(self, "_number", -1) >= 0:
            self._real_close()

    # Data

    def recv(self, size: int, flags: int = 0) -> bytes:
        if flags or self._waits != 0.0:
            end = self._open()
            take = end.peek if flags & socket.MSG_PEEK else end.recv
            if flags & socket.MSG_DONTWAIT:
                return bytes(take(size))
            data: bytes = self._after_wait(take, size)
            while flags == socket.MSG_WAITALL and len(data) < size and (more := self.recv(size - len(data))):
                data += more
            return data
        return self._end.recv(size)  # type: ignore[no-any-return]

    def recv_into(self, buffer: Any, size: int = 0, flags: int = 0) -> int:
        room = _room(buffer, size)
        data = self.recv(len(room), flags)
        room[: len(data)] = data
        return len(data)

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        if self.type != socket.SOCK_DGRAM:
            return self.recv(size, flags), None
        data, source = self._after_wait(self._open().recvfrom, size)
        return data, shown(self.family, source)

    def recvfrom_into(self, buffer: Any, size: int = 0, flags: int = 0) -> tuple[int, Any]:
        room = _room(buffer, size)
        data, source = self.recvfrom(len(room), flags)
        room[: len(data)] = data
        return len(data), source

    def send(self, data: Any, flags: int = 0) -> int:
        if self._waits != 0.0:
            sent: int = self._after_wait(self._open().send, data)
            while sent < memoryview(data).nbytes and self._waits is None:
                sent += self._after_wait(self._open().send, memoryview(data).cast("B")[sent:])
            return sent
        return self._end.send(data)  # type: ignore[no-any-return]

    def sendall(self, data: Any, flags: int = 0) -> None:
        left = memoryview(data).cast("B")
        while left:
            left = left[self.send(left) :]

    def sendto(self, data: Any, *where: Any) -> int:
        if self.type != socket.SOCK_DGRAM:
            return self.send(data)
        sent: int = self._after_wait(self._open().sendto, data, where[-1])
        return sent

    def sendmsg(self, buffers: Any, ancdata: Any = (), flags: int = 0, address: Any = None) -> int:
        if ancdata:
            raise refuse("socket.sendmsg of more than data", "a simulated node is one process")
        data = b"".join(buffers)
        return self.send(data) if address is None else self.sendto(data, address)

    def recvmsg(self, size: int, ancbufsize: int = 0, flags: int = 0) -> tuple[bytes, list[Any], int, Any]:
        data, source = self.recvfrom(size, flags)
        return data, [], 0, source

    def sendfile(self, file: Any, offset: int = 0, count: int | None = None) -> int:
        send: Callable[..., int] = self._sendfile_use_send  # type: ignore[attr-defined]
        return send(file, offset, count)

    # Waiting

    def _open(self) -> Any:
        """Its endpoint. Raises OSError if it is closed."""
        return self._network.behind(self._number)

    def _after_wait(self, call: Callable[..., T], *args: Any) -> T:
        """What a call of the endpoint gives, after a wait if the socket is one that waits."""
        end: Endpoint = call.__self__  # type: ignore[attr-defined]
        while True:
            try:
                return call(*args)
            except BlockingIOError:
                if self._waits == 0.0:
                    raise
                self._wait(lambda: bool(end.ready & (WRITE if call.__name__ == "send" else READ)))

    def _wait(self, over: Callable[[], bool]) -> None:
        """Have the process wait. Raises TimeoutError."""
        if not self._network.machine.scheduler.wait(self._waits, over):
            raise TimeoutError("timed out")


def _room(buffer: Any, size: int) -> memoryview:
    """The first `size` bytes of a buffer, or all of them for 0."""
    room = memoryview(buffer).cast("B")
    if not 0 <= size <= len(room):
        raise ValueError("nbytes is negative or greater than the length of the buffer")
    return room[: size or None]


class _Closed:
    """What a closed socket has behind it."""

    def __getattr__(self, name: str) -> Any:
        raise OSError(9, "Bad file descriptor")


CLOSED: Final = _Closed()
FAMILIES: Final = (socket.AF_INET, socket.AF_INET6, socket.AF_UNIX)
