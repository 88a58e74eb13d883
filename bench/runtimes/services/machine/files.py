"""Logs a simulated service's file operations, so that a kill can lose those that were not synced.

The program uses real files in a real directory. Patched file functions report each successful operation to `Files`:

    the program calls      method        change in the log
    open("a", "w")         opened        Entry(ROOT, "a", 2): the name "a" refers to the new file number 2
    write(…)               log_writes    the changed bytes, found later by comparing the file with its last content
    os.rename("a", "b")    renamed       Entry(ROOT, "a", GONE) and Entry(ROOT, "b", 2), atomically
    os.fsync(fd)           unsynced      pending writes; it returns the changes that the caller must make durable

The log (`FileLog`) is kept in the node's simulated `Storage`, where a kill may drop unsynced changes. At the next boot,
`_restore` rebuilds the directory from the rest. Files that neither Python nor SQLite has opened are not tracked.

A file's `number` is a simulated inode number, which is stable across boots. `fd` is a real file descriptor.
"""

import os
from collections.abc import Callable, Collection
from os import fstat, lstat, stat  # these, not what answers to nodes
from pathlib import Path
from stat import S_ISDIR
from typing import Any

from splitbrain.support.units import SECOND
from splitbrain.systems.file_log import FileLog
from splitbrain.systems.file_tree import DIRECTORY, GONE, LINK, ROOT, Entry
from splitbrain.systems.node import Storage

from .machine import outside
from .open_file import OpenFile
from .write_lines import WriteLines

Dates = tuple[int, int]
"""A file's (mtime, ctime), in nanoseconds since 1970."""


