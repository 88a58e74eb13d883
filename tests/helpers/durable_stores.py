"""Stores of one number, each with another way to have it on disk before it answers. Some of them are wrong."""

import asyncio
import dbm.dumb
import io
import json
import mmap
import os
import shutil
import sqlite3
import tempfile
from pathlib import Path
from typing import Any

from splitbrain import Invocation, Site, Tolerance, service

PORT = 7000


class Store:
    """`save` returns once the number is durable, `load` gives the last one, None if there is none."""

    lost: bool = False
    """Whether a power cut may take what it has saved."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.path = directory / "log"

    def save(self, number: int) -> None:
        raise NotImplementedError

    def load(self) -> int | None:
        lines = [line for line in self.path.read_text().splitlines(True) if line.endswith("\n")]
        return int(lines[-1]) if lines else None


def sync(path: Path) -> None:
    """Sync a file or a directory."""
    number = os.open(path, os.O_RDONLY)
    os.fsync(number)
    os.close(number)


class Appends(Store):
    """A log that is synced after each line."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.log = self.path.open("a")

    def save(self, number: int) -> None:
        print(number, file=self.log, flush=True)
        self.sync()

    def sync(self) -> None:
        os.fsync(self.log.fileno())


class AppendsData(Appends):
    def sync(self) -> None:
        os.fdatasync(self.log)


class AppendsAndSyncsAll(Appends):
    def sync(self) -> None:
        os.sync()


class AppendsAndSyncsByAnotherNumber(Appends):
    def sync(self) -> None:
        sync(self.path)


class AppendsOnly(Appends):
    lost = True

    def sync(self) -> None:
        """Forgotten."""


class AppendsAndSyncsTheDirectory(Appends):
    lost = True

    def sync(self) -> None:
        sync(self.directory)


class AppendsAndSyncsAnother(Appends):
    lost = True

    def sync(self) -> None:
        with (self.directory / "other").open("a") as other:
            other.write("x")
            other.flush()
            os.fsync(other)


class SynchronousNumber(Store):
    """Each write is durable when it returns."""

    flag = os.O_DSYNC

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.number = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | self.flag)

    def save(self, number: int) -> None:
        os.write(self.number, b"%d\n" % number)


class WhollySynchronousNumber(SynchronousNumber):
    flag = os.O_SYNC


class SynchronousDuplicate(SynchronousNumber):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        first, self.number = self.number, os.dup(self.number)
        os.close(first)


class ReusesSynchronousNumber(SynchronousNumber):
    """An ordinary descriptor gets the number of a closed synchronous one."""

    lost = True

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.ordinary = os.open(self.path, os.O_WRONLY | os.O_APPEND)
        os.close(self.number)
        self.number = self.reopen()

    def reopen(self) -> int:
        return os.open(self.path, os.O_WRONLY | os.O_APPEND)


class ReusesSynchronousNumberForDuplicate(ReusesSynchronousNumber):
    def reopen(self) -> int:
        return os.dup(self.ordinary)


class ReusesSynchronousNumberForFile(ReusesSynchronousNumber):
    def reopen(self) -> int:
        self.log = self.path.open("a")
        return self.log.fileno()


class WrapsSynchronousNumber(SynchronousNumber):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.log = os.fdopen(self.number, "a")


class AppendsByARawFile(Store):
    """`io.FileIO` opens the file without `open` and `os.open`."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.path.touch()

    def save(self, number: int) -> None:
        with io.FileIO(self.path, "a") as file:
            file.write(b"%d\n" % number)
            os.fsync(file)


class SynchronousFile(Appends):
    """The same below Python's own buffers."""

    def __init__(self, directory: Path) -> None:
        Store.__init__(self, directory)
        self.log = open(self.path, "a", opener=lambda path, flags: os.open(path, flags | os.O_DSYNC))  # noqa: SIM115

    def sync(self) -> None:
        """Not needed."""


