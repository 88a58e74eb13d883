"""A TCP connection between traced programs, as the bench carries it: two ends that send each other packets.

Each end is a local socket of the bench that is joined to the socket of a program (_native/calls/connections.hpp).
"""

import fcntl
import select
import socket
import termios
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from errno import EAGAIN, ECONNRESET, ETIMEDOUT
from functools import partial
from typing import Final, NamedTuple

from splitbrain.support.units import SECOND

from ..processes.networks.link import CHUNK
from .simulation import Simulation
from .timeouts import Options, Timeouts
from .wire import Connection, Flag, Packet, Wire

WINDOW: Final = 4 << 20
"""How many bytes may be under way in one direction, before the sender has to wait."""
SYN_AGAIN: Final = SECOND
"""After how long a connection is tried again whose listener had a full backlog."""
TIME_WAIT: Final = 60 * SECOND
"""For how long the end that has closed first keeps its port."""


class Port(NamedTuple):
    node: str
    number: int


class Ends:
    """All open ends of a run, and the epoll object that tells which of them are ready."""

    def __init__(self, simulation: Simulation) -> None:
        self.timers = simulation.timers
        self.tracer = simulation.tracer
        self.poll = select.epoll()
        self.open: dict[int, End] = {}
        """By their descriptors."""
        self.by_number: dict[int, End] = {}
        self.time_wait: dict[Port, int] = {}
        """Until when closed connections keep each port."""

    def is_in_use(self, port: Port) -> bool:
        """Whether a connection has this port, so that a socket without SO_REUSEADDR cannot be bound to it."""
        if self.timers.now < self.time_wait.get(port, 0):
            return True
        return any(end.port == port and end.keeps_port for end in self.open.values())

    def cut_power(self, node: str) -> None:
        """The programs of this node have just been killed. Their peers on other nodes will not be told."""
        for end in [*self.open.values()]:
            if end.port.node == node and end.peer.port.node != node and end.is_orphan:
                end.forget()
        self.time_wait = {port: until for port, until in self.time_wait.items() if port.node != node}

    def close(self) -> None:
        for end in self.open.values():
            end.socket.close()
        self.poll.close()


