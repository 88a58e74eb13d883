"""Detects changes in a file that is open for writing."""

import weakref
from collections.abc import Callable
from contextlib import suppress
from os import O_CLOEXEC, O_RDONLY, close, fstat, open, pread, utime  # these, not what answers to nodes
from typing import Any, Final

BLOCK_BYTES: Final = 4096


class OpenFile:
    """A file that is open for writing. `content` is its last logged content.

    After each check, the file's mtime is set to the node's time. The next write sets a real mtime, which reveals it.
    """

    def __init__(self, number: int, path: str, content: bytes) -> None:
        self.number = number  # The simulated inode number.
        self.content = content
        self._fd = open(path, O_RDONLY | O_CLOEXEC)
        self._inode = fstat(self._fd).st_ino
        self._logged_stamp: tuple[int, int] | None = None  # (size, mtime) after the last check
        self._writers: dict[int, Callable[[], Any] | None] = {}
        """The file's descriptors, each with a weak reference to the object that owns it, if any."""
        self._synchronous: set[int] = set()
        """The descriptors whose writes are immediately durable."""
        self._holders: list[Callable[[], Any]] = []
        """Weak references to other objects that may write to the file until they are `closed`."""
        self._is_mapped = False

    def add_descriptor(self, fd: int, writer: Any) -> None:
        """Register a descriptor. `writer` is the object that owns it, or None for a raw descriptor."""
        self._writers[fd] = None if writer is None else weakref.ref(writer)

    def make_synchronous(self, fd: int) -> None:
        """Mark a descriptor's writes as immediately durable."""
        self._synchronous.add(fd)

    def clear_sync_flag(self, fd: int) -> None:
        self._synchronous.discard(fd)

    def is_synchronous(self, fd: int) -> bool:
        return fd in self._synchronous and self._is_valid(fd)

    def hold(self, holder: Any, *, as_memory: bool = False) -> None:
        """Watch the file until `holder` is closed. `as_memory` is for a memory map, whose writes do not set mtime."""
        self._holders.append(weakref.ref(holder))
        self._is_mapped = self._is_mapped or as_memory

    def change(self, date: int, force: bool) -> tuple[int, bytes, int] | None:
        """Return the change since the last call as (offset, data, file size), or None.

        An unchanged size and mtime skip the comparison, unless `force` is set or the file is memory-mapped.
        """
        status = fstat(self._fd)
        size = status.st_size
        if (size, status.st_mtime_ns) == self._logged_stamp and not force and not self._is_mapped:
            return None
        utime(self._fd, ns=(date, date))
        self._logged_stamp = size, date
        before = self.content
        content = pread(self._fd, size, 0)
        if content == before:
            return None
        self.content = content
        if content.startswith(before):
            return len(before), content[len(before) :], size

        # Trim unchanged blocks from the start and, if the size is the same, from the end.
        start, end = 0, size
        while content[start : start + BLOCK_BYTES] == before[start : start + BLOCK_BYTES]:
            start += BLOCK_BYTES
        if size == len(before):
            while end - BLOCK_BYTES > start and content[end - BLOCK_BYTES : end] == before[end - BLOCK_BYTES : end]:
                end -= BLOCK_BYTES
        return start, content[start:end], size

    @property
    def stamp(self) -> tuple[int, int] | None:
        """The file's size and mtime if it has unlogged changes, else None."""
        status = fstat(self._fd)
        stamp = status.st_size, status.st_mtime_ns
        return None if stamp == self._logged_stamp else stamp

    @property
    def is_open(self) -> bool:
        """Whether any descriptor or holder can still write to the file."""
        if self._holders:
            # A dead reference returns None, which counts as closed.
            self._holders = [holder for holder in self._holders if not getattr(holder(), "closed", True)]
        return bool(self._holders) or any(map(self._is_valid, self._writers))

    def close(self) -> None:
        """Stop watching the file, and close its writers."""
        close(self._fd)
        for writer in self._writers.values():
            if writer is not None:
                with suppress(OSError, ValueError, AttributeError):
                    writer().close()

    def _is_valid(self, fd: int) -> bool:
        """Return whether the descriptor still refers to this file."""
        try:
            writer = self._writers.get(fd)
            if writer is not None and not getattr(writer(), "closed", True):
                return True
        except ValueError:  # its buffer was detached
            pass
        try:
            return fstat(fd).st_ino == self._inode
        except OSError:
            return False
