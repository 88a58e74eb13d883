"""The simulated network stack of one node: its file descriptors, bound ports and connections.

It routes traffic to *endpoints*, which hold the buffers of sockets: a `Stream` (TCP) or a `DatagramEndpoint` (UDP). For
example, when s1 connects to s2:7000:

1. On s1, `connect` gives the connection a unique name, and sends a `Syn` message through the simulator.
2. On s2, `receive` finds the listener on port 7000, creates a stream with the same name, and replies with `SynAck`.
3. Each later segment carries that name, by which `receive` finds its stream.

Two sockets of one node are linked directly. Loopback traffic normally stays in its node, unless the servers were
written to share one machine. `addresses.ports` then has a port for each server, its `owner`, and any node reaches that
server at 127.0.0.1 with that port.
"""

import os
from collections.abc import Callable
from errno import EADDRINUSE, EADDRNOTAVAIL, EALREADY, EBADF, ECONNREFUSED, EINPROGRESS, EINVAL, EISCONN
from functools import partial
from operator import index
from socket import AF_INET6, AF_UNIX, IPPROTO_IPV6, IPV6_V6ONLY, SO_REUSEADDR, SO_REUSEPORT, SOCK_DGRAM, SOCK_STREAM
from typing import Any, Final, TypeGuard

from splitbrain.support.units import MILLISECOND
from splitbrain.systems.node import Message
from splitbrain.systems.services.segments import Datagram, Segment, Syn, SynAck, Unreachable, refusal

from ...crashes.connection_loss import ConnectionLoss
from ..machine.addresses import LOCAL_HOSTS, WILDCARD_HOSTS, parse_ip
from ..machine.machine import Machine
from ..machine.paths import require_writable
from .endpoints import DESCRIPTOR_BASE, DatagramEndpoint, Endpoint, Stream, os_error
from .names import node_at

FIRST_EPHEMERAL_PORT: Final = 32768
"""The first port of the ephemeral range."""
LOOPBACK: Final = "127.0.0.1"
ANY_ADDRESS: Final = "0.0.0.0"
REACTION_TIME_NS: Final = 50 * MILLISECOND
"""The longest time from the end of a connection to the error that it causes. It allows for several stalls."""

Address = tuple[str, int]
"""(host, port). The host is an IPv4 address, regardless of the socket's family."""


