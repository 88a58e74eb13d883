"""The unsynced changes of a disk, as the tracer records them (_native/disk.hpp).

Files and directories are known by their inodes, and 0 stands for none. `number` is the place of a change in the order
of all changes, and `time` is by the clock of its machine.
"""

import os
from dataclasses import dataclass
from enum import IntEnum
from struct import Struct
from typing import Final

_RECORD: Final = Struct("=8Q")
_WRITE, _ENTRY, _SYNC, _UNWRITTEN = range(4)


class Naming(IntEnum):
    """Says which changes of names a sync makes durable."""

    DIRECTORY = 0
    """Those in the synced directory, which is all that POSIX promises."""
    FILE = 1
    """Also those of the synced file itself, as on Btrfs."""
    JOURNAL = 2
    """All up to the last change of the synced file's size or name, as on ext4 and XFS. An overwrite is none."""


@dataclass(frozen=True)
class Overwrite:
    """A write of `count` bytes, or a change of a file's size. The file had the bytes `replaced` at `start` before."""

    number: int
    file: int
    start: int
    count: int
    size_before: int
    replaced: bytes
    time: int = 0


@dataclass(frozen=True)
class Relink:
    """A name has got another file or directory. The two names of a rename have the same number."""

    number: int
    directory: int
    name: str
    before: int
    after: int
    was_directory: bool
    time: int = 0


@dataclass(frozen=True)
class Sync:
    """A sync of a directory or a file that has ended. Its number is from its beginning."""

    number: int
    inode: int


@dataclass(frozen=True)
class UnwrittenPage:
    """A sync of the page at `start` has failed. The file shows its new content, but the disk still has `on_disk`."""

    number: int
    file: int
    start: int
    on_disk: bytes


Change = Overwrite | Relink | Sync | UnwrittenPage


def decode(records: bytes) -> list[Change]:
    """The changes in their order."""
    changes: list[Change] = []
    end = 0
    while end < len(records):
        number, kind, time, inode, first, second, third, size = _RECORD.unpack_from(records, end)
        start = end + _RECORD.size
        end = start + size
        if kind == _WRITE:
            changes.append(Overwrite(number, inode, first, second, third, records[start:end], time))
        elif kind == _ENTRY:
            changes.append(Relink(number, inode, os.fsdecode(records[start:end]), first, second, bool(third), time))
        elif kind == _UNWRITTEN:
            changes.append(UnwrittenPage(number, inode, first, records[start:end]))
        else:
            changes.append(Sync(number, inode))
    return sorted(changes, key=lambda change: change.number)
