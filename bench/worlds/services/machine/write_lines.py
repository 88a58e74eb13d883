"""Finds the line of a program that made each change to its files. It is used only when a run is explained."""

from collections.abc import Iterable

from splitbrain.reports.story.steps import FileWrite
from splitbrain.systems.file_tree import GONE, Names, Tree

from .open_file import OpenFile


class WriteLines:
    """`writes` has the file operation behind each key of a node's storage."""

    def __init__(self) -> None:
        self.writes: dict[str, FileWrite] = {}
        self._line = ""
        self._changed: dict[int, tuple[object, str]] = {}
        """For each file with changes that are not noted yet: its stamp, and the line that changed it last."""
        self._paths: dict[int, str] = {}

    def at_line(self, line: str, files: Iterable[OpenFile]) -> None:
        """The program goes on to another line. The last line has made all new changes in the open files."""
        for file in files:
            stamp = file.stamp
            if stamp is not None and stamp != self._changed.get(file.number, (None,))[0]:
                self._changed[file.number] = stamp, self._line
        self._line = line

    def noted(self, key: str, note: Names | bytes, number: int, tree: Tree) -> None:
        """A change has got its key in the storage. `number` is that of the file, if the note has its data."""
        if isinstance(note, bytes):
            self._paths |= {each: path for path, each in tree.walk()}
            _, line = self._changed.pop(number, (None, self._line))
            self.writes[key] = FileWrite("write", self._paths.get(number, "a file without a name"), line)
            return
        first, *others = note.entries
        if others:
            self.writes[key] = FileWrite("rename", others[0].name, self._line, source=first.name)
        else:
            self.writes[key] = FileWrite("remove" if first.number == GONE else "create", first.name, self._line)
