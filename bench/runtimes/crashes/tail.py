"""Reads a log file as it grows, like `tail -F`."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

READ_BYTES: Final = 1 << 16
HEAD_BYTES: Final = 256


class Tail:
    """The file may be missing at first. The server may rotate it, and a power failure may shorten it."""

    def __init__(self, path: Path) -> None:
        self.position = 0
        self.has_existed = False
        self.modified_at = 0
        """The time of the last write that was read, in nanoseconds since the epoch."""
        self._path = str(path)
        self._head = b""
        """The first bytes, which distinguish a new file from a shortened one."""

    def has_changed(self) -> bool:
        try:
            status = os.stat(self._path)
        except OSError:
            return False
        self.has_existed = True
        self.modified_at = status.st_mtime_ns
        return status.st_size != self.position

    def read(self, until: int | None = None) -> Iterator[bytes]:
        """Yield the new data, up to the position `until` or to the current end."""
        with suppress(OSError), open(self._path, "rb", buffering=0) as file:
            size = os.fstat(file.fileno()).st_size
            head, old_head = file.read(HEAD_BYTES), self._head
            is_same_file = head.startswith(old_head) or old_head.startswith(head)
            self._head = head
            self.position = file.seek(min(self.position, size) if is_same_file else 0)
            end = size if until is None else min(until, size)
            while self.position < end and (data := file.read(min(READ_BYTES, end - self.position))):
                self.position += len(data)
                yield data
