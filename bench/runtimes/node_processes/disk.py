"""A server's disk as a file: a log of writes, and of the syncs that made them durable.

A write reaches the file at once, so it would survive a kill of the process. The log shows which writes were not synced.
The fault that killed the process decides which of these writes the next process keeps.

Each record is a length and a pickled value:

    (key, value)    a put
    (key,)          a delete
    None            a sync begins
    3               a sync has made the next three unsynced writes durable
"""

import os
import pickle
import struct
from collections.abc import Collection
from pathlib import Path
from typing import Any, Final

from splitbrain.errors import BenchError
from splitbrain.systems.storage import Disk

_LENGTH: Final = struct.Struct(">I")
_SYNC_BEGINS: Final = None


class FileDisk(Disk):
    """A disk that is backed by a log file, and starts with that file's contents. The directory must exist.

    Raises BenchError if the file cannot be written, because that is not the node's fault.
    """

    def __init__(self, path: Path) -> None:
        super().__init__()
        self._pending = bytearray()
        self._path = path
        _replay(path, self)
        try:
            self.file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise self._unwritable(error) from None

    def put(self, key: str, value: object) -> None:
        super().put(key, value)
        self._append_record((key, value))

    def delete(self, key: str) -> None:
        super().delete(key)
        self._append_record((key,))

    def mark(self, keys: Collection[str] | None = None) -> int:
        """Begin a sync. Return its position in the sequence of writes, which `finish` takes to complete it."""
        self._append_record(_SYNC_BEGINS)
        return super().mark(keys)

    def finish(self, mark: int) -> None:
        before = self.unsynced
        super().finish(mark)
        if before > self.unsynced:
            self._append_record(before - self.unsynced)
            self.flush()

    def flush(self) -> None:
        """Flush the buffered records to the file. If the process is killed first, those writes never happened."""
        try:
            while self._pending:
                del self._pending[: os.write(self.file, self._pending)]
        except OSError as error:
            raise self._unwritable(error) from None

    def sync_file(self) -> None:
        """Block until the flushed records are durable. Any thread may call this."""
        try:
            os.fdatasync(self.file)
        except OSError as error:
            raise self._unwritable(error) from None

    def close(self) -> None:
        os.close(self.file)

    def _unwritable(self, error: OSError) -> BenchError:
        return BenchError(f"{self._path}: cannot be written: {error.strerror}: set TMPDIR to another directory")

    def _append_record(self, record: Any) -> None:
        data = pickle.dumps(record, pickle.HIGHEST_PROTOCOL)
        self._pending += _LENGTH.pack(len(data)) + data


def read(path: Path) -> Disk:
    """Load a disk from its file, including unsynced writes. A missing file gives an empty disk."""
    disk = Disk()
    _replay(path, disk)
    return disk


def save(path: Path, disk: Disk) -> None:
    """Rewrite the file with the disk's visible contents, all marked as durable."""
    path.unlink(missing_ok=True)
    fresh = FileDisk(path)
    for key, value in disk.visible.items():
        fresh.put(key, value)
    fresh.finish(fresh.mark())
    fresh.close()


def _replay(path: Path, disk: Disk) -> None:
    """Apply the file's records through the methods of `Disk`, so that a `FileDisk` does not log them again."""
    data = path.read_bytes() if path.exists() else b""
    offset = 0
    while len(data) - offset >= _LENGTH.size:
        end = offset + _LENGTH.size + _LENGTH.unpack_from(data, offset)[0]
        if end > len(data):
            break  # the process was killed in the middle of it
        record = pickle.loads(data[offset + _LENGTH.size : end])
        if record is _SYNC_BEGINS:
            Disk.mark(disk)
        elif isinstance(record, int):
            Disk.finish(disk, disk.writes - disk.unsynced + record)  # The last write that is now durable.
        elif len(record) == 2:
            Disk.put(disk, *record)
        else:
            Disk.delete(disk, *record)
        offset = end