class Files:
    """A node's directory, `root`, during one boot, and its change log in `storage`.

    `date` returns the node's time in nanoseconds since 1970. `dates` has the timestamps by file number. `in_use`
    returns whether a client has reached the service yet.
    """

    def __init__(
        self, root: Path, storage: Storage, date: Callable[[], int], dates: dict[int, Dates], in_use: Callable[[], bool]
    ) -> None:
        self.root = root
        self.is_new = not storage.keys()
        """Whether this is the first boot, and no client has reached the service yet."""
        self.lines: WriteLines | None = None
        """The source line of each write, if line tracing is on."""
        self._in_use = in_use
        self.dates = dates
        self._root_prefix = f"{root}{os.sep}"
        self._date = date
        self._storage = storage
        self._inodes: dict[int, int] = {}
        """Maps real inode numbers to file numbers."""
        self.open: dict[int, OpenFile] = {}
        """The files that are open for writing, by their numbers."""
        self._log = FileLog(storage)
        self._tree = self._log.tree  # The directory entries according to the log.
        self._contents = dict(self._log.contents)  # The last logged content of each file.
        self._restore()

    def owns(self, path: str) -> bool:
        """Whether the path is the directory, or in it."""
        return path.startswith(self._root_prefix) or path == str(self.root)

    def sync_initial_writes(self) -> None:
        """Make the startup writes durable once the service is in use, as a real kernel's writeback would have."""
        if self.is_new and self._in_use():
            self.is_new = False
            if self._log.has_unsynced:
                self._log.synced_all()
                self._storage.sync()

    # File operations of the program

    def opened(self, path: str, fd: int, writer: Any) -> None:
        """Record that a file was opened for writing. `writer` is the object that owns the descriptor, if any."""
        number = self.number_of(fd)
        has_name = bool(path) and not S_ISDIR(stat(path).st_mode)  # `os.dup` passes no path.
        if number is None:
            number = self._allocate(fstat(fd).st_ino)
            if has_name:  # with O_TMPFILE it has none, and the path is that of a directory
                self._log_entries(Entry(*self._directory_and_name(path, follow=True), number))
        file = self.open.get(number)
        if file is None:
            real_path = path if has_name else f"/proc/self/fd/{fd}"
            file = self.open[number] = OpenFile(number, real_path, self._contents[number])
        file.add_descriptor(fd, writer)
        self.log_writes()  # Opening may have truncated it.

    def track_native(self, path: str, holder: Any = None) -> tuple[int, int]:
        """Track a file that native code uses, and return its file number and its directory's.

        If there is a `holder`, the file is watched for writes until that is closed.
        """
        location = self._directory_and_name(path)
        status = lstat(path)
        number = self._number(status)
        if number is None:
            number = self._allocate(status.st_ino)
            self._log_entries(Entry(*location, number))
        if holder is not None:
            if number not in self.open:
                self.open[number] = OpenFile(number, path, self._contents[number])
            self.open[number].hold(holder)
            self.log_writes()
        return number, location[0]

    def changed(self, path: str) -> None:
        """Log any change to a file's content, even if the file is not open."""
        number = self._number(stat(path))
        if number is not None and number not in self.open:
            self.open[number] = OpenFile(number, path, self._contents[number])
        self.log_writes()

    def make_synchronous(self, fd: int) -> None:
        """Mark a descriptor's writes as immediately durable (O_DSYNC, O_SYNC)."""
        self.open[self._inodes[fstat(fd).st_ino]].make_synchronous(fd)

    def clear_sync_flag(self, fd: int) -> None:
        """Undo `make_synchronous` for this descriptor number."""
        for file in self.open.values():
            file.clear_sync_flag(fd)

    def synchronous(self, fd: int) -> int | None:
        """Return the file number if the descriptor is synchronous, else None."""
        number = self.number_of(fd) if self.open else None
        file = None if number is None else self.open.get(number)
        return number if file is not None and file.is_synchronous(fd) else None

    def mapped(self, fd: int, memory: Any) -> int | None:
        """Track a memory-mapped file. Return its file number, or None if it is not one of the node's files."""
        number = self.number_of(fd)
        if number in self.open:
            self.open[number].hold(memory, as_memory=True)
        return number

    def made_directory(self, path: str) -> None:
        """Record a new directory."""
        if path == str(self.root):
            self._inodes[stat(path).st_ino] = ROOT
        else:
            self._log_entries(Entry(*self._directory_and_name(path), self._allocate(stat(path).st_ino), DIRECTORY))

    def linked(self, path: str) -> None:
        """Record a new hard link."""
        number = self._inodes.get(lstat(path).st_ino)
        if number is not None:
            self._log_entries(Entry(*self._directory_and_name(path), number))

    def symlinked(self, target: str, path: str) -> None:
        """Record a new symbolic link."""
        self._log_entries(Entry(*self._directory_and_name(path), self._allocate(lstat(path).st_ino), LINK, target))

    def renamed(self, source: str, path: str) -> None:
        """Record a rename, which replaces any file at `path`."""
        number = self._inodes.get(lstat(path).st_ino)
        old_location, new_location = self._directory_and_name(source), self._directory_and_name(path)
        if number is not None and number == self._tree.find(*new_location):
            return  # Renaming between two links to the same file does nothing.
        if number is None:
            self._log_entries(Entry(*new_location, GONE))  # An untracked file has replaced any tracked one.
            return
        kind = self._tree.kind_of(number)
        target = self._tree.targets.get(number, "")
        self._log_entries(Entry(*old_location, GONE), Entry(*new_location, number, kind, target))

    def removed(self, path: str) -> None:
        """Record the removal of a directory entry."""
        if path != str(self.root):
            self._log_entries(Entry(*self._directory_and_name(path), GONE))

    def set_mtime(self, path: str, date: int) -> None:
        """Set a file's modification time, in nanoseconds since 1970."""
        self.log_writes()
        number = self._number(stat(path))
        if number is not None:
            self.dates[number] = date, self._date()

    def number_of(self, fd: int) -> int | None:
        """Return a descriptor's file number, or None if it is not one of the node's files or directories."""
        return self._number(fstat(fd))

    def status(self, real: os.stat_result) -> os.stat_result:
        """Return the `stat` result with the simulated inode number and timestamps."""
        number = self._number(real)
        if number is None:
            return real
        if number in self.open:
            self.log_writes()
        modified, changed = self.dates.get(number) or (self._date(), self._date())
        dates = {"st_atime": modified, "st_mtime": modified, "st_ctime": changed}
        reduced: Any = real.__reduce__()  # A `stat_result` is immutable, so rebuild it from its pickled form.
        values, extra = reduced[1]
        extra |= {name: date / SECOND for name, date in dates.items()}
        extra |= {f"{name}_ns": date for name, date in dates.items()}
        mode, _, device, links, uid, gid, size = values[:7]
        seconds = (date // SECOND for date in dates.values())
        return os.stat_result((mode, number, device, links, uid, gid, size, *seconds), extra)

    # The change log

    def log_writes(self, force: int | None = None) -> None:
        """Log the changes in open files. The file numbered `force` is compared even if its size and mtime are equal."""
        for file in [*self.open.values()]:
            is_open = file.is_open
            change = file.change(self._date(), file.number == force or not is_open)
            if change is not None:
                start, data, size = change
                self._record_line(self._log.write(file.number, start, data, size), file.number)
                self._contents[file.number] = file.content
                self._touch(file.number)
            if not is_open:
                del self.open[file.number]
                file.close()
                self._forget(file.number)

    def unsynced(self, number: int | None) -> Collection[str]:
        """Return the keys of the unsynced log entries that a sync of this file or directory makes durable."""
        self.log_writes(number)
        return () if number is None else self._log.to_sync(number)

    def untracked(self, root: Path) -> list[Path]:
        """Return the untracked files, which Python never opened. `root` is the directory's current path."""
        files = [path for path in sorted(root.rglob("*")) if path.is_file()]
        return [path for path in files if path.lstat().st_ino not in self._inodes]

    def close(self) -> None:
        """Close all open files, without logging further changes."""
        for file in self.open.values():
            file.close()
        self.open.clear()

    def _log_entries(self, *entries: Entry) -> None:
        """Log changes to directory entries, after any pending writes."""
        self.log_writes()
        old_numbers = [self._tree.find(entry.directory, entry.name) for entry in entries]
        if all(number == entry.number for number, entry in zip(old_numbers, entries, strict=True)):  # Nothing changes.
            return
        self._record_line(self._log.name(*entries), entries[0].directory)
        for entry in entries:
            self._touch(entry.directory)
        for number in old_numbers:
            self._forget(number)

    def _record_line(self, key: str, number: int) -> None:
        """Attribute a new log entry to a source line, if line tracing is on."""
        if self.lines is not None:
            self.lines.assign_line(key, number)

    def _allocate(self, inode: int) -> int:
        """Allocate a file number for a real inode."""
        number = self._inodes[inode] = self._log.new_file()
        self._contents[number] = b""
        self._touch(number)
        return number

    def _touch(self, number: int) -> None:
        """Set a file's timestamps to the node's current time."""
        self.dates[number] = self._date(), self._date()

    def _forget(self, number: int) -> None:
        """Forget the inode of a deleted file, because the real file system may reuse it unpredictably."""
        if number != GONE and not self._tree.links[number] and number not in self.open:
            self._inodes = {inode: one for inode, one in self._inodes.items() if one != number}

    def _directory_and_name(self, path: str, follow: bool = False) -> tuple[int, str]:
        """Split a path below the root into its directory's file number and its base name."""
        if self._tree.targets:  # There are symbolic links to resolve.
            parent, name = os.path.split(path)
            with outside():  # Use the unpatched functions.
                path = os.path.realpath(path) if follow else os.path.join(os.path.realpath(parent), name)
        *parents, name = path[len(self._root_prefix) :].split(os.sep)
        directory = ROOT
        prefix = str(self.root)
        for part in parents:
            prefix = os.path.join(prefix, part)
            child = self._tree.find(directory, part)
            if not child:  # it was not made by Python code
                child = self._allocate(stat(prefix).st_ino)
                self._log_entries(Entry(directory, part, child, DIRECTORY))
            directory = child
        return directory, name

    def _number(self, status: os.stat_result) -> int | None:
        return self._inodes.get(status.st_ino) if status.st_dev == self._device else None

    def _restore(self) -> None:
        """Rebuild the directory from the log."""
        self.root.mkdir(parents=True, exist_ok=True)
        status = self.root.stat()
        self._device = status.st_dev
        self._inodes[status.st_ino] = ROOT

        created: dict[int, Path] = {}
        for name, number in self._tree.walk():
            path = self.root / name
            kind = self._tree.kind_of(number)
            if number in created:
                path.hardlink_to(created[number])
                continue
            if kind == DIRECTORY:
                path.mkdir()
            elif kind == LINK:
                path.symlink_to(self._tree.targets[number])
            else:
                path.write_bytes(self._contents.setdefault(number, b""))
            created[number] = path
            self._inodes[path.lstat().st_ino] = number
