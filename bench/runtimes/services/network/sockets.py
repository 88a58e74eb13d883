"""The `socket.socket` of a simulated node. It calls its endpoint, and waits if the socket is a blocking one.

The *endpoint* is the kernel's side of the socket, with its buffers and connection state. `here.machine` is the node
whose code is running.
"""

import socket
import struct
from collections.abc import Callable
from errno import EAGAIN, EBADF, ENOTCONN
from socket import AF_UNIX, IPPROTO_IP, IPPROTO_IPV6, IPV6_PKTINFO, SOCK_DGRAM, SOCK_STREAM
from typing import Any, Final

from ..machine import hashes
from ..machine.machine import here
from ..machine.unsupported import unsupported_error
from .descriptors import scatter, total_size
from .endpoints import READ, WRITE, DatagramEndpoint, Stream, os_error
from .network import ANY_ADDRESS, LOOPBACK, Network, family_address
from .options import get_option, set_option

IP_PKTINFO: Final = 8
PKTINFO_TYPES: Final = {(IPPROTO_IP, IP_PKTINFO), (IPPROTO_IPV6, IPV6_PKTINFO)}
"""The ancillary data that names the local address of a datagram."""


class Socket(socket.socket):
    """A socket backed by a simulated endpoint instead of a real descriptor."""

    # This class is mixed into the subclasses of a program, so common names are mangled to avoid collisions.
    __slots__ = ("__endpoint", "__fd", "__timeout", "_kind", "_network")

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
        # Skip the base constructor, which would open a real socket.
        assert here.machine is not None
        self._closed = False
        self._io_refs = 0
        self._network: Network = here.machine.network
        if fileno is None:
            family = socket.AddressFamily(socket.AF_INET if family < 0 else family)
            # -1 means the default. The mask removes SOCK_NONBLOCK and SOCK_CLOEXEC.
            kind = socket.SocketKind(SOCK_STREAM if type < 0 else type & 0xF)
            if kind not in (SOCK_STREAM, SOCK_DGRAM) or family not in FAMILIES:
                raise unsupported_error(f"a socket of {family.name} and {kind.name}", "use TCP, UDP or unix sockets")
            endpoint_class = DatagramEndpoint if kind == SOCK_DGRAM else Stream
            fileno = self._network.new_descriptor(endpoint_class(self._network, family))
        end = self._network.endpoint_of(fileno)
        self.__fd = fileno
        self.__endpoint: Any = end
        self._kind = socket.AddressFamily(end.family), socket.SocketKind(end.kind), max(proto, 0)
        self.__timeout: float | None = None
        timeout = 0.0 if type > 0 and type & socket.SOCK_NONBLOCK else self._network.default_timeout
        if timeout is not None:
            self.settimeout(timeout)

    __hash__ = hashes.sequential_hash  # Gives sets of sockets a deterministic order.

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
        return self.__timeout

    def fileno(self) -> int:
        return self.__fd

    def getsockname(self) -> Any:
        return family_address(self.family, self.__endpoint.address)

    def getpeername(self) -> Any:
        if not self.__endpoint.is_connected:
            raise os_error(ENOTCONN)
        return family_address(self.family, self.__endpoint.remote)

    def setsockopt(self, level: int, option: int, value: Any = None, length: int = 0) -> None:
        set_option(self.__endpoint, level, option, value)

    def getsockopt(self, level: int, option: int, length: int = 0) -> Any:
        return get_option(self.__endpoint, level, option, length)

    def setblocking(self, flag: bool) -> None:
        self.settimeout(None if flag else 0.0)

    def settimeout(self, value: float | None) -> None:
        if value is not None and value < 0:
            raise ValueError("Timeout value out of range")
        self.__endpoint.blocking = value is None
        self.__timeout = None if value is None else float(value)

    def gettimeout(self) -> float | None:
        return self.__timeout

    def getblocking(self) -> bool:
        return self.__timeout != 0.0

    # Connections

    def bind(self, address: Any) -> None:
        self._network.bind(self.__endpoint, address)

    def listen(self, backlog: int = 0) -> None:
        self._network.listen(self.__endpoint)

    def _accept(self) -> tuple[int, Any]:
        """Return the descriptor and peer address from which the inherited `accept` builds a socket."""
        stream = self.__endpoint.retry(READ, self.__endpoint.accept, self.__timeout)
        return self._network.new_descriptor(stream), family_address(self.family, stream.remote)

    def connect(self, address: Any) -> None:
        end = self.__endpoint
        if end.kind == SOCK_DGRAM:
            self._network.connect_datagram(end, address)
        else:
            end.retry(WRITE, lambda: self._network.connect(end, address), self.__timeout)

    def connect_ex(self, address: Any) -> int:
        try:
            self.connect(address)
        except OSError as error:
            return error.errno or EAGAIN  # A timeout has no errno.
        return 0

    def shutdown(self, how: int) -> None:
        self.__endpoint.shutdown(how)

    def _real_close(self, *_: Any) -> None:
        """Close the descriptor. The base class calls this once no `makefile` object uses the socket."""
        if self.__fd >= 0:
            number = self.__fd
            self.__fd = -1
            self.__endpoint = CLOSED
            self._network.close(number)

    def detach(self) -> int:
        number = self.__fd
        self.__fd = -1
        self.__endpoint = CLOSED
        self._closed = True
        return number

    def __del__(self) -> None:
        if getattr(self, "_Socket__fd", -1) >= 0:  # It is unset if the constructor raised.
            self._real_close()

    # Data

    def recv(self, size: int, flags: int = 0) -> bytes:
        end = self.__endpoint
        if end.ready & READ and size > 0 and not flags and self.__timeout == 0.0:  # The fast path for event loops.
            return end.recv(size)  # type: ignore[no-any-return]
        data: bytes = end.read(size, self.__timeout, flags)
        if flags & socket.MSG_WAITALL and not flags & socket.MSG_PEEK and end.blocking and end.kind == SOCK_STREAM:
            while more := end.read(size - len(data)):
                data += more
        return data

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        return scatter(self.recv(_read_size(buffer, nbytes), flags), [buffer])

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        data, _, _, source = self.recvmsg(size, 0, flags)
        return data, source

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        data, source = self.recvfrom(_read_size(buffer, nbytes), flags)
        return scatter(data, [buffer]), source

    def recvmsg(self, size: int, ancbufsize: int = 0, flags: int = 0) -> tuple[bytes, list[Any], int, Any]:
        end = self.__endpoint
        if flags & socket.MSG_ERRQUEUE:
            raise os_error(EAGAIN)  # errors are reported by the next call, and are never queued
        if end.kind != SOCK_DGRAM:
            return self.recv(size, flags), [], 0, None
        data, source = end.retry(READ, lambda: end.recvfrom(flags & socket.MSG_PEEK), self.__timeout, flags)
        ancillary = self._destination(source) if ancbufsize and self.family != AF_UNIX else []
        cut = int(socket.MSG_TRUNC) if len(data) > size else 0
        return data[:size], ancillary, cut, source and family_address(self.family, source)

    def recvmsg_into(self, buffers: Any, ancbufsize: int = 0, flags: int = 0) -> tuple[int, list[Any], int, Any]:
        buffers = [*buffers]
        data, *rest = self.recvmsg(total_size(buffers), ancbufsize, flags)
        return scatter(data, buffers), *rest  # type: ignore[return-value]

    def _destination(self, source: Any) -> list[tuple[int, int, bytes]]:
        """Return a datagram's destination address as ancillary data, if a PKTINFO option is enabled."""
        host = self.__endpoint.address[0]
        if host == ANY_ADDRESS:
            host = LOOPBACK if source[0].startswith("127.") else self._network.machine.address
        # The layouts are those of in6_pktinfo and in_pktinfo, with the interface index 1.
        if self.__endpoint.has_option(socket.IPV6_RECVPKTINFO, IPPROTO_IPV6):
            address = socket.inet_pton(socket.AF_INET6, family_address(socket.AF_INET6, (host, 0))[0])
            return [(IPPROTO_IPV6, IPV6_PKTINFO, struct.pack("16sI", address, 1))]
        if self.__endpoint.has_option(IP_PKTINFO, IPPROTO_IP):
            return [(IPPROTO_IP, IP_PKTINFO, struct.pack("i", 1) + 2 * socket.inet_aton(host))]
        return []

    def send(self, data: Any, flags: int = 0) -> int:
        end = self.__endpoint
        if end.ready & WRITE and self.__timeout == 0.0:
            return end.send(data)  # type: ignore[no-any-return]
        return end.write(data, self.__timeout, flags)  # type: ignore[no-any-return]

    def sendall(self, data: Any, flags: int = 0) -> None:
        remaining = memoryview(data).cast("B")
        while remaining := remaining[self.send(remaining, flags) :]:
            pass

    def sendto(self, data: Any, *where: Any) -> int:
        if self.type != SOCK_DGRAM:
            return self.send(data)
        # `where` is (address,) or (flags, address).
        return self.__endpoint.sendto(data, where[-1])  # type: ignore[no-any-return]

    def sendmsg(self, buffers: Any, ancdata: Any = (), flags: int = 0, address: Any = None) -> int:
        if any((level, kind) not in PKTINFO_TYPES for level, kind, _ in ancdata):
            raise unsupported_error("socket.sendmsg with ancillary data", "a simulated node is one process")
        data = b"".join(buffers)
        return self.send(data, flags) if address is None else self.sendto(data, address)

    def sendfile(self, file: Any, offset: int = 0, count: int | None = None) -> int:
        send: Callable[..., int] = self._sendfile_use_send  # type: ignore[attr-defined]
        return send(file, offset, count)


def _read_size(buffer: Any, size: int) -> int:
    """The number of bytes to read into a buffer: `size`, or all that fit for 0."""
    room = memoryview(buffer).nbytes
    if not 0 <= size <= room:
        raise ValueError("nbytes is negative or greater than the length of the buffer")
    return size or room


class _Closed:
    """The endpoint of a closed socket. Any use raises EBADF."""

    def __getattr__(self, name: str, value: Any = None) -> Any:
        raise os_error(EBADF)

    __setattr__ = __getattr__


CLOSED: Final = _Closed()
FAMILIES: Final = (socket.AF_INET, socket.AF_INET6, socket.AF_UNIX)
