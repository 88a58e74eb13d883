"""Lets a worker abandon an operation, and checks whether a late response could still reach the worker.

A *worker* is the process that runs one client's database driver. After a timeout, it is reused only if it has no
leftovers. `line` is the descriptor of its pipe to Splitbrain's main process.
"""

import gc
import os
import signal
import socket
import stat
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

CHECK_DELAYS_SECONDS: Final = (0.001, 0.004, 0.01)
"""Seconds between checks for leftovers. A driver may close its connection in a background thread."""


class Abandoned(BaseException):
    """Interrupts a blocked driver. It is not an `Exception`, so that the driver does not retry."""


def on_interrupt(line: int, is_cancelled: Callable[[], bool]) -> None:
    """Make `interrupt` raise Abandoned if `is_cancelled()`. Must be called in the main thread.

    The handler first shuts down the process's network connections without a protocol goodbye, as if the process had
    died.
    """

    def handle(*_: object) -> None:
        if is_cancelled():
            _cut_connections(line)
            raise Abandoned

    signal.signal(signal.SIGRTMAX, handle)


def interrupt(pid: int) -> None:
    os.kill(pid, signal.SIGRTMAX)


def has_leftovers(line: int) -> bool:
    """Whether this process keeps another thread, a child, or a socket or pipe besides the descriptor `line`."""
    for pause in CHECK_DELAYS_SECONDS:
        if len(os.listdir("/proc/self/task")) == 1 and not _has_child():
            gc.collect()  # the traceback of the driver's error may hold a socket
            if not any(_channels(line)):
                return False
        time.sleep(pause)
    return True


def _cut_connections(line: int) -> None:
    for channel in _channels(line):
        with suppress(OSError):  # It is a pipe, or is not connected.
            end = socket.SocketType(fileno=channel)
            try:
                if end.family != socket.AF_UNIX:
                    end.shutdown(socket.SHUT_RDWR)
            finally:
                end.detach()  # The driver still owns the descriptor.


def _has_child() -> bool:
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True


def _channels(line: int) -> Iterator[int]:
    """The descriptors of sockets and pipes, apart from the standard streams and the line to the bench."""
    for descriptor in sorted({*map(int, os.listdir("/proc/self/fd"))} - {0, 1, 2, line}):
        with suppress(OSError):  # That of the listing itself is closed.
            if stat.S_IFMT(os.fstat(descriptor).st_mode) in (stat.S_IFSOCK, stat.S_IFIFO):
                yield descriptor
