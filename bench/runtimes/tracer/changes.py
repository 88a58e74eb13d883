"""The unsynced changes of a disk, as the tracer records them (_native/disk.hpp).

Files and directories are identified by inode, and 0 means none. `number` is a change's sequence number, and `time` is
measured by its machine's clock.
"""

import os
from dataclasses import dataclass
from enum import IntEnum
from struct import Struct
from typing import Final

_RECORD: Final = Struct("=8Q")
_WRITE, _ENTRY, _SYNC, _UNWRITTEN = range(4)


class SyncScope(IntEnum):
    """Selects which directory entry changes a sync makes durable."""

    DIRECTORY = 0
    """Changes in the synced directory. POSIX guarantees no more."""
    FILE = 1
    """Also changes to the synced file's own path, as on Btrfs."""
    JOURNAL = 2
    """All changes up to the synced file's last size or name change, as on ext4 and XFS. Overwrites do not count."""


@dataclass(frozen=True)
class Overwrite:
    """A write of `count` bytes, or a file size change. `replaced` holds the previous bytes at offset `start`."""

    number: int
    file: int
    start: int
    count: int
    size_before: int
    replaced: bytes
    time: int = 0


@dataclass(frozen=True)
class Relink:
    """A directory entry's change from inode `before` to `after`. Both entries of a rename share one number."""

    number: int
    directory: int
    name: str
    before: int
    after: int
    was_directory: bool
    time: int = 0


@dataclass(frozen=True)
class Sync:
    """A completed sync of a file or directory. Its number was assigned when it started."""

    number: int
    inode: int


@dataclass(frozen=True)
class UnwrittenPage:
    """A page at offset `start` whose sync failed. Reads return the new content, but the disk holds `on_disk`."""

    number: int
    file: int
    start: int
    on_disk: bytes


Change = Overwrite | Relink | Sync | UnwrittenPage


def decode(records: bytes) -> list[Change]:
    """Decode the tracer's records, and return the changes sorted by number."""
    changes: list[Change] = []
    end = 0
    while end < len(records):
        # `size` bytes follow the header. `first` to `third` are the remaining integer fields of the kind's class.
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
