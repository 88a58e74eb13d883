"""Finds the line of a node's code that wrote each key of its storage, when a run is explained."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from splitbrain.reports.story.steps import Change
from splitbrain.systems.storage import Disk


class WriteLines:
    """The line that last wrote or deleted each key of one node."""

    def __init__(self) -> None:
        self._last: dict[object, tuple[int, str]] = {}
        """The number and the line of the last write of each key."""
        self._running = ""
        self._writes = 0

    def at_line(self, disk: Disk, line: str) -> None:
        """This line is about to run, so the line before it has made the new writes. "" is for the end of a handler."""
        if self._running and disk.writes != self._writes:
            for number, (key, _) in enumerate(disk.changes_after(self._writes), self._writes):
                self._last[key] = number, self._running
        self._running, self._writes = line, disk.writes

    def added_to(self, stored: Iterable[Change]) -> Iterator[Change]:
        """The changes of the storage in the order of their writes, each with its line if that is known."""
        in_order = sorted(stored, key=self._last_write)
        return (replace(change, line=self._last_write(change)[1]) for change in in_order)

    def _last_write(self, change: Change) -> tuple[int, str]:
        return self._last.get(change.path[0], (0, ""))
