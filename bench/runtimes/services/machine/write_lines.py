"""Finds the line of a program that made each change to its files. It is used only when a run is explained.

Writes are logged late, at a sync or at the end of a handler. So a trace function calls `at_line` before each line to
see which files have changed, and `assign_line` uses the result once the change is logged.
"""

from collections.abc import Iterable

from .open_file import OpenFile


class WriteLines:
    """`writes` has the line of the file operation behind each key of a node's storage."""

    def __init__(self) -> None:
        self.writes: dict[str, str] = {}
        self._line = ""
        self._changed: dict[int, tuple[object, str]] = {}
        """For each file with unlogged changes: its size and mtime, and the line that changed it last."""

    def at_line(self, line: str, files: Iterable[OpenFile]) -> None:
        """Attribute new changes in the open files to the previous line, and make `line` the current one."""
        for file in files:
            stamp = file.stamp
            if stamp is not None and stamp != self._changed.get(file.number, (None,))[0]:
                self._changed[file.number] = stamp, self._line
        self._line = line

    def assign_line(self, key: str, number: int) -> None:
        """Assign a source line to the new log entry `key`, which changes the file or directory `number`."""
        _, self.writes[key] = self._changed.pop(number, (None, self._line))
