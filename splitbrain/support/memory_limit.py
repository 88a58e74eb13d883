"""Ends work shortly before it reaches the limit of `ulimit -v` or `ulimit -d`.

At the limit itself Python cannot even handle a MemoryError, since that takes memory too: it aborts, or loops for ever.
"""

import mmap
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
lazy import resource

OUT_OF_MEMORY: Final = "not enough memory: raise the limit (see `ulimit -v`), or use fewer operations"

RESERVE_BYTES: Final = 12 << 20
"""The bytes kept free. Python allocates far less between two checks."""

CHECK_INTERVAL_SECONDS: Final = 0.005
"""The CPU seconds between two checks."""


@contextmanager
def memory_reserve() -> Iterator[None]:
    """Raise MemoryError while `RESERVE_BYTES` are left. Does nothing without a limit, or outside the main thread."""
    if not has_memory_limit() or threading.current_thread() is not threading.main_thread():
        yield
        return
    before = signal.signal(signal.SIGPROF, _check_reserve)
    try:
        try:
            signal.setitimer(signal.ITIMER_PROF, CHECK_INTERVAL_SECONDS, CHECK_INTERVAL_SECONDS)
            yield
        finally:
            signal.setitimer(signal.ITIMER_PROF, 0)
    except _ReserveReached:
        raise MemoryError from None
    finally:
        signal.signal(signal.SIGPROF, before)


def has_memory_limit() -> bool:
    """Return whether this process has an address space or data size limit. Always False outside Linux."""
    if sys.platform != "linux":
        return False
    limits = (resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA))
    return any(limit != resource.RLIM_INFINITY for limit in limits)


class _ReserveReached(BaseException):
    """Raised asynchronously, like KeyboardInterrupt, so `except Exception` must not catch it."""


def _check_reserve(*_: object) -> None:
    try:
        mmap.mmap(-1, RESERVE_BYTES, flags=mmap.MAP_PRIVATE).close()
    except OSError:
        signal.setitimer(signal.ITIMER_PROF, 0)
        raise _ReserveReached from None
