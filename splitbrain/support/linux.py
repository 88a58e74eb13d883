"""Linux system calls that are missing from Python builds for an old C library, such as conda-forge's."""

import ctypes
import os
from typing import Final

_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434
"""These numbers are the same on all usual processors."""
_MFD_CLOEXEC: Final = 1


def memfd_create(name: str) -> int:
    """As `os.memfd_create`."""
    return _call("memfd_create", name.encode(), _MFD_CLOEXEC)


def pidfd_open(pid: int) -> int:
    """As `os.pidfd_open`."""
    return _call("syscall", _PIDFD_OPEN, pid, 0)


def pidfd_send_signal(handle: int, number: int) -> None:
    """As `signal.pidfd_send_signal`."""
    _call("syscall", _PIDFD_SEND_SIGNAL, handle, number, None, 0)


def _call(function: str, *arguments: int | bytes | None) -> int:
    result: int = ctypes.CDLL(None, use_errno=True)[function](*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
