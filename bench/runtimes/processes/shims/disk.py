"""Makes the disk operations of a running program fail.

A preloaded library (disk.c) reads the settings from a shared control file, and counts its faults there. The setting
"well" means no fault.
"""

import os
import struct
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, Protocol

from splitbrain.errors import UsageError

from .library import library, preloading
from .shared_memory import WORD, Page, memory_barrier

Syncs = Literal["well", "fail", "lie"]
Writes = Literal["well", "fail", "full", "short"]

VARIABLE: Final = "SPLITBRAIN_DISK"
_FAULT_CODES: Final[Mapping[str, int]] = {"well": 0, "fail": 1, "lie": 2, "full": 3, "short": 4}
_FAULTS, _SYNC_RATE, _WRITE_RATE, _SEED, _DRAWS, _ATTACHED, _COUNTS = range(7)
_DIRECTORY: Final = _COUNTS + 5  # One word for each field of `DiskCounts`.
"""The words of the control file, as in disk.c: after the counts comes the directory."""
_PATH_LIMIT_BYTES: Final = 4096
_RATE_SCALE: Final = 1 << 32


@dataclass(frozen=True)
class DiskCounts:
    """The number of injected disk faults of each kind."""

    syncs_failed: int
    syncs_lied: int
    writes_failed: int
    writes_full: int
    writes_short: int


class FailingDisk(Protocol):
    """A disk whose calls can be made to fail: the shim, or the disk of the tracer."""

    def set(self, syncs: Syncs = "well", writes: Writes = "well", rate: float = 1.0) -> None: ...
    @property
    def count(self) -> int: ...


class DiskShim:
    """Injects faults into file I/O under `below`, for processes started with its `environment` and their children.

    `control` is the path of the control file, in a directory that the processes can access. The library is compiled
    into that directory. `seed` selects the failing calls if the rate is below 1. Raises UsageError if compiling fails.
    """

    def __init__(self, control: Path, below: Path, seed: int = 0) -> None:
        directory = os.fsencode(os.path.join(below.resolve(), ""))  # with a trailing slash
        if len(directory) >= _PATH_LIMIT_BYTES:
            raise UsageError(f"disk shim: the directory path is longer than {_PATH_LIMIT_BYTES} bytes")
        self._library = library("disk", control.parent)
        self._page = Page(control, _DIRECTORY * WORD + _PATH_LIMIT_BYTES)
        self._page.memory[_DIRECTORY * WORD : _DIRECTORY * WORD + len(directory)] = directory
        self._page.words[_SEED] = seed % (1 << 63)

    def environment(self) -> Mapping[str, str]:
        """The variables to start a program with."""
        return preloading(self._library, VARIABLE, self._page.path)

    def set(self, syncs: Syncs = "well", writes: Writes = "well", rate: float = 1.0) -> None:
        """Apply these faults to the fraction `rate` of syncs (fsync, fdatasync) and writes.

        For syncs, "fail" returns EIO and "lie" succeeds without syncing. For writes, "fail" returns EIO, "full" returns
        ENOSPC, and "short" writes only part of the data, normally half. Raises UsageError unless 0 < rate <= 1.
        """
        if not 0 < rate <= 1:
            raise UsageError(f"disk shim: the rate must be above 0 and at most 1, not {rate:g}")
        self._page.words[_SYNC_RATE] = self._page.words[_WRITE_RATE] = round(rate * _RATE_SCALE)
        memory_barrier()
        # Two 32-bit codes share one word, so they change together.
        (self._page.words[_FAULTS],) = struct.unpack("q", struct.pack("II", _FAULT_CODES[syncs], _FAULT_CODES[writes]))

    @property
    def done(self) -> DiskCounts:
        """The faults injected so far, by kind."""
        return DiskCounts(*self._page.words[_COUNTS:_DIRECTORY])

    @property
    def count(self) -> int:
        """How many calls went wrong so far."""
        return sum(self._page.words[_COUNTS:_DIRECTORY])

    @property
    def attached(self) -> int:
        """The number of programs that have loaded the shim. While it is 0, the shim has no effect."""
        return self._page.words[_ATTACHED]

    def close(self) -> None:
        """Unmap the control file. The fault settings stay in effect."""
        self._page.close()
