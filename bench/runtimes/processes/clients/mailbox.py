"""Lets the main loop wait for worker responses and for events from other threads at the same time."""

import select
import selectors
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from .pipe import MessagePipe


class Mailbox[T]:
    """A queue of events. Any thread may `put`; all else is for the thread that waits."""

    def __init__(self) -> None:
        self._events: deque[T] = deque()
        self._wakeup_sender, self._wakeup_receiver = socket.socketpair()
        self._wakeup_sender.setblocking(False)
        self._selector = selectors.DefaultSelector()
        self._selector.register(self._wakeup_receiver, selectors.EVENT_READ, lambda: self._wakeup_receiver.recv(4096))

    def __len__(self) -> int:
        return len(self._events)

    def put(self, event: T) -> None:
        self._events.append(event)
        with suppress(OSError):  # A wakeup is already pending, or the run is over.
            self._wakeup_sender.send(b".")

    def add(self, event: T) -> None:
        """`put` for the thread that waits, which needs no waking."""
        self._events.append(event)

    def watch(self, line: MessagePipe, read: Callable[[], None]) -> None:
        """Call `read` during `get` whenever the line has data."""
        self._selector.register(line, selectors.EVENT_READ, read)

    def unwatch(self, line: MessagePipe) -> None:
        self._selector.unregister(line)

    def get(self, timeout: float | None) -> T | None:
        """Return the next event, or None after at most `timeout` seconds. May return None early."""
        if not self._events:
            if timeout:  # epoll would round it up to a millisecond, and the gaps in a burst of requests are shorter
                with suppress(ValueError):  # select cannot watch a descriptor with a high number
                    select.select([self._selector], [], [], timeout)
                    timeout = 0
            for key, _ in self._selector.select(timeout):
                key.data()  # The `read` callback of `watch`, which may add events.
        return self.take()

    def take(self) -> T | None:
        """Return the next queued event, without waiting."""
        return self._events.popleft() if self._events else None

    def close(self) -> None:
        for resource in (self._selector, self._wakeup_sender, self._wakeup_receiver):
            resource.close()
