"""Reads a program's file operations from its disk (systems/file_log.py), when a run is explained.

That disk is a log of changes, whose keys sort by time. Files have inode-like numbers:

    "000000000001 names": Names(…)  # a creation, removal or rename; void if a change that it `needs` was lost
    "000000000002 7 0 3": b"abc"    # a write to file 7 at offset 0, which leaves it with 3 bytes
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from splitbrain.reports.trace.steps import FileWrite
from splitbrain.systems.file_tree import FILE, GONE, Names, Tree

MAX_TEXT_BYTES: Final = 20_000


class FileHistory:
    """Replays a node's storage entries. `operations` maps each key to its file operation, without a source line."""

    def __init__(self) -> None:
        self.operations: dict[object, FileWrite] = {}
        self._tree = Tree()
        self._contents: defaultdict[int, bytearray] = defaultdict(bytearray)
        self._paths: dict[int, str] = {}
        """The last path of each file, even if it has been removed."""

    @property
    def files(self) -> dict[str, bytes]:
        """The content of each file, by its path."""
        tree = self._tree
        return {path: bytes(self._contents[number]) for path, number in tree.walk() if tree.kind_of(number) == FILE}

    @property
    def state(self) -> dict[str, object]:
        """The lines of each small text file, and the size of each other file."""
        return {path: _lines_or_size(content) for path, content in self.files.items()}

    def read(self, disk: Mapping[str, object]) -> list[object]:
        """Apply new operations and return their keys. A kill may lose operations, so use a new history after one."""
        keys = sorted(disk.keys() - self.operations.keys(), key=str)
        for key in keys:
            change = disk[str(key)]
            if isinstance(change, Names) and all(needed in self.operations for needed in change.needs):
                self.operations[key] = self._apply_entries(change)
            elif isinstance(change, bytes):
                number, start, size = map(int, str(key).split()[1:])
                self.operations[key] = self._apply_write(number, start, change, size)
        return [key for key in keys if key in self.operations]

    def _apply_write(self, number: int, start: int, data: bytes, size: int) -> FileWrite:
        content = self._contents[number]
        is_truncation = size < len(content) and content[start : start + len(data)] == data
        content += bytes(max(0, start - len(content)))
        content[start : start + len(data)] = data
        del content[size:]
        name = self._paths.get(number, "a file without a name")
        if is_truncation or not data:
            return FileWrite("truncate", name, offset=size)
        return FileWrite("write", name, offset=start, data=data)

    def _apply_entries(self, names: Names) -> FileWrite:
        first, last = names.entries[0], names.entries[-1]  # A rename has two entries: the old name, then the new one.
        source = self._paths.get(last.number, first.name)
        replaced = self._tree.find(last.directory, last.name)
        self._tree.apply(names)
        paths = {number: path for path, number in self._tree.walk()}
        self._paths |= paths
        if last.number == GONE:
            return FileWrite("remove", self._paths.get(replaced, last.name))
        name = self._paths.get(last.number, last.name)
        return FileWrite("create", name) if first is last else FileWrite("rename", name, source=source)


def _lines_or_size(content: bytes) -> object:
    if len(content) > MAX_TEXT_BYTES or b"\0" in content:
        return {"bytes": len(content)}
    return tuple(content.decode(errors="backslashreplace").splitlines())
