"""Gives a server files to write its assertions to, and reads them as they grow, like `tail -f`.

For example, n1's first command starts with `ANTITHESIS_SDK_LOCAL_OUTPUT=<workspace>/assertions-n1/n1.1.jsonl`. Its
Antithesis SDK appends JSON lines there, and each `poll` delivers the new bytes as `Chunk`s to collector.py.

The files must be regular files. The Go, Rust and C++ SDKs truncate a file when they open it, and then write at their
own position. So each command gets a separate file, and an overwrite, which may have erased a violation, is reported.

In this module, `offset` is always a time difference (see `Chunk`), and `position` is a place in a file.
"""

import re
import shutil
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from os import F_OK, access, close, fstat, ftruncate, open  # Bound now: simulated services replace these.
from os import O_RDWR as READ_AND_WRITE
from pathlib import Path
from typing import Final
from urllib.parse import quote
from zlib import crc32

import msgspec

with suppress(ImportError):  # Windows lacks it, and runs no programs that write assertion files.
    from os import pread

OUTPUT_VARIABLE: Final = "ANTITHESIS_SDK_LOCAL_OUTPUT"
VOIDSTAR: Final = Path("/usr/lib/libvoidstar.so")
"""The library of the Antithesis platform. An SDK that can load it ignores `OUTPUT_VARIABLE`."""
VOIDSTAR_PROBLEM: Final = (
    f"loaded {VOIDSTAR}, which takes the assertions of an SDK; remove that file, or move it to another folder if a "
    "program is linked with it"
)

MAX_FILE_BYTES: Final = 64 << 20
"""The maximum bytes of assertions and events to read from one file."""
MAX_GUIDANCE_BYTES: Final = 4 << 30
"""The byte limit for fuzzer guidance. Some SDK comparisons, such as `always_some`, write guidance on every call."""
READ_BYTES: Final = 1 << 18
OVERLAP_BYTES: Final = 256
"""The number of bytes before the read position that are reread to detect an overwrite."""
_GUIDANCE: Final = re.compile(rb'\{\s*"antithesis_guidance"[^\n]*\n?')


class Chunk(msgspec.Struct, frozen=True):
    """The next bytes of a file. They were written `offset` nanoseconds from now, which is negative for the past.

    `is_last` marks the end of the stream. `problem` explains why lines may have been lost, with details and advice
    after a semicolon.
    """

    file: str
    data: bytes = b""
    offset: int = 0
    is_last: bool = False
    problem: str = ""


Deliver = Callable[[Chunk], None]


class GrowingFile:
    """Tails a file and delivers the appended data. It owns the descriptor."""

    def __init__(self, name: str, descriptor: int, deliver: Deliver) -> None:
        self._name = name
        self._descriptor = descriptor
        self._deliver = deliver
        # The checksum covers all bytes before the read position. The two totals also include bytes before a rewind.
        self._position = self._checksum = self._delivered_bytes = self._guidance_bytes = 0
        self._overlap = b""

    def poll(self, offset: int | None) -> None:
        """Deliver new data. `offset` is as in `Chunk`; None derives it from the file's modification time."""
        status = fstat(self._descriptor)
        if status.st_size == self._position:
            return
        if offset is None:
            offset = min(0, status.st_mtime_ns - time.time_ns())
        # If the last bytes that were read have changed, the file was overwritten.
        if pread(self._descriptor, len(self._overlap), self._position - len(self._overlap)) != self._overlap:
            self._handle_overwrite()
        while self._position < status.st_size and not self._is_too_large:
            if not self._read_chunk(offset):
                break
        if self._is_too_large:
            self._truncate()

    def close(self, offset: int | None) -> None:
        """Deliver the remaining data and close the file. Its writers must have exited."""
        checksum = 0  # `poll` notices only overwrites near the read position, so verify all that was read.
        for start in range(0, self._position, READ_BYTES):
            checksum = crc32(pread(self._descriptor, min(READ_BYTES, self._position - start), start), checksum)
        if checksum != self._checksum:
            self._handle_overwrite()
        self.poll(offset)
        self._deliver(Chunk(self._name, is_last=True))
        close(self._descriptor)

    @property
    def _is_too_large(self) -> bool:
        return (
            self._delivered_bytes - self._guidance_bytes > MAX_FILE_BYTES or self._guidance_bytes > MAX_GUIDANCE_BYTES
        )

    def _read_chunk(self, offset: int) -> bool:
        data = pread(self._descriptor, READ_BYTES, self._position)
        self._position += len(data)
        self._delivered_bytes += len(data)
        self._guidance_bytes += sum(map(len, _GUIDANCE.findall(data)))
        self._checksum = crc32(data, self._checksum)
        self._overlap = (self._overlap + data)[-OVERLAP_BYTES:]
        self._deliver(Chunk(self._name, data, offset))
        return bool(data)

    def _handle_overwrite(self) -> None:
        self._rewind(
            "overwrote lines in its file; open the file in append mode, and if a child process has an SDK too, start "
            f"it with {OUTPUT_VARIABLE}=${OUTPUT_VARIABLE}.2"
        )

    def _truncate(self) -> None:
        """Empty the file, so that it does not fill the disk."""
        ftruncate(self._descriptor, 0)
        if self._guidance_bytes > MAX_GUIDANCE_BYTES:
            limit = f"{MAX_GUIDANCE_BYTES >> 30} GiB of fuzzer guidance"
            advice = "in hot loops, use `always` instead of comparisons such as `always_some`"
        else:
            limit = f"{MAX_FILE_BYTES >> 20} MiB of assertions and events"
            advice = "write only the first true and the first false result of each assertion, and fewer events"
        self._rewind(f"wrote more than {limit}, and the rest was not read; {advice}")

    def _rewind(self, problem: str) -> None:
        """End the stream with a problem, and continue reading from the start of the file."""
        self._deliver(Chunk(self._name, is_last=True, problem=problem))
        self._position = 0
        self._checksum = 0
        self._overlap = b""


