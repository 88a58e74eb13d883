"""A TCP proxy for each direction between two nodes, on the loopback interface.

    python -m splitbrain.bench.worlds.processes.networks.proxies FILE_DESCRIPTOR

Each direction has its own port, which leads to the other node. Faults act on the bytes of one read, here called a
packet. A packet that a wire would lose is delivered later, because TCP would send it again.
"""

import asyncio
import socket
import struct
import sys
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import MILLISECOND, SECOND
from splitbrain.systems.random_streams import stream

from .helper_process import obey, opened
from .packets import Rule
from .valve import Valve
from .wires import LOOPBACK, Place, new_socket

CHUNK: Final = 1 << 16
DEPTH: Final = 64
"""How many packets may be under way on a connection, before the sender has to wait."""
AGAIN: Final = SECOND // 5
"""After how long TCP sends again what was lost (nanoseconds); twice as long each further time."""
_RESET: Final = struct.pack("ii", 1, 0)

Ends = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Link:
    """One direction between two nodes."""

    def __init__(self) -> None:
        self.target: Place | None = None
        self.cuts: dict[int, int] = {}
        self._rules: dict[int, Rule] = {}
        self._gone: Counter[int] = Counter()
        self._open = asyncio.Event()
        self._open.set()
        self._valve = Valve()
        self._waiting: list[asyncio.StreamWriter] = []
        """The connection of each packet that waits at the valve, in the order of arrival."""
        self._changed = asyncio.Event()

    def cut(self, unit: int) -> None:
        """Hold back what passes from now on, until the cut is mended: TCP would send again what a cut has lost."""
        self.cuts[unit] = 0
        self._open.clear()

    def disturb(self, fault: Fault, rule: Rule) -> None:
        """Have what passes be late, as the fault says."""
        if fault.family == "links.hold":
            self._valve.hold(fault, rule.random)
            for connection in self._waiting:
                self._valve.count(connection, fault.unit)
            self._wake()
        else:
            self._rules[fault.unit] = rule

    def mend(self, unit: int) -> None:
        """End what a unit does."""
        rule = self._rules.pop(unit, None)
        self._gone[unit] += self.cuts.pop(unit, 0) + (rule.count if rule else 0)
        self._valve.mend(unit, time.monotonic_ns())
        self._wake()
        if not self.cuts:
            self._open.set()

    def take_counts(self) -> Counter[int]:
        """How many packets each unit has affected since this was last asked."""
        counts, self._gone = self._gone, Counter()
        for unit, rule in self._rules.items():
            counts[unit] += rule.count
            rule.count = 0
        counts.update(self.cuts)
        counts.update(self._valve.take_counts())
        self.cuts = dict.fromkeys(self.cuts, 0)
        return counts

    def due(self, size: int, now: int) -> int | None:
        """When a packet that comes now may pass; None if it resets its connection."""
        due = now
        for rule in self._rules.values():
            fault, random = rule.fault, rule.random
            if fault.family == "packets.bandwidth":
                due = rule.free = max(rule.free, due) + size * SECOND // fault.bandwidth
            elif fault.family == "packets.delay":
                due += fault.delay + int(random.uniform(-1, 1) * fault.jitter)
            elif random.random() >= fault.rate:
                continue
            elif fault.family == "packets.reset":
                rule.count += 1
                return None
            else:
                due += AGAIN
                wait = AGAIN
                while wait < SECOND and random.random() < fault.rate:
                    wait *= 2
                    due += wait
            rule.count += 1
        return due

    async def opened(self) -> None:
        """Wait until nothing cuts it."""
        for unit in self.cuts:
            self.cuts[unit] += 1
            break
        await self._open.wait()

    def arrive(self, connection: asyncio.StreamWriter) -> None:
        """Give a packet its place in the order of the link. `write` must follow."""
        self._waiting.append(connection)
        self._valve.count(connection)

    async def write(self, connection: asyncio.StreamWriter, chunk: bytes) -> None:
        """Write a packet when no hold keeps it. At a pace, the oldest packet of all connections passes first."""
        valve = self._valve
        while True:
            now = time.monotonic_ns()
            if valve.holds(connection):
                await self._changed.wait()
                continue
            if valve.idle(now) or connection is next(each for each in self._waiting if not valve.holds(each)):
                size = valve.admit(len(chunk), now)
                if not connection.is_closing():
                    connection.write(chunk[:size])
                if not (chunk := chunk[size:]):
                    break
            await asyncio.sleep(max(valve.free - now, MILLISECOND) / SECOND)
        self._waiting.remove(connection)

    def _wake(self) -> None:
        self._changed.set()
        self._changed.clear()


