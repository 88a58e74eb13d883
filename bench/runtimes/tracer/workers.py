"""Runs an adapter's workers under the tracer. They share their launcher's machine, and each takes an address.

A *worker* is a process that runs the adapter's client code, and the *launcher* forks the workers. The bench is not
traced, and talks to them over Unix sockets. It must never block on one: a traced machine runs only during a *slice*, a
period that the bench's event loop grants it.
"""

import os
import pickle
import select
import socket
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from splitbrain.errors import BenchError
from splitbrain.support.module_path import PYTHON, child_variables

from ..crashes.crash import tail_of
from ..processes.clients import worker
from ..processes.clients.mailbox import Mailbox
from ..processes.clients.pipe import HEADER, MessagePipe, take_message
from ..processes.networks.link import MAX_PACKET_BYTES
from .call_log import ADAPTER
from .environment import adapter_environment
from .inline_workers import InlineWorker
from .machine import Machine
from .simulated_clock import SimulatedClock
from .simulation import WORKSPACE, Simulation

LAUNCHER_SOCKET: Final = ".launcher"
"""The Unix socket in the workspace through which the launcher connects to the bench."""
START_TIMEOUT_SECONDS: Final = 120.0
"""The timeout, in virtual seconds, for the launcher to start and to load the adapter."""


class TracedLauncher:
    """A `LauncherProcess` at `address`, with extra environment `variables`. Raises BenchError if it does not start.

    It imports `modules` once at startup, so that the workers do not have to.
    """

    def __init__(
        self,
        simulation: Simulation,
        clock: SimulatedClock,
        address: str,
        log: Path,
        variables: Mapping[str, str],
        modules: Sequence[str] = (),
    ) -> None:
        self.machine = Machine(simulation, ADAPTER, address=address)
        # Imports read the clock at each lock, and how often depends on Python's search path.
        self.machine.clock_read_ns = 0
        self._clock = clock
        self._pipes: dict[int, TracedPipe] = {}
        self._poll = select.epoll()
        simulation.loop.watch(self.machine.number, self._poll.fileno(), self._exchange)
        simulation.loop.report_all(self.machine.number, True)  # The launcher may connect during any slice.
        with _listener(simulation.workspace, LAUNCHER_SOCKET) as listener:
            # Garbage collection would find nothing during imports. The launcher re-enables it.
            imports = ", ".join((worker.__name__, *modules))
            program = f"import gc; gc.disable(); import {imports}; {worker.__name__}.call_bench()"
            command = [*PYTHON, "-u", "-c", program, str(WORKSPACE / LAUNCHER_SOCKET)]
            directory = os.getcwd() if os.access(os.getcwd(), os.X_OK) else "."
            environment = {**adapter_environment(os.environ), **variables, **child_variables()}
            self.machine.start([command], directory, log, environment)
            self.machine.wake()
            self.control: MessagePipe = self.line(self._accept(listener, log))
            self.descriptors = self._accept(listener, log)  # Passes file descriptors to the launcher.
        simulation.loop.report_all(self.machine.number, False)

    def line(self, end: socket.socket) -> MessagePipe:
        """Take over the bench's end of a socket, and return it as a pipe."""
        line = TracedPipe(socket.socket(fileno=end.detach()), self._clock, self.machine.wake)
        self._pipes[line.fileno()] = line
        self._poll.register(line, select.EPOLLIN | select.EPOLLOUT | select.EPOLLRDHUP | select.EPOLLET)
        return line

    def wait(self) -> None:
        """Close the pipes without waiting, because the launcher exits with the tracer."""
        for line in self._pipes.values():
            line.close()
        self._poll.close()

    def _accept(self, listener: socket.socket, log: Path) -> socket.socket:
        poller = select.poll()
        poller.register(listener, select.POLLIN)
        self._clock.wait(START_TIMEOUT_SECONDS, lambda: poller.poll(0) or self.machine.exit_code is not None)
        if not poller.poll(0):
            raise BenchError(f"the client launcher process failed to start: {tail_of(log)}")
        return listener.accept()[0]

    def _exchange(self) -> None:
        """Exchange pending data with the workers. Their messages become visible only at the end of a slice."""
        for line, events in [(self._pipes[number], events) for number, events in self._poll.poll(0)]:
            line.exchange(events)


