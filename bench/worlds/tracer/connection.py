"""A TCP connection between traced programs, as the bench carries it: two ends that send each other packets.

Each end is a local socket of the bench that is joined to the socket of a program (_native/calls/network.hpp).
"""

import select
import socket
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from errno import EAGAIN, ECONNRESET, ETIMEDOUT
from typing import Final

from splitbrain.support.units import SECOND

from ..processes.networks.link import CHUNK
from .simulation import Simulation
from .wire import Connection, Flag, Packet, Wire

WINDOW: Final = 4 << 20
"""How many bytes may be under way in one direction, before the sender has to wait."""
SYN_AGAIN: Final = SECOND
"""After how long a connection is tried again whose listener had a full backlog."""
CONNECT_TIMEOUT: Final = 127 * SECOND
"""How long Linux tries to connect."""


class Ends:
    """All open ends of a run, and the epoll object that tells which of them are ready."""

    def __init__(self, simulation: Simulation) -> None:
        self.timers = simulation.timers
        self.tracer = simulation.tracer
        self.poll = select.epoll()
        self.open: dict[int, End] = {}

    def close(self) -> None:
        for end in self.open.values():
            end.socket.close()
        self.poll.close()


class End:
    """`wire` leads to the `peer`, and `wake` has the program at this end run."""

    peer: "End"
    connection: Connection

    def __init__(self, ends: Ends, joined: socket.socket, wire: Wire, wake: Callable[[], None]) -> None:
        joined.setblocking(False)
        self.socket = joined
        self.latest = 0
        self.is_established = self.is_closed = False
        self.under_way = 0
        """The bytes for this end that its program has not got yet."""
        self._ends = ends
        self._wire = wire
        self._wake = wake
        self._arrived: deque[tuple[Flag, bytes]] = deque()
        """The packets for which the program's socket has no room yet."""
        self._has_sent_fin = self._has_got_fin = False
        self._was_stopped = False
        """Whether the program may be waiting because the window was full."""
        self._events = 0
        ends.open[joined.fileno()] = self

    def send(self, flag: Flag, sent: int, data: bytes = b"") -> None:
        self._wire.send(Packet(self.peer, flag, data, sent), sent)

    def receive(self, flag: Flag, data: bytes) -> None:
        """A packet from the peer has arrived."""
        if not self.is_closed:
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

    def close(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            self.watch()
            del self._ends.open[self.socket.fileno()]
            self.socket.close()

    def watch(self) -> None:
        """Tell the epoll object what this end waits for now."""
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
        return (select.EPOLLIN if self._reads else 0) | (select.EPOLLOUT if self._arrived else 0)

    @property
    def _reads(self) -> bool:
        return self.is_established and not self._has_sent_fin and self.peer.under_way <= WINDOW

    def _read(self, sent: int) -> None:
        """Take one packet from the program."""
        try:
            data = self.socket.recv(CHUNK)
        except BlockingIOError:
            return
        except ConnectionError:  # it has closed its socket with unread data
            self.reset(sent)
            return
        if self._was_stopped:
            self._wake()
        self.peer.under_way += len(data)
        self._was_stopped = self.peer.under_way > WINDOW
        self._has_sent_fin = not data
        self.send(Flag.DATA if data else Flag.FIN, sent, data)

    def _flush(self) -> None:
        """Give the program the packets for which it has room."""
        while self._arrived and not self.is_closed:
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
                    self._ends.tracer.reset(self.socket, ECONNRESET)
                self.reset(self._ends.timers.now)
                self._wake()
        if self._has_got_fin and self._has_sent_fin:
            self.close()
        self.watch()
        self.peer.watch()

    def _write(self, data: bytes) -> bytes:
        """Returns the bytes for which there was no room."""
        try:
            size = self.socket.send(data)
        except BlockingIOError:
            return data
        except ConnectionError:  # the program has closed its socket
            self.reset(self._ends.timers.now)
            return b""
        self.under_way -= size
        self._wake()
        return data[size:]


class DiallingEnd(End):
    """The end of the program that has called `connect`.

    The tracer has filled the program's socket with `filler` bytes, so that it is not writable. The connection is made
    when they are read, and refused when this end is closed before.
    """

    def __init__(self, ends: Ends, joined: socket.socket, wire: Wire, wake: Callable[[], None], filler: int) -> None:
        super().__init__(ends, joined, wire, wake)
        self._filler = filler
        ends.timers.call(CONNECT_TIMEOUT, self._time_out)

    def receive(self, flag: Flag, data: bytes) -> None:
        if flag is not Flag.SYN_ACK:
            super().receive(flag, data)
        elif not self.is_closed:
            self.socket.recv(self._filler)
            self.is_established = True
            self.watch()
            self._wake()

    def serve(self, sent: int) -> None:
        if self.is_established:
            super().serve(sent)
        else:  # the program has closed its socket
            self._give_up(sent)

    def awaited(self) -> int:
        return super().awaited() if self.is_established else select.EPOLLHUP

    def _time_out(self) -> None:
        if not (self.is_established or self.is_closed):
            self._ends.tracer.reset(self.socket, ETIMEDOUT)
            self._give_up(self._ends.timers.now)
            self._wake()

    def _give_up(self, sent: int) -> None:
        if not self.peer.is_established:  # the listener will never know of the connection
            self.peer.close()
        self.reset(sent)


class AcceptingEnd(End):
    """The end that calls the listener when the handshake arrives. `names` are the local names that it may have."""

    def __init__(
        self, ends: Ends, caller: socket.socket, wire: Wire, wake: Callable[[], None], names: Sequence[bytes]
    ) -> None:
        super().__init__(ends, caller, wire, wake)
        self._names = names

    def receive(self, flag: Flag, data: bytes) -> None:
        if flag is Flag.SYN:
            self._call_listener()
        else:
            super().receive(flag, data)

    def _call_listener(self) -> None:
        if self.is_closed:
            return
        timers = self._ends.timers
        for name in self._names:
            error = self.socket.connect_ex(name)
            if error == EAGAIN:
                timers.call(SYN_AGAIN, self._call_listener)
                return
            if not error:
                self.is_established = True
                self.send(Flag.SYN_ACK, timers.now)
                self.watch()
                self._wake()
                return
        self.reset(timers.now)
