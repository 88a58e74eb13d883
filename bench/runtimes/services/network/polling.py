"""`select`, `poll` and `epoll` for simulated sockets and pipes. Python's `selectors` run on them.

Simulated descriptors are greater than `DESCRIPTOR_BASE`. Each wait first calls `scheduler.turn`, which counts one
iteration of the program's loop and may suspend the thread briefly, as a busy machine would.
"""

import select
from errno import EBADF, ENOENT
from select import POLLERR, POLLHUP, POLLIN, POLLNVAL, POLLOUT, POLLPRI
from typing import Any, Final, Self

from ..machine.machine import Machine, here
from ..machine.unsupported import unsupported_error
from .endpoints import DESCRIPTOR_BASE, Endpoint, os_error

REAL_EPOLL: Final[Any] = getattr(select, "epoll", None)
IMPLICIT_EVENTS: Final = POLLERR | POLLHUP | POLLNVAL
"""The events that are reported without a request."""


def watchable(machine: Machine, number: int) -> Endpoint:
    """Return a descriptor's endpoint. Raise OSError if it is closed, and ContractError for a real file."""
    if number < DESCRIPTOR_BASE:
        raise unsupported_error("a selector for a terminal or another real file", "use a socket or `os.pipe`")
    endpoint: Endpoint = machine.network.endpoint_of(number)
    return endpoint


def wait_for_files(machine: Machine, readers: Any, writers: Any, others: Any, timeout: float | None = None) -> Any:
    """As `select.select`."""
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    requests = [([*readers], POLLIN | POLLHUP | POLLERR), ([*writers], POLLOUT | POLLERR), ([*others], POLLPRI)]
    watched = [
        [(file, watchable(machine, descriptor_of(file)), events) for file in files] for files, events in requests
    ]

    def ready() -> tuple[list[Any], ...]:
        return tuple([file for file, end, events in files if end.events() & events] for files in watched)

    machine.scheduler.turn()
    machine.scheduler.wait(timeout, lambda: any(ready()))
    return ready()


class Poll:
    """A simulated `select.poll` object."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine
        self._masks: dict[int, int] = {}

    def register(self, fd: Any, eventmask: int = POLLIN | POLLOUT) -> None:
        # Reject a real file. A closed descriptor is accepted, and reported as POLLNVAL.
        if descriptor_of(fd) < DESCRIPTOR_BASE:
            watchable(self._machine, descriptor_of(fd))
        self._masks[descriptor_of(fd)] = eventmask

    def modify(self, fd: Any, eventmask: int) -> None:
        if descriptor_of(fd) not in self._masks:
            raise os_error(ENOENT)
        self.register(fd, eventmask)

    def unregister(self, fd: Any) -> None:
        del self._masks[descriptor_of(fd)]

    def poll(self, timeout: float | None = None) -> list[tuple[int, int]]:
        """Wait for events, and return (descriptor, event mask) pairs. `timeout` is in milliseconds."""
        self._machine.scheduler.turn()
        self._machine.scheduler.wait(None if timeout is None or timeout < 0 else timeout / 1000, self._ready)
        return self._ready()

    def _ready(self) -> list[tuple[int, int]]:
        files = self._machine.network.files
        events = {number: files[number].events() if number in files else POLLNVAL for number in self._masks}
        return [
            (number, hit) for number, has in events.items() if (hit := has & (self._masks[number] | IMPLICIT_EVENTS))
        ]


class Epoll(Poll):
    """Replaces `select.epoll` while nodes run. Closed descriptors are no longer reported."""

    closed = False

    def __new__(cls, *args: Any, **kwargs: Any) -> Any:
        # Outside a node, create a real one.
        return REAL_EPOLL(*args, **kwargs) if here.machine is None else super().__new__(cls)

    def __init__(self, sizehint: int = -1, flags: int = 0) -> None:
        assert here.machine is not None
        super().__init__(here.machine)

    def register(self, fd: Any, eventmask: int = POLLIN | POLLOUT) -> None:
        if eventmask & (select.EPOLLET | select.EPOLLONESHOT):
            raise unsupported_error("select.epoll with EPOLLET or EPOLLONESHOT", "use `selectors`, or --mode real")
        watchable(self._machine, descriptor_of(fd))
        super().register(fd, eventmask)

    def unregister(self, fd: Any) -> None:
        if self._masks.pop(descriptor_of(fd), None) is None:
            raise os_error(ENOENT if descriptor_of(fd) in self._machine.network.files else EBADF)

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        """`timeout` is in seconds."""
        return super().poll(None if timeout is None else timeout * 1000)[: maxevents if maxevents > 0 else None]

    def close(self) -> None:
        self.closed = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ready(self) -> list[tuple[int, int]]:
        return [(number, events) for number, events in super()._ready() if events != POLLNVAL]


def descriptor_of(file: Any) -> int:
    """The file descriptor of an object with `fileno`, or the number itself."""
    number: int = file if isinstance(file, int) else file.fileno()
    if number < 0:
        raise ValueError(f"file descriptor cannot be a negative integer ({number})")
    return number
