"""A file that several processes map into memory, so that each sees the writes of the others at once."""

import mmap
import os
import threading
from pathlib import Path
from typing import Final

WORD: Final = 8


class Page:
    """A new zero-filled file, mapped into memory. Any user may write it, because a server may run as another user.

    `words` views it as signed 64-bit integers, each read and written as a whole. Raises OSError.
    """

    def __init__(self, path: Path, size: int) -> None:
        self.path = path.parent.resolve() / path.name  # Replace a symbolic link itself, not its target.
        self.path.unlink(missing_ok=True)  # Processes that have mapped an older file keep it.
        file = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o666)
        try:
            os.fchmod(file, 0o666)
            os.ftruncate(file, size)
            self.memory = mmap.mmap(file, size)
        finally:
            os.close(file)
        self.words = memoryview(self.memory).cast("q")

    def close(self) -> None:
        """Unmap the file without deleting it. A second call has no effect."""
        self.words.release()
        self.memory.close()


def memory_barrier() -> None:
    """Make earlier writes visible to other processes before later ones, which ARM64 does not guarantee.

    Python has no fence, but a release that is followed by an acquisition orders the accesses on both sides.
    """
    lock = threading.Lock()
    lock.acquire()
    lock.release()
    lock.acquire()