class Network:
    """A node's sockets. `connections` has its streams to other nodes, by connection name."""

    __slots__ = ("__dict__", "connections", "written")

    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.connections: dict[str, Stream] = {}
        self.written: list[Stream] = []
        """The streams with buffered data to send."""
        self.files: dict[int, Endpoint] = {}
        """The open sockets and pipes, by descriptor."""
        self._last_descriptor = DESCRIPTOR_BASE
        self._bound: dict[tuple[int, int], list[Endpoint]] = {}
        """The bound sockets, by (socket type, port)."""
        self._paths: dict[Any, Endpoint] = {}
        """The bound Unix sockets, by (device, inode) or abstract name."""
        self._port_counter = 0
        self.visitors: set[str] = set()
        """The nodes whose connections or datagrams have reached a socket."""
        self.misaddressed: Callable[[str], None] = lambda _: None
        """Called when a connection or datagram fails because the program used the loopback address."""
        self.has_broken_connection = False
        """Whether a connection was reset."""
        self.last_loss: int | None = None
        """When a socket last failed, or the program last read the end of a stream, on the machine's clock."""
        self.default_timeout: float | None = None
        """The timeout of new sockets in seconds."""

    @property
    def loss(self) -> ConnectionLoss:
        is_recent = self.last_loss is not None and self.machine.clock - self.last_loss < REACTION_TIME_NS
        if is_recent or self.has_broken_connection:
            return ConnectionLoss.CURRENT
        return ConnectionLoss.NONE if self.last_loss is None else ConnectionLoss.EARLIER

    def note_loss(self) -> None:
        self.last_loss = self.machine.clock

    # Files

    def new_descriptor(self, endpoint: Endpoint) -> int:
        """Allocate a descriptor for the endpoint."""
        self._last_descriptor += 1
        self.files[self._last_descriptor] = endpoint
        endpoint.descriptor_count += 1
        return self._last_descriptor

    def endpoint_of(self, number: int) -> Endpoint:
        """Return a descriptor's endpoint. Raise OSError (EBADF) if it is not open."""
        try:
            return self.files[number]
        except KeyError:
            raise os_error(EBADF) from None

    def close(self, number: int) -> None:
        """Close a descriptor, and its endpoint too if no other descriptor refers to it."""
        if self.machine.dead:
            return
        endpoint = self.endpoint_of(number)
        del self.files[number]
        endpoint.unwatch(number)
        endpoint.descriptor_count -= 1
        if not endpoint.descriptor_count:
            endpoint.close()

    # Ports

    def bind(self, endpoint: Endpoint, address: Any) -> None:
        """Bind an endpoint to a local address."""
        if endpoint.address is not None:
            raise os_error(EINVAL)
        if endpoint.family == AF_UNIX:
            self._bind_path(endpoint, address)
            return
        host, port = self.resolve(address)
        if host not in (ANY_ADDRESS, self.machine.address) and not host.startswith("127."):
            raise os_error(EADDRNOTAVAIL)
        port = port or self._free_port(endpoint.kind)
        self._require_available(endpoint, host, port)
        self._bound.setdefault((endpoint.kind, port), []).append(endpoint)
        endpoint.address = host, port

    def listen(self, endpoint: Endpoint) -> None:
        """Accept connections at its address."""
        if endpoint.family != AF_UNIX:
            if endpoint.address is None:
                self.bind(endpoint, (ANY_ADDRESS, 0))
            self._require_available(endpoint, *endpoint.address)
        endpoint.listen()

    def _require_available(self, endpoint: Endpoint, host: str, port: int) -> None:
        """Raise OSError (EADDRINUSE) if the address conflicts with another socket's."""
        for other in self._bound.get((endpoint.kind, port), ()):
            pair = endpoint, other
            overlaps = other.address[0] == host or ANY_ADDRESS in (other.address[0], host)
            separate_families = other.family != endpoint.family and any(
                sock.has_option(IPV6_V6ONLY, IPPROTO_IPV6) for sock in pair
            )
            reuses_address = not _listens(other) and all(sock.has_option(SO_REUSEADDR) for sock in pair)
            reuses_port = all(sock.has_option(SO_REUSEPORT) for sock in pair)
            if other is not endpoint and overlaps and not (separate_families or reuses_address or reuses_port):
                raise os_error(EADDRINUSE)

    def _bind_path(self, endpoint: Endpoint, path: Any) -> None:
        key = _unix_name(path)
        if isinstance(key, str):
            require_writable(self.machine, key)
            try:
                os.mknod(key, 0o140777)  # Create a socket file, so that directory listings show it.
            except FileExistsError:
                raise os_error(EADDRINUSE) from None
            key = _unix_key(key)
        if key in self._paths:
            raise os_error(EADDRINUSE)
        self._paths[key] = endpoint
        endpoint.address = path

    def release(self, endpoint: Endpoint) -> None:
        """Free the endpoint's port, path and connection name."""
        if isinstance(endpoint, Stream):
            self.forget(endpoint)
        key = endpoint.kind, endpoint.address[1] if type(endpoint.address) is tuple else 0
        if endpoint in self._bound.get(key, ()):
            self._bound[key].remove(endpoint)
        if self._paths:
            self._paths = {file_id: other for file_id, other in self._paths.items() if other is not endpoint}

    def forget(self, stream: Stream) -> None:
        """Remove a stream from this node's connection table."""
        self.connections.pop(stream.name, None)

    def _free_port(self, kind: int) -> int:
        while True:
            self._port_counter += 1
            port = FIRST_EPHEMERAL_PORT + self._port_counter % FIRST_EPHEMERAL_PORT  # 32768 to 65535
            if not self._bound.get((kind, port)):
                return port

    def _receiver(self, kind: int, host: str, port: int, remote: Any = None) -> Endpoint | None:
        """Return the socket that receives at an address, preferring an IPv4 listener or a connected UDP socket."""
        hosts = (host, ANY_ADDRESS, LOOPBACK) if port in self.machine.addresses.ports else (host, ANY_ADDRESS)
        candidates = [endpoint for endpoint in self._bound.get((kind, port), ()) if endpoint.address[0] in hosts]
        if kind == SOCK_STREAM:
            return min(filter(_listens, candidates), key=lambda each: each.family == AF_INET6, default=None)
        candidates = [endpoint for endpoint in candidates if endpoint.remote in (None, remote)]
        return max(candidates, key=lambda each: each.remote is not None, default=None)

    # Addresses

    def resolve(self, address: Any) -> Address:
        """Validate a socket address, and convert it to an `Address`."""
        if not isinstance(address, tuple) or len(address) < 2 or not isinstance(address[0], str | bytes):
            raise TypeError(f"an address must be a tuple of a host and a port, not {address!r}")
        host, port = os.fsdecode(address[0]), index(address[1])
        if not 0 <= port < 1 << 16:
            raise OverflowError("port must be 0-65535.")
        if host in WILDCARD_HOSTS:
            return ANY_ADDRESS, port
        if host in LOCAL_HOSTS:
            return LOOPBACK, port
        try:
            number = parse_ip(host.partition("%")[0])  # without an IPv6 zone, such as %eth0
        except ValueError:
            return self.machine.addresses.of(node_at(self.machine, host)), port
        return str(getattr(number, "ipv4_mapped", None) or number), port

    def _remote_node(self, host: str, port: int) -> str:
        """Return the name of the node at an address, or "" for this node."""
        if host in (LOOPBACK, ANY_ADDRESS) and (owner := self.machine.addresses.owner(port)):
            return "" if owner == self.machine.name else owner
        if host == self.machine.address or host == ANY_ADDRESS or host.startswith("127."):
            return ""
        return node_at(self.machine, host)

    # Connections

    def connect(self, stream: Stream, address: Any) -> None:
        """Start a non-blocking connect. The stream becomes writable once it is established or refused."""
        stream.check()  # Raises a pending error, such as a refusal.
        if stream.connecting:
            raise os_error(EALREADY)
        # As on Linux, the first call after EINPROGRESS succeeds, and only later ones raise EISCONN.
        if stream.is_connected and stream.unconfirmed:
            stream.unconfirmed = False
            return
        if stream.transmit is not None or _listens(stream):
            raise os_error(EISCONN)

        if stream.family == AF_UNIX:
            self._connect_unix(stream, address)
        else:
            self._connect_tcp(stream, *self.resolve(address))
            raise os_error(EINPROGRESS)

    def _connect_unix(self, stream: Stream, address: Any) -> None:
        listener = self._paths.get(_unix_key(_unix_name(address)))
        if not _listens(listener):
            self.note_loss()
            raise os_error(ECONNREFUSED)
        stream.remote = address
        self._connect_locally(stream, listener, "")

    def _connect_tcp(self, stream: Stream, host: str, port: int) -> None:
        peer = self._remote_node(host, port)
        if host == ANY_ADDRESS:
            host = LOOPBACK

        # Choose the source address. A socket that is bound to loopback normally cannot reach another node.
        source_host, source_port = stream.address or (ANY_ADDRESS, self._free_port(SOCK_STREAM))
        if peer and source_host.startswith("127.") and not self.machine.addresses.ports:
            raise os_error(EINVAL)
        if source_host == ANY_ADDRESS:
            source_host = self.machine.address if peer or not host.startswith("127.") else host
        stream.address = source_host, source_port
        stream.remote = host, port
        stream.unconfirmed = True

        if peer:
            # Both ends know the connection by this name. The epoch (boot count) keeps it unique across restarts.
            stream.name = f"{self.machine.name}.{self.machine.epoch}.{self._port_counter}"
            self._port_counter += 1
            stream.peer = peer
            stream.connecting = True
            stream.transmit = partial(self.send, peer)
            stream.set_ready(0)
            self.connections[stream.name] = stream
            self.send(peer, Syn(stream.name, port, source_port))
            return

        # The destination is on this node.
        listener = self._receiver(SOCK_STREAM, host, port)
        if _listens(listener):
            self._connect_locally(stream, listener, stream.address)
        else:
            stream.fail(ECONNREFUSED)
            self._warn_loopback_target(host, port)

    def connect_datagram(self, endpoint: DatagramEndpoint, address: Any) -> None:
        """Connect a datagram socket, which sets its default destination and only accepted source."""
        if endpoint.family == AF_UNIX:
            _unix_key(_unix_name(address))  # Raises if the socket file does not exist.
            endpoint.remote = address
            return
        host, port = self.resolve(address)
        host = LOOPBACK if host == ANY_ADDRESS else host
        if endpoint.address is None:
            local_host = host if host.startswith("127.") else self.machine.address
            self.bind(endpoint, (local_host, 0))
        endpoint.remote = host, port

    def _connect_locally(self, stream: Stream, listener: Stream, source: Any) -> None:
        """Connect two sockets of this node."""
        accepted = Stream(self, listener.family)
        accepted.address = stream.remote
        accepted.remote = source
        _pair(stream, accepted)
        listener.arrive(accepted)

    def new_pair(self) -> tuple[Stream, Stream]:
        """Create a connected pair of Unix sockets."""
        return _pair(Stream(self, AF_UNIX), Stream(self, AF_UNIX))

    # Sending and receiving

    def send(self, peer: str, message: Message) -> None:
        """Send a message to another node, unless this node is dead."""
        if not self.machine.dead:
            self.machine.kernel.send(peer, message)

    def flush(self) -> None:
        """Send the buffered data of all streams."""
        for stream in self.written:
            stream.flush()
        self.written.clear()

    def send_datagram(self, endpoint: DatagramEndpoint, data: bytes, address: Any) -> None:
        """Send a datagram."""
        if endpoint.family == AF_UNIX:
            receiver = self._paths.get(_unix_key(_unix_name(address)))
            if not isinstance(receiver, DatagramEndpoint):
                raise os_error(ECONNREFUSED)
            receiver.arrive(data, endpoint.address)
            return

        host, port = self.resolve(address)
        if not port:
            raise os_error(EINVAL)
        peer = self._remote_node(host, port)
        if not endpoint.address:
            self.bind(endpoint, (ANY_ADDRESS, 0))
        if peer:
            if endpoint.address[0].startswith("127.") and not self.machine.addresses.ports:
                raise os_error(EINVAL)
            self.send(peer, Datagram(port, endpoint.address[1], data))
            return

        bound_host = endpoint.address[0]
        source = (host if bound_host == ANY_ADDRESS else bound_host), endpoint.address[1]
        receiver = self._receiver(SOCK_DGRAM, host, port, source)
        if isinstance(receiver, DatagramEndpoint):
            receiver.arrive(data, source)
            return
        self._warn_loopback_target(host, port)
        if endpoint.remote:
            endpoint.fail(ECONNREFUSED)

    def _warn_loopback_target(self, host: str, port: int) -> None:
        if host == LOOPBACK:
            self.misaddressed(f"looked for a server at {host}:{port}")

    def _warn_loopback_listener(self, kind: int, port: int) -> None:
        if any(endpoint.address[0] == LOOPBACK for endpoint in self._bound.get((kind, port), ())):
            self.misaddressed(f"listens only at {LOOPBACK}:{port}")

    def receive(self, source: str, segment: Segment) -> None:
        """Pass a segment to its stream, or accept or reset an unknown connection."""
        stream = self.connections.get(segment.connection)
        if stream is not None:
            stream.on_segment(segment)
        elif type(segment) is Syn:
            self._accept(source, segment)
        elif refused := refusal(segment):
            self.send(source, refused)

    def _accept(self, source: str, syn: Syn) -> None:
        local_host = self.machine.address
        listener = self._receiver(SOCK_STREAM, local_host, syn.port)
        if not _listens(listener):
            self._warn_loopback_listener(SOCK_STREAM, syn.port)
            self.send(source, refusal(syn))  # type: ignore[arg-type]
            return
        stream = self.connections[syn.connection] = Stream(self, listener.family, syn.connection)
        stream.peer = source
        stream.transmit = partial(self.send, source)
        stream.address = (local_host, syn.port)
        stream.remote = (self.machine.addresses.of(source), syn.source)
        stream.connected()
        self.send(source, SynAck(syn.connection))
        listener.arrive(stream)
        self.visitors.add(source)

    def receive_datagram(self, source: str, datagram: Datagram) -> None:
        """Process an incoming datagram or a port-unreachable error."""
        addresses = self.machine.addresses
        # `source` is the sending node, and `datagram.source` is its port.
        sender = LOOPBACK if addresses.owner(datagram.source) == source else addresses.of(source), datagram.source
        receiver = self._receiver(SOCK_DGRAM, self.machine.address, datagram.port, sender)
        if type(datagram) is Unreachable:
            if receiver is not None and receiver.remote:
                receiver.fail(ECONNREFUSED)
        elif isinstance(receiver, DatagramEndpoint):
            receiver.arrive(datagram.data, sender)
            self.visitors.add(source)
        else:
            self._warn_loopback_listener(SOCK_DGRAM, datagram.port)
            self.send(source, refusal(datagram))  # type: ignore[arg-type]

    def end(self) -> None:
        """Close all descriptors, as the kernel does when a process is killed."""
        for number in [*self.files]:
            self.close(number)


