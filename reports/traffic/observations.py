"""The transfers and the calls on files that the simulator has seen in a run of real servers."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from .transfer import Transfer


class FileCall(Struct, frozen=True, gc=False):
    """A call that changes or syncs a file, at the time when it begins (nanoseconds).

    `call` and the paths are those of a `Step` (file_points.py). A write puts `size` bytes at `start`, and `data` has
    the first of them. Of a truncation, `start` is the new size. It is -1 where it is not known. `is_stopped` says that
    a fault began just before the call, so that the call may never have been made.

    A sync without a path is one of all files, or of a mapping. `takes` is its duration if that is known, and
    `is_cut_short` says that the server was killed before its end.

    `number` counts the server's calls from 1. It identifies a call in a replay, because several may have the same time.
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


class Traffic(NamedTuple):
    """The `undelivered` transfers never reached a program, so the times of their arrival mean nothing.

    The `file_calls` of each server are in their order. `files` are the programs and other files that the run read.
    """

    transfers: Sequence[Transfer]
    undelivered: Sequence[Transfer] = ()
    file_calls: Sequence[FileCall] = ()
    files: Sequence[str] = ()
