"""How simulated servers have used their files. bench/checking/runs/bypassed_faults.py draws the conclusions."""

from typing import Literal

from msgspec import Struct

Location = Literal["disk", "untracked", "outside"]
"""Faults reach a file only on the server's `disk`. An `untracked` file is there too, but the disk cannot undo its
writes, and the server has never synced it."""
Fallback = Literal["none", "copy", "rename", "unknown"]
"""How a server created the target of a refused move: not at all, by a `copy` in place, or by another `rename`. It is
`unknown` if the target is not on its disk."""


class FileUse(Struct, frozen=True):
    """A server has read or synced a file that `writer` wrote while serving.

    Attributes:
        is_repeated: Whether the file was updated after several inputs, unlike a cache that is filled once.
    """

    server: str
    writer: str
    path: str
    location: Location
    is_repeated: bool = False


class RefusedMove(Struct, frozen=True):
    """A rename or link that failed with EXDEV, although it works on a machine with a single file system."""

    server: str
    source: str
    target: str
    time: int
    fallback: Fallback

    @property
    def sentence(self) -> str:
        return (
            f"{self.server} could not rename or link {self.source} to {self.target}, because they are on different "
            'file systems in the simulator: keep both in the server\'s directory, as with env={"TMPDIR": "{directory}"}'
        )


class FileUsage(Struct, frozen=True):
    """The observations of one run. A numbered series of files, such as log.1 and log.2, appears as one file.

    Attributes:
        reread: The files that a server wrote, and read after a restart.
        shared: The files that a server wrote, and another one read.
        synced: The files that a server wrote and synced.
        refused_moves: Those after the cluster's startup, except to files that servers do not read.
        flushed: The servers whose unsynced changes were all kept, because the disk could not track a directory change.
    """

    reread: tuple[FileUse, ...] = ()
    shared: tuple[FileUse, ...] = ()
    synced: tuple[FileUse, ...] = ()
    refused_moves: tuple[RefusedMove, ...] = ()
    flushed: frozenset[str] = frozenset()