def _pair(one: Stream, other: Stream) -> tuple[Stream, Stream]:
    """Connect two streams directly to each other."""
    one.transmit, other.transmit = other.on_segment, one.on_segment
    one.connected()
    other.connected()
    return one, other


def _listens(endpoint: Endpoint | None) -> TypeGuard[Stream]:
    return isinstance(endpoint, Stream) and endpoint.accept_queue is not None


def family_address(family: int, address: Any) -> Any:
    """Convert an address to the form that sockets of this family report."""
    if address is None:
        return "" if family == AF_UNIX else family_address(family, (ANY_ADDRESS, 0))
    if family != AF_INET6:
        return address
    host, port = address
    known = {ANY_ADDRESS: "::", LOOPBACK: "::1"}
    return known.get(host, f"::ffff:{host}"), port, 0, 0


def _unix_name(path: Any) -> str | bytes:
    """Return a Unix socket's absolute path, or bytes for a name in the abstract namespace."""
    if isinstance(path, bytes) and path[:1] == b"\0":
        return path
    name = os.fsdecode(path)
    return name.encode() if name[:1] == "\0" else os.path.abspath(name)


def _unix_key(path: str | bytes) -> Any:
    """Return a Unix socket's abstract name or (device, inode). Raise OSError if its file does not exist."""
    if isinstance(path, bytes):
        return path
    status = os.stat(path)
    return status.st_dev, status.st_ino
