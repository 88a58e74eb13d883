"""The transfers and file system calls that the simulator observed in a run of external programs."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from .transfer import Disconnect, Transfer


class FileCall(Struct, frozen=True, gc=False):
    """A system call that changes or syncs a file.

    Attributes:
        time: When the call began, in nanoseconds.
        call: The type of call, such as `write`, `sync` or `rename`.
        path: The file. A sync without a path covers all files, or a memory mapping.
        start: The offset of a write, or the new size after a truncation. -1 if unknown.
        size: The number of bytes written. `data` may have only a prefix of them.
        is_stopped: Whether a fault began just before the call, so that it may never have been made.
        takes: The duration of a sync, if known.
        is_cut_short: Whether the server was killed before the sync finished.
        number: The server's call counter, from 1. It identifies the call in a replay, because times are not unique.
        hangs: Whether the sync started during a disk stall, so that it could never finish.
    """

    server: str
    time: int
    call: str
    path: str
    new_path: str = ""
    start: int = -1
    size: int = 0
    data: bytes = b""
    is_stopped: bool = False
    takes: int | None = None
    is_cut_short: bool = False
    number: int = 0
    hangs: bool = False


class Traffic(NamedTuple):
    """The recorded I/O of a run.

    `undelivered` transfers never reached a program, so their arrival times are meaningless. Each server's `file_calls`
    are in order. `files` are the programs and other files that the run read.
    """

    transfers: Sequence[Transfer]
    undelivered: Sequence[Transfer] = ()
    file_calls: Sequence[FileCall] = ()
    files: Sequence[str] = ()
    disconnects: Sequence[Disconnect] = ()
