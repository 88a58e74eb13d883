"""The disk of a simulated service: a real directory, and a record of the data that would survive a power cut.

Programs write to real files. After each handler and before each sync, the changes are noted in the node's storage
(systems/file_log.py). At a restart the directory is rebuilt from the notes that the kill has left.
Files that neither Python nor SQLite has opened stay unchanged.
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
"""When a file was modified, as far as the program says, and when it was changed in fact, nanoseconds since 1970."""


class Files:
    """The directory of a node, `root`, during one boot, and the account of it in `storage`.

    `date` gives the node's time, nanoseconds since 1970, and `dates` are those of files by their numbers.
    `in_use` is whether a client has reached the service by now.
    """

    def __init__(
        self,
        root: Path,
        storage: Storage,
        date: Callable[[], int],
        dates: dict[int, Dates],
        in_use: Callable[[], bool],
    ) -> None:
        self.root = root
        self.is_new = not storage.keys()
        """Whether this is the first boot, and no client has reached the service yet."""
        self.lines: WriteLines | None = None
        """The lines that have written, if the program's lines are followed."""
        self._in_use = in_use
        self.dates = dates
        self._below = f"{root}{os.sep}"
        self._date = date
        self._storage = storage
        self._inodes: dict[int, int] = {}
        """The numbers of files by their inodes."""
        self.open: dict[int, OpenFile] = {}
        """The files that are open for writing, by their numbers."""
        self._log = FileLog(storage)
        self._tree = self._log.tree
        self._contents = dict(self._log.contents)
        self._restore()

    def owns(self, path: str) -> bool:
        """Whether the path is the directory, or in it."""
        return path.startswith(self._below) or path == str(self.root)

    def use(self) -> None:
        """A handler begins. Once the service is in use, what was written to a new disk is durable."""
        if self.is_new and self._in_use():
            self.is_new = False
            if self._log.has_unsynced:
                self._log.synced_all()
                self._storage.sync()

    # What programs do

    def opened(self, path: str, end: int, writer: Any) -> None:
        """A file was opened to be written to, under the number `end`, which `writer` closes, or the program (None)."""
        number, has_name = self.number_of(end), not S_ISDIR(stat(path).st_mode) if path else False
        if number is None:
            number = self._new(fstat(end).st_ino)
            if has_name:  # with O_TMPFILE it has none, and the path is that of a directory
                self._name(Entry(*self._place(path, follow=True), number))
        file = self.open.get(number)
        if file is None:
            there = path if has_name else f"/proc/self/fd/{end}"
            file = self.open[number] = OpenFile(number, there, self._contents[number])
        file.open_as(end, writer)
        self.written()  # it may be empty now

    def used(self, path: str, holder: Any = None) -> tuple[int, int]:
        """The numbers of a file and of its directory, which a library uses that is no Python code.

        It may write to the file until `holder` is closed, if there is one.
        """
        place = self._place(path)
        status = lstat(path)
        number = self._number(status)
        if number is None:
            number = self._new(status.st_ino)
            self._name(Entry(*place, number))
        if holder is not None:
            if number not in self.open:
                self.open[number] = OpenFile(number, path, self._contents[number])
            self.open[number].hold(holder)
            self.written()
        return number, place[0]

    def changed(self, path: str) -> None:
        """A file may have other content, perhaps without being open."""
        number = self._number(stat(path))
        if number is not None and number not in self.open:
            self.open[number] = OpenFile(number, path, self._contents[number])
        self.written()

    def make_synchronous(self, end: int) -> None:
        """What is written to the file that is open under this number is durable at once (O_DSYNC, O_SYNC)."""
        self.open[self._inodes[fstat(end).st_ino]].make_synchronous(end)

    def synchronous(self, end: int) -> int | None:
        """The number of the file that is open so under `end`, None if it is not."""
        number = self.number_of(end) if self.open else None
        file = None if number is None else self.open.get(number)
        return number if file is not None and file.is_synchronous(end) else None

    def mapped(self, end: int, memory: Any) -> int | None:
        """A file is part of the program's memory now. Returns its number, None if it is none of the node's."""
        number = self.number_of(end)
        if number in self.open:
            self.open[number].hold(memory, as_memory=True)
        return number

    def made(self, path: str) -> None:
        """There is a new directory."""
        if path == str(self.root):
            self._inodes[stat(path).st_ino] = ROOT
        else:
            self._name(Entry(*self._place(path), self._new(stat(path).st_ino), DIRECTORY))

    def linked(self, path: str) -> None:
        """A file has one more name."""
        number = self._inodes.get(lstat(path).st_ino)
        if number is not None:
            self._name(Entry(*self._place(path), number))

    def pointed(self, target: str, path: str) -> None:
        """There is a new symbolic link."""
        self._name(Entry(*self._place(path), self._new(lstat(path).st_ino), LINK, target))

    def renamed(self, source: str, path: str) -> None:
        """A file has another name, and whatever had that name has lost it."""
        number = self._inodes.get(lstat(path).st_ino)
        before, after = self._place(source), self._place(path)
        if number is not None and number == self._tree.find(*after):
            return  # both were names of the same file: then nothing happens
        if number is None:
            self._name(Entry(*after, GONE))
            return
        kind, target = self._tree.kind_of(number), self._tree.targets.get(number, "")
        self._name(Entry(*before, GONE), Entry(*after, number, kind, target))

    def removed(self, path: str) -> None:
        """A name is gone."""
        if path != str(self.root):
            self._name(Entry(*self._place(path), GONE))

    def date_as(self, path: str, date: int) -> None:
        """A file has another date of its last change, nanoseconds since 1970."""
        self.written()
        number = self._number(stat(path))
        if number is not None:
            self.dates[number] = date, self._date()

    def number_of(self, end: int) -> int | None:
        """The number of the file or directory that is open under `end`, None if it is none of the node's."""
        return self._number(fstat(end))

    def status(self, real: os.stat_result) -> os.stat_result:
        """What the program is told of a file: its dates are those of the node."""
        number = self._number(real)
        if number is None:
            return real
        if number in self.open:
            self.written()
        modified, changed = self.dates.get(number) or (self._date(), self._date())
        dates = {"st_atime": modified, "st_mtime": modified, "st_ctime": changed}
        made: Any = real.__reduce__()
        values, more = made[1]
        more |= {name: date / SECOND for name, date in dates.items()}
        more |= {f"{name}_ns": date for name, date in dates.items()}
        return os.stat_result((values[0], number, *values[2:7], *(date // SECOND for date in dates.values())), more)

    # The account

    def written(self, sure: int | None = None) -> None:
        """Note what was written, and look closely at the file with the number `sure`."""
        for file in [*self.open.values()]:
            still = file.is_open
            change = file.change(self._date(), file.number == sure or not still)
            if change is not None:
                start, data, size = change
                self._noted(self._log.write(file.number, start, data, size), file.number)
                self._contents[file.number] = file.content
                self._touch(file.number)
            if not still:
                del self.open[file.number]
                file.close()
                self._forget(file.number)

    def unsynced(self, number: int | None) -> Collection[str]:
        """The notes that a sync of the file or directory with this number makes durable, and which it has not yet."""
        self.written(number)
        return () if number is None else self._log.to_sync(number)

    def foreign(self, root: Path) -> list[Path]:
        """The files that were never opened from Python. Their directory is called `root` by now."""
        files = [path for path in sorted(root.rglob("*")) if path.is_file()]
        return [path for path in files if path.lstat().st_ino not in self._inodes]

    def close(self) -> None:
        """Nothing more is noted."""
        for file in self.open.values():
            file.close()
        self.open.clear()

    def _name(self, *entries: Entry) -> None:
        """Note new names, after what was written before."""
        self.written()
        before = [self._tree.find(entry.directory, entry.name) for entry in entries]
        if all(number == entry.number for number, entry in zip(before, entries, strict=True)):
            return
        self._noted(self._log.name(*entries), entries[0].directory)
        for entry in entries:
            self._touch(entry.directory)
        for number in before:
            self._forget(number)

    def _noted(self, key: str, number: int) -> None:
        """The log has a new change of this file or directory."""
        if self.lines is not None:
            self.lines.noted(key, number)

    def _new(self, inode: int) -> int:
        """The number of a new file."""
        number = self._inodes[inode] = self._log.new_file()
        self._contents[number] = b""
        self._touch(number)
        return number

    def _touch(self, number: int) -> None:
        """A file has changed now."""
        self.dates[number] = self._date(), self._date()

    def _forget(self, number: int) -> None:
        """Forget the inode of a file if it is gone: a new file may get it, or may not."""
        if number != GONE and not self._tree.links[number] and number not in self.open:
            self._inodes = {inode: one for inode, one in self._inodes.items() if one != number}

    def _place(self, path: str, follow: bool = False) -> tuple[int, str]:
        """The number of the directory, and the name there, of a path below the root."""
        if self._tree.targets:
            above, name = os.path.split(path)
            with outside():
                path = os.path.realpath(path) if follow else os.path.join(os.path.realpath(above), name)
        *above_it, name = path[len(self._below) :].split(os.sep)
        directory, whole = ROOT, str(self.root)
        for part in above_it:
            whole = os.path.join(whole, part)
            inside = self._tree.find(directory, part)
            if not inside:  # it was not made by Python code
                inside = self._new(stat(whole).st_ino)
                self._name(Entry(directory, part, inside, DIRECTORY))
            directory = inside
        return directory, name

    def _number(self, status: os.stat_result) -> int | None:
        return self._inodes.get(status.st_ino) if status.st_dev == self._device else None

    def _restore(self) -> None:
        """Make the files that the account gives."""
        self.root.mkdir(parents=True, exist_ok=True)
        status = self.root.stat()
        self._device = status.st_dev
        self._inodes[status.st_ino] = ROOT
        made: dict[int, Path] = {}
        for name, number in self._tree.walk():
            path, kind = self.root / name, self._tree.kind_of(number)
            if number in made:
                path.hardlink_to(made[number])
                continue
            if kind == DIRECTORY:
                path.mkdir()
            elif kind == LINK:
                path.symlink_to(self._tree.targets[number])
            else:
                path.write_bytes(self._contents.setdefault(number, b""))
            made[number] = path
            self._inodes[path.lstat().st_ino] = number
