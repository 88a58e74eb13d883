"""A helper process that injects network faults without privileges, by proxying TCP connections on loopback.

    python -m splitbrain.bench.runtimes.processes.networks.proxies FILE_DESCRIPTOR

To reach n2, n1 connects to the proxy port for (n1, n2). `connect` then opens a connection to n2, and runs two tasks for
each direction:

1. `forward` reads a chunk, called a *packet*, asks the link's faults when it is due, and queues it.
2. `deliver` waits for that time and for the end of any partition, and writes the packet.

The last step also passes the link's `valve`, which implements the fault `links.hold`. It blocks some connections, and
may afterwards limit the rate. The main process calls the methods of `ProxyMesh` over the socket FILE_DESCRIPTOR.
"""

import asyncio
import socket
import struct
import sys
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import Final

from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream

from .framing import LOOPBACK, SocketAddress, new_socket
from .helper_process import create_network, serve_command
from .link import MAX_PACKET_BYTES, Link

MAX_QUEUED_PACKETS: Final = 64
"""How many packets may be under way on a connection, before the sender has to wait."""
_LINGER_ZERO: Final = struct.pack("ii", 1, 0)

Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class ProxiedLink(Link):
    """The faults on one direction between two nodes, with methods to wait for them. `unit` is a fault's ID."""

    def __init__(self) -> None:
        super().__init__()
        self.target: SocketAddress | None = None
        self._open = asyncio.Event()  # Set while no partition cuts the link.
        self._open.set()
        self._waiting: list[asyncio.StreamWriter] = []
        """The connection of each packet that waits at the valve, in the order of arrival."""
        self._changed = asyncio.Event()  # Wakes held packets when a fault starts or ends.

    def cut(self, unit: int) -> None:
        super().cut(unit)
        self._open.clear()

    def disturb(self, fault: Fault, random: Random) -> None:
        super().disturb(fault, random)
        for connection in self._waiting:  # A new hold also affects the packets that already wait.
            self.valve.count(connection, fault.unit)
        self._wake()

    def restore(self, unit: int, now: int) -> None:
        super().restore(unit, now)
        self._wake()
        if not self.cuts:
            self._open.set()

    async def wait_until_uncut(self) -> None:
        """Wait until no partition cuts this link."""
        if self.stops():
            await self._open.wait()

    def arrive(self, connection: asyncio.StreamWriter) -> None:
        """Append a packet to the link's arrival order. A call of `write` must follow."""
        self._waiting.append(connection)
        self.valve.count(connection)

    async def write(self, connection: asyncio.StreamWriter, chunk: bytes) -> None:
        """Write a packet once the valve lets it pass, in several parts if the rate is limited."""
        valve = self.valve
        while True:
            now = time.monotonic_ns()
            if valve.holds(connection):
                await self._changed.wait()
                continue
            # While the valve is active, only the oldest packet that is not held may pass. `admit` says how many bytes.
            if valve.idle(now) or connection is next(other for other in self._waiting if not valve.holds(other)):
                size = valve.admit(len(chunk), now)
                if not connection.is_closing():
                    connection.write(chunk[:size])
                if not (chunk := chunk[size:]):
                    break
            await asyncio.sleep(max(valve.next_send_at - now, MILLISECOND) / SECOND)
        self._waiting.remove(connection)

    def _wake(self) -> None:
        self._changed.set()
        self._changed.clear()


