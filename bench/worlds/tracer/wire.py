"""One direction between two traced machines. It decides when each packet arrives, in virtual time."""

from collections.abc import Callable, Hashable, Sequence
from enum import Enum
from random import Random
from typing import Final, NamedTuple, Protocol

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import MILLISECOND

from ..processes.networks.link import Link
from ..processes.timers import Timers

FASTEST: Final = MILLISECOND // 20
SLOWEST: Final = MILLISECOND // 2
"""The bounds of the time that a packet takes between two machines, without faults."""


class Flag(bytes, Enum):
    """The kinds of packets of a connection, named as in TCP."""

    SYN = b"S"
    SYN_ACK = b"A"
    DATA = b"D"
    FIN = b"F"
    RST = b"R"
    ACK = b"K"
    PROBE = b"P"


class Connection(NamedTuple):
    """The `number`-th connection of a run. The node `dialler` has called this port of another node."""

    number: int
    dialler: str
    port: int


class Receiver(Hashable, Protocol):
    """An end of a connection."""

    latest: int
    """When the latest packet for it arrives. No packet overtakes another."""

    connection: Connection
    has_gap: bool
    """Whether a packet for it is lost for good, so that it must take no later data."""

    @property
    def drops_data(self) -> bool: ...

    def receive(self, flag: Flag, data: bytes) -> None: ...


class Packet(Struct, frozen=True):
    receiver: Receiver
    flag: Flag
    data: bytes = b""
    sent: int = 0

    @property
    def is_control(self) -> bool:
        """Whether it is no part of the stream that the program reads."""
        return self.flag in (Flag.SYN, Flag.SYN_ACK, Flag.ACK)


class Tap(Protocol):
    """Watches the packets of connections on one wire, and changes nothing."""

    def arrived(self, packet: Packet) -> None: ...

    def lost(self, packet: Packet) -> None: ...


class Wire(Link):
    """`latencies` draws how long packets take; a wire within one machine has none.

    `note` is told each arrival.
    """

    def __init__(
        self, timers: Timers, latencies: Random | None, note: Callable[[bytes], None], tap: Tap | None = None
    ) -> None:
        super().__init__()
        self._tap = tap
        self._timers = timers
        self._latencies = latencies
        self._note = note
        self._kept: list[Packet] = []
        """The packets that are due, and that a cut or a hold keeps back. The oldest is the first."""
        self._has_power = True
        """Whether the receiving machine has power."""
        self._paces = False
        """Whether a release is planned, for the next bytes at the pace that follows a hold."""

    @property
    def is_blocked(self) -> bool:
        return bool(self.cuts) or not self._has_power

    @property
    def kept(self) -> Sequence[Packet]:
        """The packets that a fault keeps back."""
        return self._kept

    def set_power(self, has_power: bool) -> None:
        """Packets for a machine without power wait as in a cut, because their sender would repeat them."""
        self._has_power = has_power
        self._timers.call(0, self._release)

    def disturb(self, fault: Fault, random: Random) -> None:
        super().disturb(fault, random)
        for packet in self._kept:
            self.valve.count(packet.receiver, fault.unit)

    def mend(self, unit: int, now: int) -> None:
        super().mend(unit, now)
        self._timers.call(0, self._release)

    def lose_unsent(self, receiver: Receiver | None = None) -> None:
        """Lose the data that waits in the sender's buffers until the wire is open: all, or that for one receiver."""
        if not self.is_blocked:
            return
        packets, self._kept = self._kept, []
        for packet in packets:
            if packet.is_control or receiver not in (None, packet.receiver):
                self._kept.append(packet)
            else:
                packet.receiver.has_gap = True
                self._lose(packet)

    def send(self, packet: Packet, sent: int) -> None:
        """Carry a packet of a connection, which leaves at the time `sent`."""
        receiver, due = packet.receiver, self.due(len(packet.data), sent)
        if due is None:
            self._lose(packet)
            packet, due = Packet(receiver, Flag.RST), sent
        receiver.latest = max(receiver.latest, due + self._latency(), sent)
        self._timers.call(receiver.latest - self._timers.now, self._arrive, packet)

    def post(self, datagram: bytes, sent: int, deliver: Callable[[], None]) -> None:
        """Carry a datagram, which leaves at the time `sent`. `deliver` is called when it arrives, unless it is lost."""

        def arrive() -> None:
            if not self.stops() and self._has_power:
                self._note(datagram)
                deliver()

        if (due := self.due(len(datagram), sent, is_datagram=True)) is not None:
            self._timers.call(max(due + self._latency(), sent) - self._timers.now, arrive)

    def signal(self, packet: Packet, deliver: Callable[[], None]) -> None:
        """Carry a packet of a connection that TCP does not repeat if it is lost. It leaves now."""

        def arrive() -> None:
            if self._tap is not None:
                self._tap.arrived(packet)
            deliver()

        self.post(packet.flag.value, self._timers.now, arrive)

    def _lose(self, packet: Packet) -> None:
        if self._tap is not None:
            self._tap.lost(packet)

    def _latency(self) -> int:
        return 0 if self._latencies is None else int(self._latencies.uniform(FASTEST, SLOWEST))

    def _arrive(self, packet: Packet) -> None:
        if not (self.is_blocked or self._kept) and self.valve.idle(self._timers.now):
            self._deliver(packet)
            return
        self._kept.append(packet)
        if not packet.is_control:
            self.valve.count(packet.receiver)
        if not self.stops() and not self._is_held(packet):
            self._release()

    def _is_held(self, packet: Packet) -> bool:
        """A hold lets handshakes pass, as in real time."""
        return not packet.is_control and (self._paces or self.valve.holds(packet.receiver))

    def _release(self) -> None:
        """Deliver the packets that no fault keeps back any more, the oldest first."""
        if self.is_blocked:
            return
        packets, self._kept = self._kept, []
        for packet in packets:
            rest = packet if self._is_held(packet) else self._deliver_at_pace(packet)
            if rest is not None:
                self._kept.append(rest)

    def _deliver_at_pace(self, packet: Packet) -> Packet | None:
        """Deliver as much of the packet as the valve admits now. Returns the rest, for which a release is planned."""
        now, data = self._timers.now, packet.data
        size = self.valve.admit(len(data), now) if data else 0
        if size == len(data):
            self._deliver(packet)
            return None
        if size:
            self._deliver(replace(packet, data=data[:size]))
        self._paces = True
        self._timers.call(max(self.valve.free - now, MILLISECOND), self._go_on)
        return replace(packet, data=data[size:])

    def _go_on(self) -> None:
        self._paces = False
        self._release()

    def _deliver(self, packet: Packet) -> None:
        self._note(packet.flag + packet.data)
        if self._tap is not None:
            self._tap.arrived(packet)
        packet.receiver.receive(packet.flag, packet.data)
