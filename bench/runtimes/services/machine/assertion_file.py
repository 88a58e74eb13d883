"""The file to which one boot of a simulated server writes its assertions. It is in memory, apart from the disk."""

from contextlib import suppress
from os import PathLike, fspath
from typing import IO, Any, Final
from weakref import WeakSet

from splitbrain.support.linux import memfd_create

from ...assertions.files import Deliver, GrowingFile

PATH: Final = "/dev/assertions.jsonl"
"""Like /dev/stdout, it names another file in each process. Programs print it, so it is the same in every run."""


class AssertionFile:
    """It is made when the program first opens it."""

    def __init__(self, deliver: Deliver) -> None:
        self._deliver = deliver
        self._file: GrowingFile | None = None
        self._real_path = ""
        self._writers = WeakSet[IO[Any]]()

    @staticmethod
    def is_named(path: object) -> bool:
        """Whether the program means this file."""
        return isinstance(path, str | PathLike) and fspath(path) == PATH

    def real_path(self) -> str:
        """The path by which this process opens it."""
        if self._file is None:
            descriptor = memfd_create("assertions")
            self._file, self._real_path = GrowingFile(PATH, descriptor, self._deliver), f"/proc/self/fd/{descriptor}"
        return self._real_path

    def hold(self, writer: IO[Any]) -> IO[Any]:
        """Close this file object in the end."""
        self._writers.add(writer)
        return writer

    def look(self) -> None:
        """Deliver what the last handler has written."""
        if self._file is not None:
            self._file.look(0)

    def close(self) -> None:
        """The process has died. As in a real process, the content of its buffers is lost."""
        if self._file is not None:
            self._file.close(0)
        for writer in self._writers:
            with suppress(OSError, ValueError):
                writer.close()
