"""Decides how many threads native code uses to read a history and to check its keys.

The default is one, because campaigns and test runners already have a process on each core. `splitbrain check` opts in.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from .cores import cores
from .memory_limit import has_memory_limit

MAX_THREADS: Final = 8
"""One thread merges all results, so further threads would only wait for it."""

BYTES_PER_THREAD: Final = 2 << 20
OPERATIONS_PER_THREAD: Final = 20_000
"""The least work that is worth a thread: a few milliseconds of reading or checking."""

_ALLOWED: Final = ContextVar("native threads are allowed", default=False)


@contextmanager
def native_threads() -> Iterator[None]:
    """Allow native code in this block to use the available cores."""
    token = _ALLOWED.set(True)
    try:
        yield
    finally:
        _ALLOWED.reset(token)


def reader_threads(size: int) -> int:
    """Return the number of threads for reading a file of `size` bytes."""
    return _at_most(size // BYTES_PER_THREAD)


def checker_threads(operations: int) -> int:
    """Return the number of threads for checking the keys of a history."""
    return _at_most(operations // OPERATIONS_PER_THREAD)


def search_threads(keys: int) -> int:
    """Return the number of threads for the long searches of hard keys."""
    return _at_most(keys)


def _at_most(useful: int) -> int:
    # Each thread reserves about 70 MB of address space for its stack and heap, which `ulimit -v` counts.
    if useful <= 1 or not _ALLOWED.get() or has_memory_limit():
        return 1
    return min(useful, cores(), MAX_THREADS)
