"""Finds the lines of a node's code that wrote to its storage or sent a message, when a run is observed."""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from splitbrain.reports.trace.steps import Change

from ..nodes.host import Host


class WriteLines:
    """The line that last wrote or deleted each key of one node, and the line of each output of its current handler."""

    def __init__(self) -> None:
        self._last: dict[object, tuple[int, str]] = {}
        """The number and the line of the last write of each key."""
        self._outputs: list[str] = []
        self._running = ""
        """The line that is running, such as `store.py:25`. `_writes` is the disk's write count when it began."""
        self._writes = 0

    def at_line(self, host: Host, line: str) -> None:
        """Attribute new writes and outputs to the previous line. `line` runs next, or is "" at a handler's end."""
        disk = host.disk
        if self._running and disk.writes != self._writes:
            for number, (key, _) in enumerate(disk.changes_after(self._writes), self._writes):
                self._last[key] = number, self._running
        while len(self._outputs) < len(host.outputs):
            self._outputs.append(self._running)
        self._running = line
        self._writes = disk.writes

    def take_outputs(self, count: int) -> tuple[str, ...]:
        """Remove and return the source lines of the handler's `count` outputs, with "" for unknown ones."""
        lines, self._outputs = self._outputs[:count], []
        return (*lines, *[""] * (count - len(lines)))

    def added_to(self, stored: Iterable[Change]) -> Iterator[Change]:
        """Sort storage changes by write order, and add each one's source line if it is known."""
        in_order = sorted(stored, key=self._last_write)
        return (replace(change, line=self._last_write(change)[1]) for change in in_order)

    def _last_write(self, change: Change) -> tuple[int, str]:
        return self._last.get(change.path[0], (0, ""))
