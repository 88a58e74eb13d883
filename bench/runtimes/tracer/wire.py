"""Applies network faults to a *wire*: one direction of the link between two traced machines.

While a wire has no fault, the native loop delivers its TCP packets without calling Python. Otherwise:

    depart ──► latency ──► arrive ──► _queue ──► _release ──► _deliver

`depart` applies delays, losses, resets and bandwidth limits (`_rules`). After `arrive`, a packet waits in the queue:

- during a partition (`cuts`) or while the receiver has no power, because TCP would retransmit it;
- after a long partition, until TCP's next retransmission (`_backoffs`);
- during a `links.hold` fault (`valve`), which may then release the data at a limited rate (*pacing*);
- while `hold` delays the data for its `receiver`, the number of one connection end.

Datagrams never queue: a partition drops them. The base class `Link` stores `_rules`, `cuts` and `valve` by fault id
(`unit`). Its `stops()` and `rejects()` test for a partition, and also count the current packet as affected.
"""

from collections.abc import Callable, Sequence
from enum import IntEnum
from random import Random
from typing import Final, Protocol

from msgspec import Struct
from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault
from splitbrain.support.units import MILLISECOND, SECOND

from ..processes.networks.link import INITIAL_RTO_NS, Link
from .simulation import Simulation

MIN_LATENCY_NS: Final = MILLISECOND // 20
MAX_LATENCY_NS: Final = MILLISECOND // 2
"""The latency bounds between two machines, without faults."""
BACKOFF_THRESHOLD_NS: Final = 5 * SECOND
"""Retransmission backoff applies only to packets that have waited at least this long."""
MAX_BACKOFF_NS: Final = 120 * SECOND
REFUSAL_DELAY_NS: Final = 25 * MILLISECOND
"""How long a rejecting partition takes to refuse a connection. It bounds the cost of a retry loop without a pause."""


class Flag(IntEnum):
    """The TCP packet types."""

    SYN, SYN_ACK, DATA, FIN, RST, ACK, PROBE = b"SADFRKP"  # One letter each. PROBE is a keepalive.


class Packet(Struct, frozen=True, gc=False):
    """A TCP packet. `receiver` is the number of a connection end, and `flag` is a `Flag`."""

    receiver: int
    flag: int
    data: bytes = b""
    sent: int = 0

    @property
    def is_control(self) -> bool:
        """Whether this is a handshake packet or an ACK, rather than part of the stream that the program reads."""
        return self.flag in (Flag.SYN, Flag.SYN_ACK, Flag.ACK)


class Tap(Protocol):
    """Passively observes the TCP packets on one wire."""

    def arrived(self, packet: Packet, *, is_lost: bool) -> None: ...

    def lost(self, packet: Packet) -> None: ...

    def rejected(self, packet: Packet) -> None: ...


