"""A simulated machine that runs a Python function inside the bench, with sockets on the simulated TCP network.

inline_workers.py runs clients on it. The *loop* is the tracer's native event loop, which numbers the two *ends* of each
connection. A *slice* runs the function until it next waits.
"""

import errno
import os
import socket
from collections.abc import Callable
from typing import Final

from greenlet import GreenletExit, getcurrent, greenlet

from splitbrain.support.units import SECOND

from .call_log import ADAPTER
from .relay import Relay
from .simulated_clock import UPTIME_NS
from .simulation import Simulation

NEVER: Final = (1 << 63) - 1
SEND_BUFFER_BYTES: Final = 104 << 10
"""In bytes, as for traced programs (_native/handover.hpp). The default varies by host, which would change runs."""
SEND_RETRY_NS: Final = 500_000
"""Nanoseconds between attempts to write to a full socket. The loop does not say when it has made room."""


class InlineMachine:
    """Runs `program` in a greenlet at this address. Each time it waits, `after_slice` is called outside the greenlet.

    Only the program may call `wait`, `sleep` and `dial`. Nothing is patched, so it must not block in any other way.
    """

    def __init__(
        self,
        simulation: Simulation,
        relay: Relay,
        address: str,
        program: Callable[[], None],
        after_slice: Callable[[], None],
    ) -> None:
        self.now = simulation.loop.now
        self.sockets: dict[int, InlineSocket] = {}
        """The open sockets, by the numbers of their ends."""
        self._loop = simulation.loop
        self._relay = relay
        self._address = address
        self._program = program
        self._after_slice = after_slice
        self._greenlet: greenlet | None = None
        self._is_killed = False
        self._number = self._loop.add_inline_machine(self)
        simulation.names.append(ADAPTER)

    def wake(self) -> None:
        self._loop.wake(self._number)

    def kill(self) -> None:
        """Stop the program and close its connections. Any task of the clock may call this."""
        self._is_killed = True
        self._loop.kill(self._number)
        self._loop.schedule(0, self._clean_up, ())

    def close(self) -> None:
        """Unwind the program. A greenlet belongs to one thread, so only the run's thread may call this."""
        self._is_killed = True
        if self._greenlet:  # true only if it has started and not ended
            self._greenlet.parent = getcurrent()
            self._greenlet.throw()
        for sock in [*self.sockets.values()]:
            sock.close()

    # Called by the program

    def wait(self, until: int = NEVER) -> None:
        """Suspend the program until this time of the simulation, or until the machine is woken."""
        if self._is_killed:
            raise GreenletExit
        caller = getcurrent().parent
        assert caller is not None
        caller.switch(until)

    def sleep(self, seconds: float) -> None:
        until = self.now() + round(seconds * SECOND)
        while self.now() < until:
            self.wait(until)

    def monotonic_ns(self) -> int:
        return UPTIME_NS + self.now()

    def dial(self, address: str, port: int, timeout: float) -> InlineSocket:
        local_end, loop_end = socket.socketpair()
        for sock in (local_end, loop_end):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SEND_BUFFER_BYTES)
        end = self._relay.dial(self._number, self._address, (address, port), loop_end.detach())
        link = self.sockets[end] = InlineSocket(self, end, local_end, timeout)
        link.await_handshake()
        return link

    # Called by the loop

    def run(self) -> int:
        """Run one slice, and return the time of the next."""
        if self._greenlet is None:
            self._greenlet = greenlet(self._program)
        until: int = self._greenlet.switch()
        self._after_slice()
        return until

    def establish(self, end: int) -> None:
        if end in self.sockets:
            self.sockets[end].is_established = True

    def fail(self, end: int, error: int) -> None:
        if end in self.sockets:
            self.sockets[end].error = error

    def _clean_up(self) -> None:
        self.close()
        self._loop.collect(self._number, self.now())


class InlineSocket:
    """The methods of a blocking socket that the clients of declared stores use. Timeouts are in virtual time.

    The loop holds the other end of `local`, as it does for a traced program. So all network faults apply.
    """

    def __init__(self, machine: InlineMachine, end: int, local: socket.socket, timeout: float) -> None:
        local.setblocking(False)
        self.is_established = False
        self.error = 0
        """The errno with which the loop has ended the connection."""
        self._machine = machine
        self._end = end
        self._local = local
        self.settimeout(timeout)

    def settimeout(self, seconds: float) -> None:
        self._timeout = round(seconds * SECOND)

    def await_handshake(self) -> None:
        """Wait until the connection is established. The loop refuses a connection by closing its end."""
        deadline = self._machine.now() + self._timeout
        try:
            while not self.is_established:
                if self._try_receive(1) is not None:
                    raise _os_error(errno.ECONNREFUSED)
                self._wait(deadline)
        except OSError:
            self.close()
            raise

    def sendall(self, data: bytes) -> None:
        deadline = self._machine.now() + self._timeout
        while data:
            try:
                data = data[self._local.send(data, socket.MSG_NOSIGNAL) :]
            except BlockingIOError:
                self._wait(deadline, self._machine.now() + SEND_RETRY_NS)

    def recv(self, size: int) -> bytes:
        deadline = self._machine.now() + self._timeout
        while (data := self._try_receive(size)) is None:
            self._wait(deadline)
        return data

    def close(self) -> None:
        self._machine.sockets.pop(self._end, None)
        self._local.close()

    def _try_receive(self, size: int) -> bytes | None:
        try:
            data = self._local.recv(size)
        except BlockingIOError:
            return None
        if self.error and not data:
            raise _os_error(self.error)
        return data

    def _wait(self, deadline: int, next_attempt: int = NEVER) -> None:
        if not self._timeout:  # As for a real socket, a timeout of 0 means non-blocking.
            raise BlockingIOError
        if self._machine.now() >= deadline:
            raise TimeoutError("timed out")
        self._machine.wait(min(deadline, next_attempt))


def _os_error(number: int) -> OSError:
    return OSError(number, os.strerror(number))