class Mesh:
    """Proxies between these nodes. Faults draw from `seed`. Raises OSError if there are no ports for them."""

    def __init__(self, names: Sequence[str], seed: int) -> None:
        self._seed = seed
        self._links = {(src, dst): Link() for src in names for dst in names if src != dst}
        self._sockets = {ends: listening() for ends in self._links}
        self._relays: list[asyncio.Task[None]] = []

    def places(self) -> dict[tuple[str, str], int]:
        """The port of each direction."""
        return {ends: end.getsockname()[1] for ends, end in self._sockets.items()}

    def new_socket(self, name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """A socket for TCP or for UDP; all nodes are in the same place."""
        return new_socket(kind)

    def target(self, dst: str, place: Place) -> None:
        """Pass connections to this node on to this place from now on."""
        for ends, link in self._links.items():
            if ends[1] == dst:
                link.target = place

    def relay(self, src: str, dst: str, place: Place) -> Place:
        """Open one more proxy, for a server with several ports. On loopback it has the server's own address."""
        end = listening(place[0] if place[0].startswith("127.") else LOOPBACK)
        end.listen()
        self._relays.append(asyncio.create_task(self._serve(src, dst, end, place)))
        address, port = end.getsockname()
        return address, port

    def cut(self, src: str, dst: str, unit: int) -> None:
        """Let nothing pass from one node to the other from now on."""
        self._links[src, dst].cut(unit)

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        """Do to what one node sends to the other what the fault says, from now on."""
        draws = stream(self._seed, "packets", str(fault.unit), src, dst)
        self._links[src, dst].disturb(fault, Rule(fault, draws))

    def mend(self, src: str, dst: str, unit: int) -> None:
        """End what a unit does to the link."""
        self._links[src, dst].mend(unit)

    def take_counts(self) -> dict[int, int]:
        """How many packets each unit has affected since this was last asked."""
        counts: Counter[int] = Counter()
        for link in self._links.values():
            counts.update(link.take_counts())
        return {unit: count for unit, count in counts.items() if count}

    async def serve(self) -> None:
        """Take connections from now on."""
        for (src, dst), end in self._sockets.items():
            await self._serve(src, dst, end)

    async def _serve(self, src: str, dst: str, end: socket.socket, place: Place | None = None) -> None:
        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await connect((reader, writer), self._links[src, dst], self._links[dst, src], place)

        await asyncio.start_server(accept, sock=end)


def listening(address: str = LOOPBACK) -> socket.socket:
    """A socket at a free port."""
    end = new_socket()
    end.bind((address, 0))
    return end


async def connect(near: Ends, there: Link, back: Link, place: Place | None = None) -> None:
    """Connect somebody with the node at the end of a link, and carry what both say until one of them ends it."""
    await there.opened()
    try:
        target = place or there.target
        if target is None:
            raise ConnectionRefusedError
        far = await asyncio.open_connection(*target)
    except OSError:
        near[1].close()
        return
    for _, writer in (near, far):
        writer.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    await asyncio.gather(carry(near, far, there), carry(far, near, back))


async def carry(source: Ends, sink: Ends, link: Link) -> None:
    """Take what one end says to the other end, when it is due."""
    queue: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue(DEPTH)
    delivery = asyncio.create_task(deliver(queue, sink[1], link))
    with suppress(OSError):
        while chunk := await source[0].read(CHUNK):
            due = link.due(len(chunk), time.monotonic_ns())
            if due is None:
                for _, writer in (source, sink):
                    reset(writer)
                break
            link.arrive(sink[1])
            await queue.put((due, chunk))
    link.arrive(sink[1])
    await queue.put((0, b""))
    await delivery


async def deliver(queue: asyncio.Queue[tuple[int, bytes]], writer: asyncio.StreamWriter, link: Link) -> None:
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
        await link.opened()
        await link.write(writer, chunk)
        with suppress(OSError):
            if not writer.is_closing():
                await writer.drain()


def reset(writer: asyncio.StreamWriter) -> None:
    """End a connection at once, and have the other end told (RST)."""
    with suppress(OSError):
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
    writer.transport.abort()


async def run() -> None:
    """Make the proxies that the bench asks for, and obey it until it has ended."""
    made = opened(Mesh)
    if made is None:
        return
    control, mesh = made
    assert isinstance(mesh, Mesh)
    await mesh.serve()
    ended = asyncio.Event()

    def command() -> None:
        if not obey(control, mesh):
            ended.set()

    asyncio.get_running_loop().add_reader(control.fileno(), command)
    await ended.wait()
    sys.exit()


if __name__ == "__main__":
    asyncio.run(run())
