"""Records the data sent between traced nodes for the failure report."""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import count
from typing import Final, NamedTuple

from msgspec.structs import replace

from splitbrain.reports.traffic.transfer import Disconnect, Ending, Transfer

from .capture import PacketCapture
from .simulation import Simulation
from .wire import MAX_LATENCY_NS, Flag, Packet

_PORT, _PAYLOAD = slice(22, 24), slice(28, None)
"""The destination port and the payload of an IP packet that carries UDP."""
LATE_AFTER_NS: Final = 2 * MAX_LATENCY_NS
"""Data that takes longer was held by a fault. Without one, a packet may still wait for the packet before it."""


class Connection(NamedTuple):
    """The `number`-th connection of a run, opened by node `dialler` to `port` on another node."""

    number: int
    dialler: str
    port: int


class TrafficLog:
    """The traffic of one run. `transfers` holds the delivered data in arrival order."""

    def __init__(self, simulation: Simulation) -> None:
        self.transfers: list[Transfer] = []
        self.disconnects: list[Disconnect] = []
        self._established: set[Connection] = set()
        self._simulation = simulation
        self._lost: list[Transfer] = []
        self._datagrams: dict[int, Transfer] = {}
        """The undelivered datagrams, keyed by number."""
        self._numbers = count()
        self._connections: dict[int, Connection] = {}
        """Keyed by connection end number."""

    def connect(self, ends: Iterable[int], dialler: str, port: int) -> None:
        """Register a new connection between two nodes."""
        # Each connection has two entries, one per end. Connections are numbered from 1.
        self._connections |= dict.fromkeys(ends, Connection(len(self._connections) // 2 + 1, dialler, port))

    def connection_of(self, end: int) -> int:
        """Return the number of the connection with this end, or 0 if it is not between two nodes."""
        return self._connections[end].number if end in self._connections else 0

    def add(self, src: str, dst: str, packet: Packet, *, is_lost: bool) -> None:
        """Record a TCP packet as delivered now or as lost."""
        if packet.data:
            (self._lost if is_lost else self.transfers).append(self._transfer(src, dst, packet))
        else:
            self._track_connection(src, dst, packet, is_lost=is_lost)

    def datagram_sent(self, src: str, dst: str, packet: bytes, sent: int) -> int:
        """Record an outgoing datagram, given as an IP packet, and return its number."""
        number = next(self._numbers)
        port = int.from_bytes(packet[_PORT])
        data = packet[_PAYLOAD]
        recorded = self._simulation.truncate_for_report("transfer", data)
        # Connection 0 marks a datagram. `datagram_delivered` corrects the arrival time and `is_late`.
        self._datagrams[number] = Transfer(0, src, port, src, dst, len(data), sent, sent, False, recorded)
        return number

    def datagram_delivered(self, number: int) -> None:
        """Record that the datagram with this number has just arrived."""
        datagram = self._datagrams.pop(number)
        now = self._simulation.now
        self.transfers.append(replace(datagram, arrived=now, is_late=now - datagram.sent > LATE_AFTER_NS))

    def undelivered(self, waiting: Iterable[tuple[str, str, Packet]]) -> list[Transfer]:
        """Return the transfers that are lost or still `waiting` on a wire, sorted by send time."""
        held = [self._transfer(src, dst, packet) for src, dst, packet in waiting if packet.data and src != dst]
        return sorted((*self._lost, *self._datagrams.values(), *held), key=lambda each: each.sent)

    def _track_connection(self, src: str, dst: str, packet: Packet, *, is_lost: bool) -> None:
        """Record the effect of a packet without data on the node that opened its connection."""
        connection = self._connections[packet.receiver]
        is_established = connection in self._established
        how: Ending
        if src == connection.dialler:
            if packet.flag == Flag.FIN or (packet.flag == Flag.RST and not is_established):
                how = "closed locally" if is_established else "abandoned while connecting"
                self.disconnects.append(Disconnect(connection.number, src, dst, packet.sent, how))
        elif is_lost:
            return
        elif packet.flag == Flag.SYN_ACK:
            self._established.add(connection)
        elif packet.flag in (Flag.FIN, Flag.RST):
            how = "closed by the peer"
            if packet.flag == Flag.RST:
                how = "reset" if is_established else "refused"
            self.disconnects.append(Disconnect(connection.number, dst, src, self._simulation.now, how))

    def _transfer(self, src: str, dst: str, packet: Packet) -> Transfer:
        sent = packet.sent
        now = self._simulation.now
        data = self._simulation.truncate_for_report("transfer", packet.data)
        connection = self._connections[packet.receiver]
        return Transfer(*connection, src, dst, len(packet.data), sent, now, now - sent > LATE_AFTER_NS, data)


@dataclass(frozen=True)
class WireTap:
    """Passes the packets on the wire from `src` to `dst` to the traffic log and the packet capture."""

    src: str
    dst: str
    log: TrafficLog | None
    capture: PacketCapture | None

    def arrived(self, packet: Packet, *, is_lost: bool) -> None:
        """Record a packet that reached `dst`. It `is_lost` if no program there can receive it."""
        if self.capture is not None:
            self.capture.segment(packet)
        if self.log is not None:
            self.log.add(self.src, self.dst, packet, is_lost=is_lost)

    def lost(self, packet: Packet) -> None:
        """Record a packet that a fault dropped on the way. The capture has only packets that arrived."""
        if self.log is not None:
            self.log.add(self.src, self.dst, packet, is_lost=True)

    def rejected(self, packet: Packet) -> None:
        """Record the reset that a rejecting partition returns to the packet's sender."""
        if self.log is not None:
            self.log.add(self.dst, self.src, Packet(packet.receiver, Flag.RST), is_lost=False)