class SynchronousFileThatBuffers(SynchronousFile):
    lost = True

    def save(self, number: int) -> None:
        print(number, file=self.log)


class Memory(Store):
    """A file that is memory."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        if not self.path.exists():
            self.path.write_bytes(bytes(4096))
        with self.path.open("r+b") as file:
            self.memory = mmap.mmap(file.fileno(), 0)

    def save(self, number: int) -> None:
        self.memory[:8] = number.to_bytes(8, "big")
        self.memory.flush()

    def load(self) -> int | None:
        return int.from_bytes(self.memory[:8], "big") or None


class MemoryOnly(Memory):
    lost = True

    def save(self, number: int) -> None:
        self.memory[:8] = number.to_bytes(8, "big")


class Replaces(Store):
    """A new file takes the place of the old one."""

    syncs_file = syncs_directory = True

    def save(self, number: int) -> None:
        new = self.path.with_suffix(".new")
        with new.open("w") as file:
            file.write(f"{number}\n")
            file.flush()
            if self.syncs_file:
                os.fsync(file)
        os.replace(new, self.path)
        if self.syncs_directory:
            sync(self.directory)

    def load(self) -> int | None:
        return super().load() if self.path.exists() else None


class ReplacesWithoutDirectory(Replaces):
    lost = True
    syncs_directory = False


class ReplacesWithoutFile(Replaces):
    """The new name may be there, and nothing under it."""

    lost = True
    syncs_file = False


class Segments(Store):
    """A file for each number, in a directory of its own."""

    syncs_directory = True

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.folder = directory / "segments"
        self.folder.mkdir(exist_ok=True)

    def save(self, number: int) -> None:
        with (self.folder / f"{number:06}").open("x") as file:
            file.write(str(number))
            file.flush()
            os.fsync(file.fileno())
        if self.syncs_directory:
            sync(self.folder)

    def load(self) -> int | None:
        return max((int(path.name) for path in self.folder.iterdir() if path.read_text()), default=None)


class SegmentsWithoutDirectory(Segments):
    lost = True
    syncs_directory = False


class NewFolders(Store):
    """A new directory for each number: the one above must be synced, too."""

    above = True

    def save(self, number: int) -> None:
        folder = self.directory / "at" / str(number)
        os.makedirs(folder)
        with (folder / "file").open("w") as file:
            file.write(str(number))
            file.flush()
            os.fsync(file)
        sync(folder)
        if self.above:
            sync(folder.parent)
            sync(self.directory)

    def load(self) -> int | None:
        return max((int(path.parent.name) for path in self.directory.glob("at/*/file")), default=None)


class NewFoldersOnly(NewFolders):
    lost = True
    above = False


class Nameless(Replaces):
    """A file that has no name before it is whole."""

    def save(self, number: int) -> None:
        end = os.open(self.directory, os.O_TMPFILE | os.O_WRONLY, 0o600)
        os.write(end, b"%d\n" % number)
        os.fsync(end)
        new = self.path.with_suffix(".new")
        os.link(f"/proc/self/fd/{end}", new, src_dir_fd=0, follow_symlinks=True)
        os.close(end)
        new.replace(self.path)
        sync(self.directory)


class Points(Replaces):
    """A symbolic link leads to the newest file."""

    def save(self, number: int) -> None:
        there = self.directory / f"at {number}"
        there.write_text(f"{number}\n")
        sync(there)
        link = self.directory / "link"
        link.symlink_to(there.name)
        link.rename(self.path)
        sync(self.directory)


class Moves(Replaces):
    """Made in one directory, and moved to another."""

    def save(self, number: int) -> None:
        folder = self.directory / "new"
        folder.mkdir(exist_ok=True)
        with tempfile.NamedTemporaryFile("w", dir=folder, delete=False) as file:
            file.write(f"{number}\n")
            file.flush()
            os.fsync(file.fileno())
        shutil.move(file.name, self.path)
        sync(folder)
        sync(self.directory)


class MovesIn(Replaces):
    """Made in the directory of `tempfile`, and appended to in its place."""

    def save(self, number: int) -> None:
        with tempfile.NamedTemporaryFile("w", delete=False) as made:
            os.fsync(made.fileno())
        os.replace(made.name, self.path)
        if self.syncs_directory:
            sync(self.directory)
        with self.path.open("a") as file:
            print(number, file=file, flush=True)
            os.fsync(file)


class MovesInWithoutDirectory(MovesIn):
    lost = True
    syncs_directory = False


class MovesOut(Segments):
    """A file that must not come back is moved to the directory of `tempfile`."""

    def save(self, number: int) -> None:
        super().save(1000 + number)
        os.replace(self.folder / f"{1000 + number:06}", Path(tempfile.gettempdir(), "old"))
        super().save(number)


class Truncates(Store):
    """Written over in place, whose old end must not come back."""

    def save(self, number: int) -> None:
        with self.path.open("r+" if self.path.exists() else "w") as file:
            text = "x" * (20 - number) + f"\n{number}\n"
            file.write(text)
            file.truncate(len(text))
            file.flush()
            os.fsync(file)
        sync(self.directory)

    def load(self) -> int | None:
        return super().load() if self.path.exists() else None


class Shelf(Store):
    """Python's own database of files, which never syncs."""

    lost = True

    def save(self, number: int) -> None:
        with dbm.dumb.open(str(self.path), "c") as shelf:
            shelf["number"] = str(number)

    def load(self) -> int | None:
        with dbm.dumb.open(str(self.path), "c") as shelf:
            return int(shelf["number"]) if "number" in shelf else None


