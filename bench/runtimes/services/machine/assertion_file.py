"""The file to which one boot of a simulated server writes its assertions. It is in memory, apart from the disk."""

from contextlib import suppress
from os import PathLike, fspath
from typing import IO, Any, Final
from weakref import WeakSet

from splitbrain.support.linux import memfd_create

from ...assertions.files import Deliver, GrowingFile

ASSERTION_PATH: Final = "/dev/assertions.jsonl"
"""Like /dev/stdout, it names a different file in each process. Programs print it, so it is the same in every run."""


class AssertionFile:
    """An in-memory file that is created when the program first opens it."""

    def __init__(self, deliver: Deliver) -> None:
        self._deliver = deliver
        self._file: GrowingFile | None = None  # Follows the file like `tail -f`, and passes new data to `deliver`.
        self._real_path = ""
        self._writers = WeakSet[IO[Any]]()

    @staticmethod
    def is_named(path: object) -> bool:
        """Return whether the path refers to this file."""
        return isinstance(path, str | PathLike) and fspath(path) == ASSERTION_PATH

    def real_path(self) -> str:
        """Return the path that the real process must open, creating the file if necessary."""
        if self._file is None:
            descriptor = memfd_create("assertions")
            self._file = GrowingFile(ASSERTION_PATH, descriptor, self._deliver)
            self._real_path = f"/proc/self/fd/{descriptor}"
        return self._real_path

    def hold(self, writer: IO[Any]) -> IO[Any]:
        """Register a file object to be closed by `close`, and return it."""
        self._writers.add(writer)
        return writer

    def poll(self) -> None:
        """Deliver the data that the last handler wrote."""
        if self._file is not None:
            self._file.poll(0)  # 0 dates the data to the current virtual time.

    def close(self) -> None:
        """Close the file when the process dies. As in a real process, buffered data is lost."""
        if self._file is not None:
            self._file.close(0)
        for writer in self._writers:
            with suppress(OSError, ValueError):
                writer.close()