class ProxyMesh:
    """Proxies between these nodes. Faults draw from `seed`. Raises OSError if there are no ports for them."""

    def __init__(self, names: Sequence[str], seed: int) -> None:
        self._seed = seed
        self._links = {(src, dst): ProxiedLink() for src in names for dst in names if src != dst}
        self._sockets = {ends: bound_socket() for ends in self._links}
        self._relays: list[asyncio.Task[None]] = []  # asyncio keeps only weak references to tasks.

    def locations(self) -> dict[tuple[str, str], int]:
        """The port of each direction."""
        return {direction: listener.getsockname()[1] for direction, listener in self._sockets.items()}

    def new_socket(self, name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """Create a TCP or UDP socket. All nodes share one network."""
        return new_socket(kind)

    def target(self, dst: str, endpoint: SocketAddress) -> None:
        """Forward future connections for the node `dst` to `endpoint`."""
        for (_, receiver), link in self._links.items():
            if receiver == dst:
                link.target = endpoint

    def relay(self, src: str, dst: str, endpoint: SocketAddress) -> SocketAddress:
        """Open one more proxy, for a server with several ports. On loopback it has the server's own address."""
        end = bound_socket(endpoint[0] if endpoint[0].startswith("127.") else LOOPBACK)
        end.listen()
        self._relays.append(asyncio.create_task(self._serve(src, dst, end, endpoint)))
        address, port = end.getsockname()
        return address, port

    def cut(self, src: str, dst: str, unit: int) -> None:
        """Let nothing pass from one node to the other from now on."""
        self._links[src, dst].cut(unit)

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        """Start applying the fault to data from `src` to `dst`."""
        draws = stream(self._seed, "packets", str(fault.unit), src, dst)
        self._links[src, dst].disturb(fault, draws)

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End a fault on this link."""
        self._links[src, dst].restore(unit, time.monotonic_ns())

    def take_counts(self) -> dict[int, int]:
        """Return how many packets each fault has affected since the last call."""
        counts: Counter[int] = Counter()
        for link in self._links.values():
            counts.update(link.take_counts())
        return {unit: count for unit, count in counts.items() if count}

    async def serve(self) -> None:
        """Start accepting connections."""
        for (src, dst), end in self._sockets.items():
            await self._serve(src, dst, end)

    async def _serve(self, src: str, dst: str, end: socket.socket, endpoint: SocketAddress | None = None) -> None:
        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await connect((reader, writer), self._links[src, dst], self._links[dst, src], endpoint)

        await asyncio.start_server(accept, sock=end)


def bound_socket(address: str = LOOPBACK) -> socket.socket:
    """A socket at a free port."""
    end = new_socket()
    end.bind((address, 0))
    return end


async def connect(
    near: Streams, outbound: ProxiedLink, inbound: ProxiedLink, endpoint: SocketAddress | None = None
) -> None:
    """Connect an accepted connection to its target, and forward both directions until either side closes."""
    _, near_writer = near
    if outbound.rejects():
        reset(near_writer)
        return

    await outbound.wait_until_uncut()
    try:
        target = endpoint or outbound.target
        if target is None:
            raise ConnectionRefusedError
        far = await asyncio.open_connection(*target)
    except OSError:
        near_writer.close()
        return
    for _, writer in (near, far):
        writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    await asyncio.gather(forward(near, far, outbound), forward(far, near, inbound))


async def forward(source: Streams, sink: Streams, link: ProxiedLink) -> None:
    """Forward data from `source` to `sink`, applying the link's faults."""
    source_reader, source_writer = source
    _, sink_writer = sink
    queue: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue(MAX_QUEUED_PACKETS)
    delivery = asyncio.create_task(deliver(queue, sink_writer, link))
    with suppress(OSError):
        while chunk := await source_reader.read(MAX_PACKET_BYTES):
            due = link.due(len(chunk), time.monotonic_ns())
            if due is None or link.rejects():  # A `packets.reset` fault, or a partition that rejects connections.
                reset(source_writer)
                reset(sink_writer)
                break
            link.arrive(sink_writer)
            await queue.put((due, chunk))

    link.arrive(sink_writer)
    await queue.put((0, b""))  # The end of the stream.
    await delivery


async def deliver(queue: asyncio.Queue[tuple[int, bytes]], writer: asyncio.StreamWriter, link: ProxiedLink) -> None:
    """Pass on packets in their order, until an empty one ends the connection."""
    while True:
        due, chunk = await queue.get()
        if not chunk:
            await link.write(writer, chunk)
            writer.close()
            return
        wait = due - time.monotonic_ns()
        if wait > 0:
            await asyncio.sleep(wait / SECOND)
        await link.wait_until_uncut()
        await link.write(writer, chunk)
        with suppress(OSError):
            if not writer.is_closing():
                await writer.drain()


def reset(writer: asyncio.StreamWriter) -> None:
    """Abort a connection with a TCP reset."""
    with suppress(OSError):
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _LINGER_ZERO)
    writer.transport.abort()


async def run() -> None:
    """Create the requested proxies, and serve commands until the control socket closes."""
    made = create_network(ProxyMesh)
    if made is None:
        return
    control, mesh = made
    assert isinstance(mesh, ProxyMesh)
    await mesh.serve()
    ended = asyncio.Event()

    def command() -> None:
        if not serve_command(control, mesh):
            ended.set()

    asyncio.get_running_loop().add_reader(control.fileno(), command)
    await ended.wait()
    sys.exit()


if __name__ == "__main__":
    asyncio.run(run())
