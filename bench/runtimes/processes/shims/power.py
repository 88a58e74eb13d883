"""A power failure for any program: it loses the writes that it has not synced, and no others.

The disk stops a little earlier than the processor. From then on no sync returns, and in the end the files are put back
as they were at that moment. A program that waits for its syncs has promised nothing in between.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from .interceptor import Interceptor
from .snapshot import Snapshot


class Outage:
    """Freezes the durable state of `directory`. The program must be paused while this object is created."""

    def __init__(self, directory: Path, interceptor: Interceptor) -> None:
        self._interceptor = interceptor
        self._snapshot = Snapshot(directory, directory.with_name(f"{directory.name}.durable"))
        interceptor.stalled = True

    def end(self) -> list[str]:
        """Drop the unsynced writes of the program, which was killed. Returns the files that had some."""
        changed = self._snapshot.changed()
        self._snapshot.restore()
        self._snapshot.drop()
        self._interceptor.stalled = False
        return changed


def synchronously_written_file(directory: Path, processes: Iterable[int]) -> Path | None:
    """A file below the directory that is open with O_SYNC or O_DSYNC. Its writes are durable without a sync."""
    for process in processes:
        for link in Path(f"/proc/{process}/fd").glob("*"):
            with suppress(OSError):
                fdinfo = Path(f"/proc/{process}/fdinfo/{link.name}").read_text()
                flags = int(fdinfo.split("flags:")[1].split()[0], 8)
                if flags & os.O_DSYNC and link.readlink().is_relative_to(directory.resolve()):
                    return link.readlink()
    return None
