"""Reads a program's file operations from its disk (systems/file_log.py), when a run is explained."""

from collections import defaultdict
from collections.abc import Mapping

from splitbrain.reports.story.steps import FileWrite
from splitbrain.systems.file_tree import FILE, GONE, Names, Tree


class FileHistory:
    """`operations` has the file operation behind each key of a disk, without its line."""

    def __init__(self) -> None:
        self.operations: dict[object, FileWrite] = {}
        self._tree = Tree()
        self._contents: defaultdict[int, bytearray] = defaultdict(bytearray)
        self._paths: dict[int, str] = {}
        """The last path of each file, also if it has been removed."""

    @property
    def files(self) -> dict[str, bytes]:
        """The content of each file, by its path."""
        tree = self._tree
        return {path: bytes(self._contents[number]) for path, number in tree.walk() if tree.kind_of(number) == FILE}

    def read(self, disk: Mapping[str, object]) -> None:
        """Take in the changes that are new on the disk. After a kill, which may lose some, begin another history."""
        for key in sorted(disk.keys() - self.operations.keys(), key=str):
            change = disk[str(key)]
            if isinstance(change, Names) and all(needed in self.operations for needed in change.needs):
                self.operations[key] = self._name(change)
            elif isinstance(change, bytes):
                number, start, size = map(int, str(key).split()[1:])
                self.operations[key] = self._write(number, start, change, size)

    def _write(self, number: int, start: int, data: bytes, size: int) -> FileWrite:
        content = self._contents[number]
        before = bytes(content) if start < len(content) or size < len(content) else b""
        content += bytes(max(0, start - len(content)))
        content[start : start + len(data)] = data
        del content[size:]
        name = self._paths.get(number, "a file without a name")
        if before.startswith(content) and size < len(before):
            return FileWrite("truncate", name, erased=before[size:])
        return FileWrite("write", name, erased=before)

    def _name(self, names: Names) -> FileWrite:
        first, last = names.entries[0], names.entries[-1]
        source = self._paths.get(last.number, first.name)
        replaced = self._tree.find(last.directory, last.name)
        self._tree.apply(names)
        paths = {number: path for path, number in self._tree.walk()}
        erased = b"" if replaced in paths else bytes(self._contents[replaced])
        self._paths |= paths
        if last.number == GONE:
            return FileWrite("remove", self._paths.get(replaced, last.name), erased=erased)
        name = self._paths.get(last.number, last.name)
        return FileWrite("create", name) if first is last else FileWrite("rename", name, source=source, erased=erased)