class Wire(Link):
    """A one-way link. `latencies` is None within one machine. `label` identifies the wire in the run's hash."""

    def __init__(self, simulation: Simulation, label: str, latencies: Random | None, tap: Tap | None = None) -> None:
        super().__init__()
        self._tap = tap
        self._timers = simulation.timers
        self._loop = simulation.loop
        draw = None if latencies is None else latencies.random
        self.number = self._loop.add_wire(self, label.encode(), draw, MIN_LATENCY_NS, MAX_LATENCY_NS, tap is not None)
        self._queue: list[Packet] = []
        """The packets that are due but held by a fault, oldest first."""
        self._has_queued_control = False
        """Whether the queue may contain a control packet."""
        self._has_power = True
        """Whether the receiving machine has power."""
        self._is_pacing = False
        """Whether a timer is pending to release more bytes, at the limited rate that follows a hold."""
        self._listener: Callable[[int, bool], None] | None = None
        self._backoffs: dict[int, int] = {}
        """The next retransmission time for each receiver whose packets are waiting after a partition."""
        self._passes: Callable[[Wire, Packet], bool] | None = None
        self._held_receivers: set[int] = set()
        """The receivers whose data is held while other connections continue."""

    @property
    def is_blocked(self) -> bool:
        return bool(self.cuts) or not self._has_power

    @property
    def queued_packets(self) -> Sequence[Packet]:
        """The packets held by a fault."""
        return self._queue

    def listen(self, listener: Callable[[int, bool], None]) -> None:
        """Call `listener` with the time of each data packet that is sent, and whether the wire is open."""
        self._listener = listener
        self._update_loop()

    def intercept(self, passes: Callable[[Wire, Packet], bool]) -> None:
        """Filter arriving data packets with `passes`. A rejected packet resets its connection."""
        self._passes = passes
        self._update_loop()

    def hold(self, receiver: int) -> None:
        """Hold the data for one connection end until `end_hold`. Call `intercept` first."""
        self._held_receivers.add(receiver)

    def is_holding(self, receiver: int) -> bool:
        return receiver in self._held_receivers

    def end_hold(self, receiver: int) -> None:
        self._held_receivers.discard(receiver)
        self._release()

    def set_power(self, has_power: bool) -> None:
        """Set the receiver's power state. While it is off, packets queue, because TCP would retransmit them."""
        self._has_power = has_power
        self._update_loop()
        self._timers.call(0, self._release)

    def cut(self, unit: int) -> None:
        super().cut(unit)
        self._update_loop()

    def disturb(self, fault: Fault, random: Random) -> None:
        super().disturb(fault, random)
        self._update_loop()
        for packet in self._queue:  # A new hold also affects the packets that are already waiting.
            self.valve.count(packet.receiver, fault.unit)

    def restore(self, unit: int, now: int) -> None:
        super().restore(unit, now)
        self._update_loop()
        self._timers.call(0, self._release)

    def back_off(self) -> int:
        """After a partition ends, delay its long-held packets until Linux would retransmit them.

        Return the last retransmission time, or 0 if no packet is waiting for one.
        """
        now = self._timers.now
        unblocked = () if self.is_blocked else self._queue
        for packet in unblocked:
            is_resent = packet.flag in (Flag.SYN, Flag.DATA, Flag.FIN)
            if is_resent and now - packet.sent >= BACKOFF_THRESHOLD_NS and packet.receiver not in self._backoffs:
                due = self._backoffs[packet.receiver] = _next_attempt(packet, now)
                self._timers.call(due - now, self._resend, packet.receiver)
        return max(self._backoffs.values(), default=0)

    def lose_unsent(self, receiver: int | None = None) -> None:
        """Drop the data stuck in the sender's buffers by a blocked wire or a backoff, for one or all receivers."""
        if not self.is_blocked and not self._backoffs:
            return
        packets, self._queue = self._queue, []
        for packet in packets:
            is_unsent = self.is_blocked or packet.receiver in self._backoffs
            # Keep control packets, data that has left the sender, and data for other receivers.
            if packet.is_control or not is_unsent or receiver not in (None, packet.receiver):
                self._queue.append(packet)
            else:
                self._loop.leave_gap(packet.receiver)  # That end accepts no later data.
                self._lose(packet)

    def depart(self, receiver: int, flag: int, data: bytes, sent: int) -> int | None:
        """Return the departure time, or None if lost. This method and the next three implement `WireHooks`."""
        if data and self._listener is not None:
            self._listener(sent, not self.is_blocked)
        due = self.due(len(data), sent)
        if due is None:
            self._lose(Packet(receiver, flag, data, sent))
        return due

    def arrive(self, receiver: int, flag: int, data: bytes, sent: int) -> None:
        packet = Packet(receiver, flag, data, sent)
        if self.rejects():
            self._reject(packet)
            return
        if data and self._passes is not None and not self._passes(self, packet):
            self._lose(packet)
            packet = Packet(receiver, Flag.RST, sent=sent)
        if not self._may_delay:
            self._update_loop()
            self._deliver(packet)
            return

        self._queue.append(packet)
        if packet.is_control:
            self._has_queued_control = True
        else:
            self.valve.count(receiver)
        if not self.stops() and not self._is_held(packet):
            self._release()

    def tap(self, receiver: int, flag: int, data: bytes, sent: int, is_lost: bool) -> None:
        assert self._tap is not None
        self._tap.arrived(Packet(receiver, flag, data, sent), is_lost=is_lost)

    def signal(self, receiver: int, flag: int) -> None:
        """Send a TCP packet that is never retransmitted, such as a keepalive. Faults treat it like a datagram."""

        def arrive() -> None:
            if self._tap is not None:
                self._tap.arrived(Packet(receiver, flag), is_lost=False)
            self._loop.deliver_signal(receiver, flag)

        self.send_datagram(bytes([flag]), self._timers.now, arrive)

    def send_datagram(self, datagram: bytes, sent: int, deliver: Callable[[], None]) -> None:
        """Send a datagram at time `sent`, and call `deliver` when it arrives, unless it is lost."""

        def arrive() -> None:
            if not self.stops() and self._has_power:
                self._loop.record(self.number, datagram)  # Adds it to the run's hash.
                deliver()

        if self._listener is not None:
            self._listener(sent, not self.is_blocked)
        if (due := self.due(len(datagram), sent, is_datagram=True)) is not None:
            self._timers.call(max(due + self._loop.latency(self.number), sent) - self._timers.now, arrive)

    @property
    def _may_delay(self) -> bool:
        """Whether a packet that arrives now may have to wait."""
        return self.is_blocked or bool(self._queue or self._held_receivers) or not self.valve.idle(self._timers.now)

    def _update_loop(self) -> None:
        """Tell the native loop whether it must call `depart` and `arrive` for this wire's packets."""
        sees_arrivals = self._may_delay or self._passes is not None
        sees_departures = bool(self._rules) or self._listener is not None
        self._loop.set_faults(self.number, self.is_blocked, sees_departures, sees_arrivals)

    def _lose(self, packet: Packet) -> None:
        if self._tap is not None:
            self._tap.lost(packet)

    def _reject(self, packet: Packet) -> None:
        """Reset both ends. If only the sender were reset, a client could wait forever for a rejected response."""
        if packet.flag == Flag.SYN:
            self._timers.call(REFUSAL_DELAY_NS, self._reset_sender, packet)
            return
        self._lose(packet)
        self._deliver(Packet(packet.receiver, Flag.RST, sent=packet.sent))
        self._reset_sender(packet)

    def _reset_sender(self, packet: Packet) -> None:
        if self._tap is not None:
            self._tap.rejected(packet)
        self._loop.reset_sender(packet.receiver)

    def _is_held(self, packet: Packet) -> bool:
        """Return whether a backoff, hold or rate limit delays the packet. Holds pass handshakes, as in real mode."""
        if packet.receiver in self._backoffs:
            return packet.flag != Flag.ACK
        is_on_hold = packet.receiver in self._held_receivers
        return not packet.is_control and (is_on_hold or self._is_pacing or self.valve.holds(packet.receiver))

    def _release(self) -> None:
        """Deliver the packets that are no longer held, oldest first."""
        if self.is_blocked:
            return
        packets, self._queue = self._queue, []
        has_control, self._has_queued_control = self._has_queued_control, False
        for index, packet in enumerate(packets):
            if self._is_pacing and not has_control:  # All remaining packets must wait too, and there may be thousands.
                self._queue += packets[index:]
                return
            rest = packet if self._is_held(packet) else self._deliver_at_pace(packet)
            if rest is not None:
                self._queue.append(rest)
                self._has_queued_control |= rest.is_control

    def _deliver_at_pace(self, packet: Packet) -> Packet | None:
        """Deliver as much of the packet as the rate limit allows. Return any remainder, and schedule its release."""
        now = self._timers.now
        data = packet.data
        size = self.valve.admit(len(data), now) if data else 0
        if size == len(data):
            self._deliver(packet)
            return None
        if size:
            self._deliver(replace(packet, data=data[:size]))
        self._is_pacing = True
        self._timers.call(max(self.valve.next_send_at - now, MILLISECOND), self._end_pacing)
        return replace(packet, data=data[size:])

    def _resend(self, receiver: int) -> None:
        del self._backoffs[receiver]
        self._release()

    def _end_pacing(self) -> None:
        self._is_pacing = False
        self._release()

    def _deliver(self, packet: Packet) -> None:
        self._loop.deliver(self.number, packet.receiver, packet.flag, packet.data, packet.sent)


def _next_attempt(packet: Packet, now: int) -> int:
    """Return the next retransmission time. Timeouts double (RFC 6298): data is resent at 0.2, 0.6, 1.4, … 51 s."""
    time = packet.sent
    timeout = SECOND if packet.flag == Flag.SYN else INITIAL_RTO_NS
    while time < now:
        time += timeout
        timeout = min(2 * timeout, MAX_BACKOFF_NS)
    return time
