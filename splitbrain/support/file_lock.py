"""Locks an open file against other processes until it is closed, or its process ends."""

import sys
from contextlib import suppress
from typing import IO, Final
lazy import fcntl
lazy import msvcrt

_WINDOWS_LOCK_OFFSET: Final = 1 << 40
"""The offset locked on Windows. Locked bytes are unreadable there, so it is beyond the end of the file."""


def try_lock(file: IO[bytes]) -> bool:
    """Lock a file that is open for appending. False if another process has the lock; True on a system without locks."""
    try:
        with suppress(ImportError):
            if sys.platform == "win32":
                file.seek(_WINDOWS_LOCK_OFFSET)
                msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
            else:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return False
    return True
