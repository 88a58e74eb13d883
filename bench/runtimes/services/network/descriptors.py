"""The functions of `os` and `fcntl` for the file descriptors of simulated sockets and pipes.

Simulated descriptors are greater than `DESCRIPTOR_BASE`, and each refers to an `Endpoint`. Inside a node, the entries
of `FUNCTIONS` replace the real functions. Each receives the node's machine, then the usual arguments.
"""

import fcntl
import io
import os
import stat
import struct
import termios
from collections.abc import Callable
from types import ModuleType
from typing import Any, Final

from ..machine.machine import Machine
from ..machine.unsupported import unsupported_error
from .endpoints import DESCRIPTOR_BASE, WINDOW_BYTES, Endpoint
from .network import Network
from .polling import descriptor_of


class RawFile(io.RawIOBase):
    """Replaces `io.FileIO`, which accepts only real file descriptors."""

    def __init__(self, network: Network, number: int, mode: str, closefd: bool) -> None:
        self._closes = False  # The finalizer calls `close` even if `endpoint_of` raises.
        self._network = network
        self._end = network.endpoint_of(number)
        self.name = number
        self.mode = mode
        self._closes = closefd

    def fileno(self) -> int:
        return self.name

    def readable(self) -> bool:
        return "r" in self.mode or "+" in self.mode

    def writable(self) -> bool:
        return self.mode != "r"

    def readinto(self, buffer: Any) -> int | None:
        try:
            return scatter(self._end.read(len(buffer)), [buffer])
        except BlockingIOError:
            return None

    def write(self, data: Any) -> int | None:
        try:
            return self._end.write(data)
        except BlockingIOError:
            return None

    def close(self) -> None:
        if self._closes and not self.closed:
            self._closes = False
            self._network.close(self.name)
        super().close()


def scatter(data: bytes, buffers: Any) -> int:
    """Copy data into the buffers in order, and return the number of bytes copied."""
    source = io.BytesIO(data)
    return sum(source.readinto(buffer) for buffer in buffers)


def total_size(buffers: Any) -> int:
    """The size of all buffers in bytes."""
    return sum(memoryview(buffer).nbytes for buffer in buffers)


def status_of(end: Endpoint) -> os.stat_result:
    """As `os.fstat`."""
    return os.stat_result(((stat.S_IFIFO if end.is_pipe else stat.S_IFSOCK) | 0o600, 0, 0, 1, 0, 0, 0, 0, 0, 0))


def _pipe(machine: Machine, flags: int = 0) -> tuple[int, ...]:
    """As `os.pipe` and `os.pipe2`."""
    ends = machine.network.new_pair()
    for end in ends:
        end.is_pipe = True
        end.blocking = not flags & os.O_NONBLOCK
    return tuple(map(machine.network.new_descriptor, ends))


def _fcntl(end: Endpoint, command: int, argument: Any = 0) -> int:
    if command == fcntl.F_GETFL:
        return os.O_RDWR | (0 if end.blocking else os.O_NONBLOCK)
    if command == fcntl.F_GETFD:
        return 0 if end.inheritable else fcntl.FD_CLOEXEC
    if command == fcntl.F_SETFL:
        end.blocking = not argument & os.O_NONBLOCK
    elif command == fcntl.F_SETFD:
        end.inheritable = not argument & fcntl.FD_CLOEXEC
    else:
        raise unsupported_error(f"fcntl command {command} on a socket or pipe", "try it with --mode real")
    return 0


def _ioctl(end: Endpoint, request: int, argument: Any = 0, mutate: bool = True) -> Any:
    if request != termios.FIONREAD:
        raise unsupported_error(f"ioctl request {request:#x} on a socket or pipe", "try it with --mode real")
    unread = struct.pack("i", end.unread())
    if isinstance(argument, bytes | str) or not mutate:
        return unread
    scatter(unread, [argument])
    return 0


def _or_real(module: ModuleType, handlers: dict[str, Callable[..., Any]]) -> dict[str, Any]:
    """Build replacements that call a handler with a simulated descriptor's endpoint, or else the real function."""

    def either(real: Callable[..., Any], handler: Callable[..., Any]) -> Callable[..., Any]:
        def function(machine: Machine, fd: Any, *args: Any, **kwargs: Any) -> Any:
            if fd == -1 or descriptor_of(fd) < DESCRIPTOR_BASE:  # For -1, the real function raises the error.
                return real(fd, *args, **kwargs)
            return handler(machine.network.endpoint_of(descriptor_of(fd)), *args)

        return function

    return {name: either(getattr(module, name), handler) for name, handler in handlers.items()}


FUNCTIONS: Final[dict[ModuleType, dict[str, Any]]] = {
    os: {
        **dict.fromkeys(("pipe", "pipe2"), _pipe),
        **_or_real(
            os,
            {
                "read": Endpoint.read,
                "readinto": lambda end, buffer: scatter(end.read(total_size([buffer])), [buffer]),
                "readv": lambda end, buffers: scatter(end.read(total_size(buffers)), buffers),
                "sendfile": lambda end, source, offset, count: end.write(
                    os.pread(source, min(count, WINDOW_BYTES), offset)
                ),
                "get_blocking": lambda end: end.blocking,
                "set_blocking": lambda end, flag: setattr(end, "blocking", bool(flag)),
                "get_inheritable": lambda end: end.inheritable,
                "set_inheritable": lambda end, flag: setattr(end, "inheritable", bool(flag)),
            },
        ),
    },
    fcntl: _or_real(fcntl, {"fcntl": _fcntl, "ioctl": _ioctl}),
}
