"""Detects changes in a file that is open for writing."""

import weakref
from collections.abc import Callable
from contextlib import suppress
from os import O_CLOEXEC, O_RDONLY, close, fstat, open, pread, utime  # these, not what answers to nodes
from typing import Any, Final

BLOCK: Final = 4096


class OpenFile:
    """A file that was opened to be written to. `content` is what is noted of it.

    Once that is noted, the file is dated by the clock of the node. What is written next has a real date, and is seen.
    """

    def __init__(self, number: int, path: str, content: bytes) -> None:
        self.number = number
        self.content = content
        self._end = open(path, O_RDONLY | O_CLOEXEC)
        self._inode = fstat(self._end).st_ino
        self._seen: tuple[int, int] | None = None
        self._writers: dict[int, Callable[[], Any] | None] = {}
        """Who has it open: the numbers under which it is, and the objects that close them, as far as there are any."""
        self._synchronous: set[int] = set()
        """Under which of these numbers each write is durable."""
        self._holders: list[Callable[[], Any]] = []
        """Who else may write to it, until they are `closed`."""
        self._is_memory = False

    def open_as(self, end: int, writer: Any) -> None:
        """It is open under this number, which `writer` closes, or the program itself (None)."""
        self._writers[end] = None if writer is None else weakref.ref(writer)

    def make_synchronous(self, end: int) -> None:
        """What is written to it under this number is durable at once."""
        self._synchronous.add(end)

    def is_synchronous(self, end: int) -> bool:
        """Whether it is so."""
        return end in self._synchronous and self._is_here(end)

    def hold(self, holder: Any, *, as_memory: bool = False) -> None:
        """It may be written to until `holder` is closed: as memory, without a date, or by a library."""
        self._holders.append(weakref.ref(holder))
        self._is_memory = self._is_memory or as_memory

    def change(self, date: int, sure: bool) -> tuple[int, bytes, int] | None:
        """What has changed since this was asked last: from where on, the bytes there, and the size of the file.

        Unless it must be `sure`, size and time of the last change decide whether there is something.
        """
        status = fstat(self._end)
        size = status.st_size
        if (size, status.st_mtime_ns) == self._seen and not sure and not self._is_memory:
            return None
        utime(self._end, ns=(date, date))
        self._seen = size, date
        before, content = self.content, pread(self._end, size, 0)
        if content == before:
            return None
        self.content = content
        start, end = 0, size
        if content.startswith(before):
            start = len(before)
        else:
            while content[start : start + BLOCK] == before[start : start + BLOCK]:
                start += BLOCK
            while (
                size == len(before) and end - BLOCK > start and content[end - BLOCK : end] == before[end - BLOCK : end]
            ):
                end -= BLOCK
        return start, content[start:end], size

    @property
    def stamp(self) -> tuple[int, int] | None:
        """Its size and date if it has changes that are not noted yet, else None."""
        status = fstat(self._end)
        return None if (status.st_size, status.st_mtime_ns) == self._seen else (status.st_size, status.st_mtime_ns)

    @property
    def is_open(self) -> bool:
        """Whether somebody may still write to it."""
        if self._holders:
            self._holders = [holder for holder in self._holders if not getattr(holder(), "closed", True)]
        return bool(self._holders) or any(map(self._is_here, self._writers))

    def close(self) -> None:
        """Stop looking at it, and close the objects by which it is open."""
        close(self._end)
        for writer in self._writers.values():
            if writer is not None:
                with suppress(OSError, ValueError, AttributeError):
                    writer().close()

    def _is_here(self, end: int) -> bool:
        """Whether it is still this file that is open under the number."""
        try:
            writer = self._writers.get(end)
            if writer is not None and not getattr(writer(), "closed", True):
                return True
        except ValueError:  # its buffer was detached
            pass
        try:
            return fstat(end).st_ino == self._inode
        except OSError:
            return False
