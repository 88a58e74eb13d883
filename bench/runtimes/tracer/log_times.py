"""Gives each line of a traced server's log the virtual time at which it was written, with or without a time stamp."""

import os
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path


class LogTimes:
    """The sizes that a log file had after the slices in which it grew."""

    def __init__(self, path: Path) -> None:
        self._path = str(path)
        self._sizes = [0]
        self._times = [0]

    def look(self, now: int) -> None:
        """A slice has ended at this time (nanoseconds)."""
        try:
            size = os.stat(self._path).st_size
        except OSError:  # The run does not depend on its logs.
            return
        if size > self._sizes[-1]:
            self._sizes.append(size)
            self._times.append(now)

    def lines(self, since: int = 0) -> Iterator[tuple[int, str]]:
        """The lines that are not empty, from a time on, each after its time."""
        with suppress(OSError), open(self._path, "rb") as file:
            start = file.seek(self._sizes[max(0, bisect_left(self._times, since) - 1)])
            for line in file:
                place = bisect_left(self._sizes, start + 1)
                start += len(line)
                if line.strip() and place < len(self._times):
                    yield self._times[place], line.decode(errors="replace").rstrip()
