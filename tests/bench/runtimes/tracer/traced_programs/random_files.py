"""Makes random calls on the files below the working directory: `random_files.py SEED STEPS [syncs]`.

It prints what each call gave, and runs alike with and without the tracer.
"""

import ctypes
import os
import sys
from collections.abc import Iterator
from random import Random

NAMES = ("a", "b", "c", "d", "e", "d/a", "d/b", "d/e", "e/a", "d/e/a", "d/e/b")
AT_FDCWD, RENAME_EXCHANGE = -100, 2
LIBC = ctypes.CDLL(None, use_errno=True)


class Program:
    """`synced` has the descriptor that the last call has synced, if it was a sync."""

    def __init__(self, seed: int, *, syncs: bool) -> None:
        self.random = Random(seed)
        self.files: list[int] = []
        self.synced: int | None = None
        self._calls = [self.open] * 4 + [self.write] * 6 + [self.resize, self.rename, self.rename, self.name] * 2
        self._calls += [self.exchange, self.look, *[self.sync] * (2 * syncs)]

    def steps(self, count: int) -> Iterator[str]:
        for _ in range(count):
            call = self.random.choice(self._calls) if self.files else self.open
            self.synced = None
            try:
                yield f"{call.__name__} {call()}"
            except OSError as error:
                yield f"{call.__name__} {error.strerror}"

    def close(self) -> None:
        for file in self.files:
            os.close(file)

    def path(self) -> str:
        return self.random.choice(NAMES)

    def open(self) -> None:
        flags = self.random.choice((os.O_RDWR, os.O_WRONLY, os.O_WRONLY | os.O_APPEND, os.O_RDWR | os.O_TRUNC))
        path = self.random.choice((self.path(), os.path.abspath(self.path()), f"d/../{self.path()}"))
        creates = self.random.choice((0, os.O_CREAT, os.O_CREAT, os.O_CREAT | os.O_EXCL))
        self.files.append(os.open(path, flags | creates * (not os.path.islink(path))))
        if len(self.files) > 4:
            os.close(self.files.pop(0))

    def write(self) -> int:
        file, start = self.random.choice(self.files), self.random.randrange(6000)
        data = self.random.randbytes(self.random.choice((0, 1, 10, 100, 5000)))
        ways = (
            lambda: os.write(file, data),
            lambda: os.writev(file, [data, b"!"]),
            lambda: os.pwrite(file, data, start),
            lambda: os.pwritev(file, [b"?", data], start),
            lambda: os.pwritev(file, [data], -1),
            lambda: os.lseek(file, start, os.SEEK_SET),
        )
        return self.random.choice(ways)()

    def resize(self) -> None:
        file, size, path = self.random.choice(self.files), self.random.randrange(8000), self.path()
        ways = (lambda: os.ftruncate(file, size), lambda: os.truncate(path, size), lambda: _allocate(file, size))
        self.random.choice(ways)()

    def rename(self) -> None:
        os.rename(self.path(), self.path())

    def exchange(self) -> int:
        return LIBC.renameat2(AT_FDCWD, self.path().encode(), AT_FDCWD, self.path().encode(), RENAME_EXCHANGE)

    def name(self) -> None:
        path, other = self.path(), self.path()
        folder = os.open(os.path.dirname(path) or ".", os.O_RDONLY)
        ways = (
            lambda: os.mkdir(f"{path}/"),
            lambda: os.mkdir(os.path.basename(path), dir_fd=folder),
            lambda: os.rmdir(path),
            lambda: os.unlink(path),
            lambda: os.unlink(os.path.basename(path), dir_fd=folder),
            lambda: os.link(other, path, follow_symlinks=False),
            lambda: os.symlink(other, path),
        )
        try:
            self.random.choice(ways)()
        finally:
            os.close(folder)

    def look(self) -> tuple[int, int]:
        status = os.fstat(self.random.choice(self.files))
        return status.st_nlink, status.st_size

    def sync(self) -> None:
        file = self.random.choice(self.files)
        self.random.choice((os.fsync, os.fdatasync))(file)
        os.mkdir("changed")  # A sync of a directory that has not changed would commit no journal.
        os.rmdir("changed")
        os.fsync(folder := os.open(".", os.O_RDONLY))
        os.close(folder)
        self.synced = file


def _allocate(file: int, size: int) -> None:
    LIBC.fallocate(file, 0, ctypes.c_long(0), ctypes.c_long(size))


if __name__ == "__main__":
    for line in Program(int(sys.argv[1]), syncs="syncs" in sys.argv).steps(int(sys.argv[2])):
        print(line)