class Table(Store):
    """SQLite as it comes."""

    settings: tuple[str, ...] = ()

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.database = sqlite3.connect(directory / "database", isolation_level=None)
        for setting in self.settings:
            self.database.execute(f"pragma {setting}")
        self.database.execute("create table if not exists numbers (number)")

    def save(self, number: int) -> None:
        self.database.execute("insert into numbers values (?)", (number,))

    def load(self) -> int | None:
        number: int | None = self.database.execute("select max(number) from numbers").fetchone()[0]
        return number


class TableWithLog(Table):
    settings = ("journal_mode=wal", "synchronous=full")


class TableWithoutSync(Table):
    lost = True
    settings = ("synchronous=off",)


class TableWithLogAsItIs(Table):
    """Whoever reads the manual knows: it may lose what was committed last."""

    lost = True
    settings = ("journal_mode=wal", "synchronous=normal")


STORES: dict[str, type[Store]] = {
    name: kind
    for name, kind in [*globals().items()]
    if isinstance(kind, type) and issubclass(kind, Store) and kind is not Store
}


async def main(name: str, port: int, peers: tuple[str, ...], directory: str) -> None:
    """Every store has a directory, and is opened when the server starts."""
    stores: dict[str, Any] = {}
    for each, kind in STORES.items():
        os.makedirs(os.path.join(directory, each), exist_ok=True)
        stores[each] = kind(Path(directory, each))

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        f, store, *given = json.loads(await reader.readline())
        try:
            answer = getattr(stores[store], f)(*given)
        except ValueError as error:  # what it has found makes no sense
            answer = str(error)
        writer.write(json.dumps(answer).encode() + b"\n")
        writer.close()

    async with await asyncio.start_server(serve, port=port) as server:
        await server.serve_forever()


class Session:
    """`f` is `save` or `load`, `key` the server, `input` the store, and the number."""

    async def open(self, site: Site) -> None:
        """Nothing."""

    async def invoke(self, op: Invocation) -> Any:
        reader, writer = await asyncio.open_connection(str(op.key), PORT)
        given = op.input if isinstance(op.input, tuple) else (op.input,)
        writer.write(json.dumps([op.f, *given]).encode() + b"\n")
        line = await reader.readline()
        writer.close()
        return json.loads(line)


system = service("stores", main, Session, tolerance=Tolerance(kill=1, reorder=True, torn=True), servers=1)