class TracedPipe:
    """A `MessagePipe` that never blocks in real time.

    `wake` schedules the workers' machine, and `on_message` is called for each incoming message.
    """

    def __init__(self, end: socket.socket, clock: SimulatedClock, wake: Callable[[], None]) -> None:
        end.setblocking(False)
        self.on_message: Callable[[], None] | None = None
        self.closed = False
        self._socket = end
        self._clock = clock
        self._wake = wake
        self._alarm: Callable[[], None] | None = None  # Ends the wait of a task that is in `poll`.
        self._unsent = bytearray()
        self._unread = bytearray()
        self._messages: deque[bytes] = deque()
        self._has_ended = False

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, message: Any) -> None:
        self.send_bytes(pickle.dumps(message))

    def send_bytes(self, data: bytes) -> None:
        self._unsent += HEADER.pack(len(data)) + data
        self._write()

    def poll(self, timeout: float) -> bool:
        self._alarm = self._clock.alarm()
        self._clock.wait(timeout, self._is_ready)
        self._alarm = None
        return self._is_ready()

    def recv(self) -> Any:
        if not (self._messages or self._has_ended) and not self.poll(START_TIMEOUT_SECONDS):
            raise TimeoutError(f"the adapter did not respond within {START_TIMEOUT_SECONDS:g} s")
        if not self._messages:
            raise EOFError
        return pickle.loads(self._messages.popleft())

    def close(self) -> None:
        self.closed = True
        self._socket.close()
        self._wake()

    def exchange(self, events: int) -> None:
        """Handle epoll `events`: read and write without blocking, and notify listeners of complete messages."""
        if self.closed:
            return
        if self._unsent:
            with suppress(OSError):  # The worker has exited, which `_read` detects.
                self._write()
        if events != select.EPOLLOUT:
            self._read(may_end=bool(events & select.EPOLLRDHUP))
        while self.on_message is not None and (self._messages or self._has_ended):
            self.on_message()
        if self._alarm is not None and self._is_ready():
            self._alarm()

    def _write(self) -> None:
        try:
            del self._unsent[: self._socket.send(self._unsent)]
        except BlockingIOError:
            return
        self._wake()

    def _read(self, *, may_end: bool) -> None:
        try:
            while data := self._socket.recv(MAX_PACKET_BYTES):
                self._unread += data
                # A short read has emptied the socket. After a hang-up, read on to see the end of the stream, because
                # epoll is edge-triggered and does not report it again.
                if len(data) < MAX_PACKET_BYTES and not may_end:
                    break
            self._has_ended = not data
        except BlockingIOError:
            pass
        except ConnectionError:
            self._has_ended = True
        while self._unread and (message := take_message(self._unread)) is not None:
            self._messages.append(message)
        if self._unread and not self._has_ended:  # The worker is waiting for buffer space.
            self._wake()

    def _is_ready(self) -> bool:
        return self._has_ended or bool(self._messages)


class SimulatedMailbox[T](Mailbox[T]):
    """A mailbox that advances virtual time while the main loop waits for an event."""

    def __init__(self, clock: SimulatedClock) -> None:
        super().__init__()
        self._clock = clock
        self._is_woken = False

    def wake(self) -> None:
        """End the current wait without an event."""
        self._is_woken = True

    def put(self, event: T) -> None:
        self.add(event)

    def watch(self, line: MessagePipe, read: Callable[[], None]) -> None:
        assert isinstance(line, TracedPipe | InlineWorker)
        line.on_message = read

    def unwatch(self, line: MessagePipe) -> None:
        assert isinstance(line, TracedPipe | InlineWorker)
        line.on_message = None

    def get(self, timeout: float | None) -> T | None:
        self._clock.wait(timeout, lambda: self._is_woken or self._events)
        self._is_woken = False
        return self.take()


def _listener(folder: Path, name: str) -> socket.socket:
    """Listen on a Unix socket in a folder whose path may exceed the length limit of socket addresses."""
    opened = os.open(folder, os.O_PATH)
    try:
        return socket.create_server(f"/proc/self/fd/{opened}/{name}", family=socket.AF_UNIX)
    finally:
        os.close(opened)