class End:
    """`wire` leads to the `peer`, and `wake` has the program at this end run. The tracer knows it by its `number`."""

    peer: "End"
    connection: Connection

    def __init__(
        self, ends: Ends, number: int, port: Port, joined: socket.socket, wire: Wire, wake: Callable[[], None]
    ) -> None:
        joined.setblocking(False)
        self.number = number
        self.port = port
        self.socket = joined
        self.latest = 0
        self.is_established = self.is_closed = self.has_gap = False
        self.under_way = 0
        """The bytes for this end that its program has not got yet."""
        self.received = 0
        """The bytes that have arrived. A FIN counts as one."""
        self.timeouts = Timeouts(ends.timers, self._probe, self._time_out)
        self._ends = ends
        self._wire = wire
        self._wake = wake
        self._arrived: deque[tuple[Flag, bytes]] = deque()
        """The packets that the program's socket has not taken yet."""
        self._has_sent_fin = self._has_got_fin = False
        self._closed_first: int | None = None
        """When it has sent its FIN, if that was before it got one."""
        self._was_stopped = False
        """Whether the program may be waiting because the window was full."""
        self._events = 0
        ends.open[joined.fileno()] = ends.by_number[number] = self

    @property
    def is_orphan(self) -> bool:
        """Whether its program has closed the socket."""
        hung_up = select.poll()
        hung_up.register(self.socket, 0)
        return bool(hung_up.poll(0))

    @property
    def drops_data(self) -> bool:
        """Whether data that arrives now cannot reach a program."""
        return self.is_closed or self.has_gap or (self._has_sent_fin and self.is_orphan)

    @property
    def keeps_port(self) -> bool:
        """Linux drops a closed socket whose peer has not closed within the same time as that of TIME_WAIT."""
        is_dropped = self._closed_first is not None and self._ends.timers.now > self._closed_first + TIME_WAIT
        return self.is_established and not (is_dropped and self.is_orphan)

    def set_options(self, options: Options) -> None:
        self.timeouts.set(options)
        self._flush()

    def send(self, flag: Flag, sent: int, data: bytes = b"") -> None:
        self._wire.send(Packet(self.peer, flag, data, sent), sent)

    def receive(self, flag: Flag, data: bytes) -> None:
        """A packet from the peer has arrived."""
        if flag is Flag.ACK:
            self.timeouts.acknowledged(self.peer.received)
        elif self.is_closed:
            if flag is not Flag.RST:
                self.reset(self._ends.timers.now)
        elif flag is Flag.RST or not self.has_gap:
            if flag is not Flag.RST:
                self._acknowledge(len(data) or 1)
            self._arrived.append((flag, data))
            self._flush()

    def serve(self, sent: int) -> None:
        """The socket is ready, after a slice that ends at the time `sent`."""
        if self._reads:
            self._read(sent)
        self._flush()

    def reset(self, sent: int) -> None:
        """End the connection here at once, and at the peer when the news has arrived."""
        self.close()
        if not self.peer.is_closed:
            self.send(Flag.RST, sent)

    def forget(self) -> None:
        """End the connection without a word. The peer gets a reset when it sends something that arrives."""
        self.close()
        self._wire.lose_unsent(self.peer)
        if self.peer.timeouts.awaits_acknowledgement:
            self.peer.send(Flag.DATA, self._ends.timers.now)  # stands for its retransmissions

    def close(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            self.timeouts.stop()
            self.watch()
            del self._ends.open[self.socket.fileno()], self._ends.by_number[self.number]
            self.socket.close()

    def watch(self) -> None:
        """Tell the epoll object what this end waits for now."""
        if self._events == select.EPOLLIN and not (
            self._arrived or self._was_stopped or self._has_sent_fin or self.is_closed
        ):
            return  # It goes on reading, as after nearly each packet.
        events, poll = 0 if self.is_closed else self.awaited(), self._ends.poll
        if events == self._events:
            return
        if not events:
            poll.unregister(self.socket)
        elif self._events:
            poll.modify(self.socket, events)
        else:
            poll.register(self.socket, events)
        self._events = events

    def awaited(self) -> int:
        """The events of epoll for which an open end waits."""
        return (select.EPOLLIN if self._reads else 0) | (select.EPOLLOUT if self._writes else 0)

    @property
    def _reads(self) -> bool:
        return self.is_established and not self._has_sent_fin and self.peer.under_way <= WINDOW

    @property
    def _writes(self) -> bool:
        """A local socket would be readable with fewer bytes than SO_RCVLOWAT asks for, so those stay here."""
        if not self._arrived or self.is_closed:
            return False
        least = min(self.timeouts.options.low_water, CHUNK)
        if least == 1 or self._arrived[-1][0] is not Flag.DATA:
            return True
        has_unread = any(fcntl.ioctl(self.socket, termios.TIOCOUTQ, bytes(4)))
        return has_unread or sum(len(data) for _, data in self._arrived) >= least

    def _read(self, sent: int) -> None:
        """Take one packet from the program."""
        try:
            data = self.socket.recv(CHUNK)
        except BlockingIOError:
            return
        except ConnectionError:  # it has closed its socket with unread data
            self.reset(sent)
            return
        if not data and self.timeouts.options.resets_at_close and self.is_orphan:
            self.reset(sent)
            return
        if self._was_stopped:
            self._wake()
        self.peer.under_way += len(data)
        self._was_stopped = self.peer.under_way > WINDOW
        self._has_sent_fin = not data
        if not (data or self._has_got_fin):
            self._closed_first = sent
        self.timeouts.sent(len(data) or 1, sent)
        self.send(Flag.DATA if data else Flag.FIN, sent, data)

    def _flush(self) -> None:
        """Give the program the packets for which it has room."""
        now = self._ends.timers.now
        while self._arrived and self._writes:
            flag, data = self._arrived.popleft()
            if flag is Flag.DATA:
                if rest := self._write(data):
                    self._arrived.appendleft((flag, rest))
                    break
            elif flag is Flag.FIN:
                self._has_got_fin = True
                with suppress(OSError):
                    self.socket.shutdown(socket.SHUT_WR)
                self._wake()
            else:
                if self.is_established and not self._has_got_fin:  # else the program sees a refusal, or a broken pipe
                    self._ends.tracer.reset(self.number, ECONNRESET)
                self.reset(now)
                self._wake()
        if self._has_got_fin and self._has_sent_fin and not self.is_closed:
            if self._closed_first is not None:
                self._ends.time_wait[self.port] = now + TIME_WAIT
            self.close()
        self.watch()
        self.peer.watch()

    def _write(self, data: bytes) -> bytes:
        """Returns the bytes for which there was no room."""
        try:
            size = self.socket.send(data)
        except BlockingIOError:
            return data
        except ConnectionError:
            if self.is_orphan:
                self.reset(self._ends.timers.now)
            size = len(data)  # else the program has shut down its reading, and may still write
        self.under_way -= size
        self._wake()
        return data[size:]

    def _acknowledge(self, size: int) -> None:
        """An acknowledgement is a packet only if something stops it. Otherwise it costs nothing, and takes no time."""
        self.received += size
        self.timeouts.heard()
        if self._wire.is_blocked:
            self.send(Flag.ACK, self._ends.timers.now)
        else:
            self.peer.timeouts.acknowledged(self.received)

    def _post(self, flag: Flag, deliver: Callable[[], None]) -> None:
        """Send a packet that TCP does not repeat if it is lost."""
        self._wire.signal(Packet(self.peer, flag), deliver)

    def _probe(self) -> None:
        self._post(Flag.PROBE, self.peer.answer_probe)

    def answer_probe(self) -> None:
        if self.is_closed:
            self.reset(self._ends.timers.now)
        else:
            self.timeouts.heard()
            self._post(Flag.ACK, self.peer.timeouts.heard)

    def _time_out(self) -> None:
        self._ends.tracer.reset(self.number, ETIMEDOUT)
        self.forget()
        self._post(Flag.RST, partial(self.peer.receive, Flag.RST, b""))
        self._wake()


class DiallingEnd(End):
    """The end of the program that has called `connect`.

    The tracer has filled the program's socket, so that it is not writable. The connection is made when the filler is
    read, and refused when this end is closed before.
    """

    _filler = 0

    def dial(self, filler: int, sent: int) -> None:
        self._filler = filler
        self.watch()
        self.timeouts.dialled(sent)
        self.send(Flag.SYN, sent)

    def receive(self, flag: Flag, data: bytes) -> None:
        if flag is not Flag.SYN_ACK or self.is_closed:
            super().receive(flag, data)
            return
        self.socket.recv(self._filler)
        self.is_established = True
        self.timeouts.connected()
        self.watch()
        self._wake()

    def serve(self, sent: int) -> None:
        if self.is_established:
            super().serve(sent)
        else:  # the program has closed its socket
            self.reset(sent)

    def awaited(self) -> int:
        return super().awaited() if self.is_established else select.EPOLLHUP

    def close(self) -> None:
        super().close()
        if not self.peer.is_established:  # the listener will never know of the connection
            self.peer.close()


class AcceptingEnd(End):
    """The end that calls the listener when the handshake arrives."""

    @property
    def is_orphan(self) -> bool:
        return self.is_established and super().is_orphan

    def receive(self, flag: Flag, data: bytes) -> None:
        if flag is Flag.SYN:
            self._call_listener()
        else:
            super().receive(flag, data)

    def _call_listener(self) -> None:
        if self.is_closed:
            return
        timers, name = self._ends.timers, self._ends.tracer.listener(self.number)
        error = self.socket.connect_ex(name) if name else None
        if error == EAGAIN:
            timers.call(SYN_AGAIN, self._call_listener)
        elif error == 0:
            self.is_established = True
            self.timeouts.connected()
            self.send(Flag.SYN_ACK, timers.now)
            self.watch()
            self._wake()
        else:
            self.reset(timers.now)
