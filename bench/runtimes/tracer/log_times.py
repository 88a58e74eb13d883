"""Gives each line of a traced server's log the virtual time at which it was written, with or without a time stamp."""

import os
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path


class LogTimes:
    """Tracks a log file's size after each slice (a stretch of the server's execution) in which it grew.

    With sizes [0, 40, 90] and times [0, 5, 8], a line that starts at byte 40 to 89 was written at time 8.
    """

    def __init__(self, path: Path) -> None:
        self._path = str(path)
        self._sizes = [0]
        self._times = [0]

    def poll(self, now: int) -> None:
        """Record the log's size at the end of a slice. `now` is in nanoseconds."""
        try:
            size = os.stat(self._path).st_size
        except OSError:  # The run does not depend on its logs.
            return
        if size > self._sizes[-1]:
            self._sizes.append(size)
            self._times.append(now)

    def lines(self, since: int = 0) -> Iterator[tuple[int, str]]:
        """Yield (time, text) for each non-blank line written at or after `since`."""
        with suppress(OSError), open(self._path, "rb") as file:
            # Skip the bytes that the log had before `since`.
            line_start = file.seek(self._sizes[max(0, bisect_left(self._times, since) - 1)])
            for line in file:
                # the first size that includes the line's first byte
                slice_index = bisect_left(self._sizes, line_start + 1)
                line_start += len(line)
                if line.strip() and slice_index < len(self._times):
                    yield self._times[slice_index], line.decode(errors="replace").rstrip()