def has_loaded_voidstar(pids: Iterable[int]) -> bool:
    """Return whether one of these processes has loaded `VOIDSTAR`. `pids` is read only if that file exists."""
    if access(VOIDSTAR, F_OK):
        mapping = bytes(VOIDSTAR.resolve()) + b"\n"
        for pid in pids:
            with suppress(OSError):  # It has ended.
                if mapping in Path(f"/proc/{pid}/maps").read_bytes():
                    return True
    return False


def folder_of(server: str, workspace: Path) -> Path:
    """Return the folder for a server's assertion files. It is outside the data directory, safe from disk faults."""
    return workspace / f"assertions-{quote(server, safe='')}"


class AssertionFiles:
    """The assertion files of one server. `known_as` is the workspace's path as the server sees it, if different."""

    def __init__(self, server: str, workspace: Path, deliver: Deliver, known_as: Path | None = None) -> None:
        self._server = quote(server, safe="")
        self._folder = folder_of(server, workspace)
        self._known_as = (known_as or workspace) / self._folder.name
        self._deliver = deliver
        self._count = 0
        self._paths: list[str] = []
        """The paths assigned since the server last started. Most programs never create the files."""
        self._open: dict[str, GrowingFile] = {}

    def assign_file(self) -> dict[str, str]:
        """Assign a new file to a command that is about to start, and return the environment that names it."""
        self._count += 1
        name = f"{self._server}.{self._count}.jsonl"
        with suppress(OSError):  # A workspace that cannot be written ends the run with an error of its own.
            self._folder.mkdir(exist_ok=True)
        self._paths.append(str(self._folder / name))
        return {OUTPUT_VARIABLE: str(self._known_as / name)}

    def poll(self, offset: int | None = None) -> None:
        """Deliver new data. `offset` is as for `GrowingFile.poll`."""
        for path in self._paths:
            if path in self._open or (access(path, F_OK) and self._follow(path)):
                self._open[path].poll(offset)

    def report_voidstar(self) -> None:
        """Report that a process has loaded `VOIDSTAR`."""
        self._deliver(Chunk(VOIDSTAR.name, is_last=True, problem=VOIDSTAR_PROBLEM))

    def end(self, offset: int | None = None) -> None:
        """After the server exits, deliver the rest of every file in its folder, and remove the folder."""
        for path in sorted(map(str, self._folder.glob("*"))):  # Child processes may have added files.
            if path not in self._open:
                self._follow(path)
        for file in self._open.values():
            file.close(offset)
        shutil.rmtree(self._folder, ignore_errors=True)
        self._paths.clear()
        self._open.clear()

    def _follow(self, path: str) -> bool:
        """Open a file for tailing, and return whether that succeeded."""
        name = Path(path).name
        try:
            self._open[path] = GrowingFile(name, open(path, READ_AND_WRITE), self._deliver)
        except OSError as error:
            problem = f"has an assertion file that cannot be opened; {error.strerror}: create it with mode 644"
            self._deliver(Chunk(name, is_last=True, problem=problem))
        return path in self._open
